//! The steps of `apply`, in phases.

pub mod failover;
pub mod first;
pub mod goals;
pub mod nodes;

use crate::config::{Config, member, paths, role};
use crate::facts::bootstrap::{self, BootstrapNode, Stage};
use crate::facts::etcd_cluster::{EtcdCluster, EtcdFacts};
use crate::facts::installed::{self, InstalledSettings, NodeSettings};
use crate::steps::failover::{apiserver, certificate, domain, endpoints, names, region};
use crate::steps::first::{database, network};
use crate::steps::nodes::{installer, join};
use arcus_sdk::prelude::*;

survey! {
    struct Facts(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) {
        settings: InstalledSettings = survey::each(member::all(cluster), NodeSettings::ask()),
        first: first::Facts = first::Facts::ask(cluster, bootstrap),
        certificate: Option<certificate::Certificate> = certificate::ask(cluster, bootstrap),
        installer: installer::Facts = installer::Facts::ask(cluster, bootstrap, &installer::new_nodes(cluster, bootstrap)),
        etcd: EtcdFacts = EtcdFacts::ask(cluster, bootstrap.node),
        apis: PerNode<Observed<Option<FileFact>>> = survey::each(member::managers(cluster), probe::content(paths::KUBERNETES, 65_536)),
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let bootstrap = &bootstrap::find(cluster)?;
    let facts = cluster.survey(Facts::ask(cluster, bootstrap));
    let etcd = EtcdCluster::new(cluster, bootstrap.node, facts.etcd);

    // 1. Refuse what cannot change, and warn of risks.
    warn_of_silence(&bootstrap.stage, plan);
    network::plan(cluster, bootstrap, &facts.settings, plan);
    domain::refuse_change(&cluster.config, bootstrap, plan);
    warn_of_single_points(cluster, bootstrap.node, plan);
    database::warn(cluster, bootstrap.node, plan);

    // 2. Install the first node, and point its console to the virtual address.
    let first = first::plan(cluster, bootstrap, &facts.first, plan)?;
    certificate::plan(cluster, bootstrap, facts.certificate, plan);
    region::plan(cluster, bootstrap, &first, plan);
    domain::plan(cluster, bootstrap, &first, plan);

    // 3. Add the other nodes.
    join::check(cluster, bootstrap, &etcd, &facts.installer, plan);
    join::plan(cluster, bootstrap, &etcd, &first, plan)?;

    // 4. Make them independent of the first node.
    let new = installer::new_nodes(cluster, bootstrap);
    let settings = installed::without_those_of(&new, facts.settings);
    names::plan(cluster, &settings, plan);
    endpoints::plan(cluster, bootstrap, &settings, plan);
    apiserver::plan(cluster, &facts.apis, plan);
    Ok(())
}

fn warn_of_silence(stage: &Stage, plan: &mut Plan) {
    if let Stage::Unknown(why) = stage
        && why.code != "node.conflict"
    {
        let silent = why.node.as_deref().unwrap_or("a manager");
        let message =
            format!("{silent} did not answer, and Rainbond may have been installed from it");
        let help = "Arcus installs nothing until every manager answers";
        plan.warn(problem("rainbond.bootstrap-unknown", message).help(help));
    }
}

/// Warns of what stays on one machine, however many managers there are.
fn warn_of_single_points(cluster: &Cluster<Config>, bootstrap: &Node, plan: &mut Plan) {
    if member::managers(cluster).len() > 1 {
        let (what, help) = match cluster.config.database {
            None => (
                "the console and its database are",
                "if it is down, applications run but cannot be changed; use an external database, as Rainbond's documents recommend",
            ),
            Some(_) => (
                "the console is",
                "if it is down, applications run but cannot be changed; Rainbond's documents describe how to run the console as an application",
            ),
        };
        plan.warn(
            problem(
                "rainbond.single-console",
                format!("{what} on {} only", bootstrap.name),
            )
            .on(bootstrap)
            .help(help),
        );
    }
    if cluster.config.version.first_node_is_a_gateway()
        && !member::roles(cluster, bootstrap).contains(&role::Role::Gateway)
    {
        plan.warn(
            problem("rainbond.first-gateway", format!("the installer requires a gateway on the first node, so {} runs one that gets no traffic", bootstrap.name)).on(bootstrap),
        );
    }
    if cluster.offers.storage.is_empty() {
        plan.warn(
            problem(
                "rainbond.own-storage",
                format!(
                    "no storage plugin is used: the installer will export {} over NFS from {}",
                    paths::SHARED,
                    bootstrap.name
                ),
            )
            .on(bootstrap)
            .help("without that node no application can use its files; choose a storage plugin, such as glusterfs"),
        );
    }
}
