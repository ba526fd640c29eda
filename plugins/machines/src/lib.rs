//! Prepares every machine: access to the cluster and its storage, firewall, time, proxy, bundle, updates and daily copies.
//! In a reset, it undoes the steps of all plugins.

mod bundle;
mod daily;
mod keeper;
mod ports;
mod proxy;
mod reset;
mod storage;
mod table;
mod time;
mod updates;

use arcus_sdk::prelude::*;
use std::collections::BTreeMap;
use table::Tables;

const FOLDER: &str = "/var/lib/arcus-machines";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

probes! {
    /// What a plan reads from each node.
    struct PlanFacts(cluster: &Cluster<Config>) {
        bundle: Option<bundle::Facts> = cluster.preparation.bundle.as_ref().map(bundle::Facts::ask),
        keeper: keeper::Facts = keeper::Facts::ask(),
        os: Observed<Os> = probe::os(),
        ports: ports::Facts = ports::Facts::ask(),
        storage_rules: storage::Written = storage::ask(),
        time: time::Facts = time::Facts::ask(),
    }
}

probes! {
    /// What `verify` reads from each node. `None`: the cluster file does not ask for it.
    struct CheckFacts(cluster: &Cluster<Config>, node: &Node) {
        daily: daily::Facts = daily::Facts::ask(cluster, node),
        proxy: Option<Observed<FileMatch>> = proxy::settings(cluster).map(probe::file_is),
        ports: Option<ports::Opened> = cluster.preparation.firewall.then(|| ports::Opened::ask(cluster, node)),
        storage: Option<storage::Closed> = storage::wanted(cluster).map(|it| storage::Closed::ask(cluster, it, node)),
        table: table::verify::Facts = table::verify::Facts::ask(cluster, node),
        time: Option<time::Kept> = cluster.preparation.time_sync.then(|| time::Kept::ask(cluster, node)),
        updates: updates::Facts = updates::Facts::ask(),
    }
}

survey! {
    struct Planning(cluster: &Cluster<Config>, nodes: &[&Node]) {
        nodes: PerNode<PlanFacts> = survey::each(nodes.iter().copied(), PlanFacts::ask(cluster)),
        tables: table::Seen = table::Seen::ask(cluster, nodes),
    }

    struct Checking(cluster: &Cluster<Config>, nodes: &[&Node]) {
        nodes: PerNode<CheckFacts> = survey::each_of(nodes.iter().copied(), |it| CheckFacts::ask(cluster, it)),
        tables: table::Seen = table::Seen::ask(cluster, nodes),
    }
}

/// Plans these nodes.
fn prepare(cluster: &Cluster<Config>, nodes: &[&Node], plan: &mut Plan) -> Result<(), Problem> {
    storage::check_clients(cluster)?;
    let seen = cluster.survey(Planning::ask(cluster, nodes));
    let tables = Tables::new(cluster, seen.tables);
    let refusing = tables.warn_of_refusals(plan);
    let (mut loading, mut closing) = (Vec::new(), BTreeMap::new());
    for &node in nodes {
        let (facts, mut folder) = (seen.nodes.of(node), Folder { node, step: None });
        let mut sources = Vec::from_iter(bundle::plan(cluster, node, facts.bundle.as_ref(), plan));
        sources.push(proxy::plan(cluster, node, plan));
        updates::plan(node, &facts.os, plan);
        daily::plan(cluster, &mut folder, plan);
        ports::plan(cluster, &facts.ports, &mut folder, plan);
        time::plan(cluster, &facts.time, &mut folder, &sources, plan);
        let mut steps = Vec::from(tables.write(&mut folder, refusing.contains(&node.name), plan));
        steps.extend(storage::plan(
            cluster,
            &facts.storage_rules,
            &mut folder,
            plan,
        ));
        let load = keeper::plan(cluster, &facts.keeper, &mut folder, &sources, &steps, plan);
        loading.push((node, &facts.storage_rules, load.clone()));
        steps.push(load);
        closing.insert(&node.name, steps);
    }
    storage::servers_first(cluster, &loading);
    tables.trust_first(|node| closing[&node.name].clone(), plan);
    Ok(())
}

/// The plugin.
pub struct Machines;

impl Plugin for Machines {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        if let Some(warning) = time::unused_servers(cluster) {
            plan.warn(warning);
        }
        Ok(prepare(cluster, &Vec::from_iter(&cluster.nodes), plan)?)
    }

    /// Nodes with new addresses can be repaired only when the others trust them.
    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        // A repair ends with an error for each node that it asks in vain. A platform with its own Kubernetes cannot move.
        let has_own = cluster.requirements.pods.is_some() && cluster.offers.kubernetes.is_none();
        let asked = match has_own {
            true => cluster.lock_nodes(),
            false => Vec::from_iter(&cluster.nodes),
        };
        let tables = Tables::new(cluster, cluster.survey(table::Seen::ask(cluster, &asked)));
        if !tables.strangers().is_empty() {
            let systems = cluster.ask_each(&cluster.nodes, probe::os());
            let answering = cluster
                .nodes
                .iter()
                .filter(|it| systems.of(it).known().is_some());
            prepare(cluster, &Vec::from_iter(answering), plan)?;
        }
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        table::remove(cluster, node, plan);
        daily::remove(cluster, node, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("known", table::is_known)
            .on("try-nftables", keeper::was_tried)
            .on("unload-table", table::is_unloaded)
            .on("forget-daily", daily::is_forgotten)
            .on("open", ports::are_open)
            .on("unpack", bundle::is_unpacked)
            .on("undo-services", reset::is_undone)
            .on("undo-packages", reset::is_undone)
            .on("undo-files", reset::is_undone)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let seen = cluster.survey(Checking::ask(cluster, &Vec::from_iter(&cluster.nodes)));
        let tables = Tables::new(cluster, seen.tables);
        storage::warn_of_unknown_ports(cluster, checks);
        for node in &cluster.nodes {
            let facts = seen.nodes.of(node);
            if let Some(found) = &facts.proxy {
                checks.on(node, "proxy").evaluate(found, proxy::check);
            }
            facts.ports.iter().for_each(|it| it.check(node, checks));
            facts.storage.iter().for_each(|it| it.check(node, checks));
            facts.table.check(&tables, node, checks);
            facts.time.iter().for_each(|it| it.check(node, checks));
            facts.daily.check(cluster, node, checks);
            facts.updates.check(node, checks);
        }
        Ok(())
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        Ok(Vec::from_iter(time::opening(cluster)))
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        reset::plan(cluster, plan)
    }
}

/// The plugin's folder on a node. It is created only if a step needs it.
struct Folder<'a> {
    node: &'a Node,
    step: Option<Planned>,
}

impl Folder<'_> {
    fn created(&mut self, plan: &mut Plan) -> Planned {
        let create = || plan.directory("folder", self.node, FOLDER, 0o700);
        self.step.get_or_insert_with(create).clone()
    }
}

arcus_sdk::export!(machines + membership + firewall + maintenance: Machines);
