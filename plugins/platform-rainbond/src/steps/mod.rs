//! The steps of `apply`, in phases.

pub mod admin;
pub mod backup;
pub mod changes;
pub mod chart;
pub mod components;
pub mod database;
pub mod definitions;
pub mod existing;
pub mod login;
pub mod names;
pub mod placement;
pub mod policy;
pub mod ports;
pub mod ready;
pub mod refusals;
pub mod release;
pub mod standby;
pub mod storage;

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, HubPassword, paths};
use crate::facts::components::Components;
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
        plan.warn(problem("rainbond.database", message).help(match cluster.config.existing {
            true => "a section `backup` saves a dump of it",
            false => "set `database` to a MySQL with copies, and Arcus moves the data; a section `backup` saves a dump of either",
        }));
    }
    if cluster.config.hub_password == Some(HubPassword::Derived) {
        let message =
            "`hub-password: derived` has no effect: the registry always gets a generated password";
        plan.warn(problem("rainbond.derived-password", message).help("remove this line"));
    }
    Ok(())
}

fn install(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, plan: &mut Plan) {
    let facts = cluster.survey(Facts::ask(cluster, kubernetes));
    let observed = &facts.leader;

    // 1. Prepare the nodes.
    for node in layout::all(cluster) {
        names::plan(cluster, node, facts.hosts.of(node), plan);
        if let Some(found) = facts.no_links.of(node) {
            storage::refuse_folder(cluster, node, found, plan);
            storage::prepare(cluster, node, plan);
        }
    }
    let closed = ports::plan(cluster, &facts.access, plan);
    let folders = folders(by_name(cluster.named(kubernetes.names)), plan);
    backup::plan(cluster, kubernetes, &folders, plan);
    let (leader, folder) = &folders[0];
    let mut before = closed.steps.clone();
    before.push(policy::plan(
        cluster,
        kubernetes,
        &facts.access,
        folder,
        plan,
    ));

    // 2. Give Rainbond its database, and run Helm.
    let inputs = release::Inputs {
        values: release::settings(cluster, observed, plan),
        chart: chart::plan(cluster, kubernetes, &facts.charts, &folders, plan),
        before,
        database: storage::after_agent(
            cluster,
            database::plan(cluster, kubernetes, observed, &folders, plan),
        ),
    };
    changes::keep_volumes(cluster, &facts, plan);
    changes::refuse_downgrade(observed, inputs.chart.version, plan);
    refusals::check(cluster, leader, observed, plan);
    let helm = release::plan(cluster, kubernetes, observed, inputs, folder, plan);

    // 3. Spread the components over the nodes, and wait until they run.
    let passwords = components::plan(cluster, kubernetes, &folders, &helm, plan);
    let mut last = vec![storage::after_agent(cluster, passwords)];
    last.extend(placement::move_gateway(
        cluster,
        kubernetes,
        &observed.pods,
        plan,
    ));
    last.extend(placement::plan(cluster, kubernetes, observed, &helm, plan));
    let ready = storage::after_agent(cluster, ready::wait(cluster, kubernetes, &last, plan));
    let runs = |it: &Components| !it.all.is_empty() && it.waiting(&cluster.config).is_none();
    let starts = (!observed.components.is_known_and(runs)).then_some(&ready);
    ports::builds(&closed, &facts.access, starts, plan);

    // 4. Set up the logins of the registry and the console.
    if cluster.config.has_hub() {
        login::wait(kubernetes, &folders, &ready, plan);
    }
    let last = match observed.lacks_admin() || database::starts_empty(cluster, leader, observed) {
        true => admin::plan(cluster, kubernetes, &folders, &ready, plan),
        false => ready,
    };
    admin::follow(cluster, kubernetes, observed, &last, plan);
}

/// Closes a Rainbond of others, and points it to the virtual address.
fn adopt(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, plan: &mut Plan) {
    let facts = cluster.survey(Existing::ask(cluster, kubernetes.leader));
    changes::keep_existing(cluster, &facts, plan);
    for node in layout::all(cluster) {
        names::plan(cluster, node, facts.hosts.of(node), plan);
    }
    let closed = ports::plan(cluster, &facts.access, plan);
    ports::builds(&closed, &facts.access, None, plan);
    let folders = folders(by_name(cluster.named(kubernetes.names)), plan);
    backup::plan(cluster, kubernetes, &folders, plan);
    let (_, folder) = &folders[0];
    policy::plan(cluster, kubernetes, &facts.access, folder, plan);
    if let Some(pointed) = existing::plan(cluster, kubernetes, &facts, folder, plan) {
        let mut last = vec![pointed];
        last.extend(placement::move_gateway(
            cluster,
            kubernetes,
            &facts.pods,
            plan,
        ));
        ready::wait(cluster, kubernetes, &last, plan);
    }
}

/// Creates Arcus's folder on each of these nodes.
fn folders<'a>(nodes: Vec<&'a Node>, plan: &mut Plan) -> Vec<(&'a Node, Planned)> {
    let create = |node| (node, plan.directory("folder", node, paths::FOLDER, 0o700));
    nodes.into_iter().map(create).collect()
}

pub fn goals() -> Goals<Config> {
    Goals::new()
        .on("policy", arcus_kubernetes::addon::is_applied)
        .on("link", storage::is_linked)
        .on("apply-storage", storage::is_applied)
        .on("helm-version", arcus_kubernetes::helm::is_supported)
        .on("definitions", definitions::is_defined)
        .on("recover", release::is_recovered)
        .on("use-database", database::is_used)
        .on("install", release::is_installed)
        .on("components", components::are_set)
        .on("point", existing::is_pointed)
        .on("started", ready::has_started)
        .on("place", placement::is_placed)
        .on("prioritise", placement::has_priority)
        .on("standby", standby::is_kept)
        .on("console", admin::answers)
        .on("spread", placement::is_spread)
        .on("move-gateway", placement::has_moved)
        .on("admin", admin::has_admin)
        .on("try-admin", admin::is_accepted)
        .on("load-database", backup::is_loaded)
        .on("ready", ready::are_ready)
        .on("login", login::is_accepted)
}
