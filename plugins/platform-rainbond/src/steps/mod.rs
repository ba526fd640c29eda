//! The steps of `apply`, in phases.

pub mod admin;
pub mod backup;
pub mod chart;
pub mod definitions;
pub mod existing;
pub mod login;
pub mod names;
pub mod placement;
pub mod ports;
pub mod ready;
pub mod refusals;
pub mod release;
pub mod standby;
pub mod storage;

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, compat, paths};
use crate::facts::{Existing, Facts};
use arcus_kubernetes::layout::by_name;
use arcus_sdk::prelude::*;

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    let kubernetes = Kubernetes::of(cluster)?;
    match cluster.config.existing {
        true => adopt(cluster, kubernetes, plan),
        false => install(cluster, kubernetes, plan),
    }
    if cluster.config.database.is_none() {
        let message = "Rainbond's database runs in the cluster, without a copy: if its files are damaged, users, settings and applications of Rainbond are lost";
        plan.warn(problem("rainbond.database", message).help(
            "set `database` to a MySQL with copies; a section `backup` saves a dump of either",
        ));
    }
    Ok(())
}

fn install(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, plan: &mut Plan) {
    let facts = cluster.survey(Facts::ask(cluster, kubernetes));
    let observed = &facts.leader;
    let fallback = compat::fallback(cluster, &facts.derived, plan);
    let fallback = fallback.as_deref();

    // 1. Prepare the nodes.
    for node in layout::all(cluster) {
        names::plan(cluster, node, facts.hosts.of(node), plan);
        if let Some(found) = facts.no_links.of(node) {
            storage::refuse_folder(cluster, node, found, plan);
            storage::prepare(cluster, node, plan);
        }
    }
    backup::plan(cluster, kubernetes, plan);
    let closed = ports::plan(cluster, &facts.units, plan);
    let folders = folders(by_name(cluster.named(kubernetes.names)), plan);
    let (leader, folder) = &folders[0];

    // 2. Run Helm.
    let inputs = release::Inputs {
        values: release::settings(cluster, observed, fallback, plan),
        chart: chart::plan(cluster, kubernetes, &facts.charts, &folders, plan),
        before: closed,
    };
    refusals::check(cluster, leader, observed, plan);
    let helm = release::plan(cluster, kubernetes, observed, inputs, folder, plan);

    // 3. Spread the components over the nodes, and wait until they run.
    let mut last = vec![helm.step.clone()];
    last.extend(placement::move_gateway(cluster, kubernetes, &facts, plan));
    if !observed.is_old {
        last.extend(placement::plan(cluster, kubernetes, observed, &helm, plan));
    }
    let ready = storage::after_agent(cluster, ready::wait(kubernetes, &last, plan));

    // 4. Set up the logins of the registry and the console.
    if cluster.config.has_hub() && !observed.is_old {
        login::wait(cluster, kubernetes, fallback, &folders, &ready, plan);
    }
    if observed.lacks_admin() {
        admin::plan(cluster, kubernetes, &folders, &ready, plan);
    }
}

/// Points a Rainbond of others to the virtual address.
fn adopt(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, plan: &mut Plan) {
    let facts = cluster.survey(Existing::ask(cluster, kubernetes.leader));
    for node in layout::all(cluster) {
        names::plan(cluster, node, facts.hosts.of(node), plan);
    }
    backup::plan(cluster, kubernetes, plan);
    if let Some(pointed) = existing::plan(cluster, kubernetes, &facts, plan) {
        ready::wait(kubernetes, &[pointed], plan);
    }
}

/// Creates Arcus's folder on each of these nodes.
fn folders<'a>(nodes: Vec<&'a Node>, plan: &mut Plan) -> Vec<(&'a Node, Planned)> {
    let create = |node| (node, plan.directory("folder", node, paths::FOLDER, 0o700));
    nodes.into_iter().map(create).collect()
}

pub fn goals() -> Goals<Config> {
    Goals::new()
        .on("link", storage::is_linked)
        .on("apply-storage", storage::is_applied)
        .on("helm-version", arcus_kubernetes::helm::is_supported)
        .on("definitions", definitions::is_defined)
        .on("recover", release::is_recovered)
        .on("install", release::is_installed)
        .on("point", existing::is_pointed)
        .on("started", ready::has_started)
        .on("place", placement::is_placed)
        .on("prioritise", placement::has_priority)
        .on("standby", standby::is_kept)
        .on("console", admin::answers)
        .on("spread", placement::is_spread)
        .on("move-gateway", placement::has_moved)
        .on("admin", admin::has_admin)
        .on("load-database", backup::is_loaded)
        .on("ready", ready::are_ready)
        .on("login", login::is_accepted)
}
