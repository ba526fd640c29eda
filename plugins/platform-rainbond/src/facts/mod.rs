//! What the plugin reads from the nodes.

pub mod access;
pub mod charts;
pub mod components;
pub mod console;
pub mod leader;
pub mod running;
pub mod setup;

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, paths};
use crate::facts::charts::Chart;
use crate::facts::leader::Observations;
use crate::facts::setup::{Operator, Settings};
use arcus_kubernetes::pods::Pod;
use arcus_sdk::prelude::*;

survey! {
    /// For the plan of a Rainbond that Arcus installs.
    pub struct Facts(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) {
        pub hosts: PerNode<Observed<FileChange>> = survey::each(layout::all(cluster), probe::file_change(paths::HOSTS)),
        pub access: access::Facts = access::Facts::ask(cluster, kubernetes.leader),
        pub leader: Observations = survey::one(kubernetes.leader, Observations::ask(kubernetes)),
        pub charts: PerNode<Chart> = survey::each(cluster.named(kubernetes.names), Chart::ask(cluster)),
        pub links: PerNode<Option<Observed<Output>>> =
            survey::each(layout::all(cluster), cluster.config.has_volumes().then(|| probe::query("link", []))),
        pub no_links: PerNode<Option<Observed<Output>>> =
            survey::each(layout::all(cluster), cluster.config.has_volumes().then(|| probe::query("no-link", []))),
    }

    /// For the plan of a Rainbond that others have installed.
    pub struct Existing(cluster: &Cluster<Config>, leader: &Node) {
        pub hosts: PerNode<Observed<FileChange>> = survey::each(layout::all(cluster), probe::file_change(paths::HOSTS)),
        pub access: access::Facts = access::Facts::ask(cluster, leader),
        pub settings: Observed<Option<Settings>> = survey::one(leader, setup::settings()),
        pub operator: Observed<Option<Operator>> = survey::one(leader, setup::operator()),
        pub pods: Observed<Vec<Pod>> = survey::one(leader, running::list(layout::NAMESPACE)),
        pub helm_run: Observed<Option<JobFact>> = survey::one(leader, setup::helm_run(leader)),
    }
}
