//! Prepares every machine: firewall, access to the storage, time, proxy, bundle and updates. In a reset, it undoes the steps of all plugins.

mod bundle;
mod ports;
mod proxy;
mod reset;
mod storage;
mod time;
mod updates;

use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-machines";

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

probes! {
    /// What a plan reads from each node.
    struct PlanFacts(cluster: &Cluster<Config>, node: &Node) {
        bundle: Option<bundle::Facts> = cluster.preparation.bundle.as_ref().map(bundle::Facts::ask),
        os: Observed<Os> = probe::os(),
        ports: ports::Facts = ports::Facts::ask(),
        storage_rules: storage::Installed = storage::Installed::ask(cluster, node),
        time: time::Facts = time::Facts::ask(),
    }
}

probes! {
    /// What `verify` reads from each node. `None`: the cluster file does not ask for it.
    struct CheckFacts(cluster: &Cluster<Config>, node: &Node) {
        proxy: Option<Observed<FileMatch>> = proxy::settings(cluster).map(probe::file_is),
        ports: Option<ports::Opened> = cluster.preparation.firewall.then(|| ports::Opened::ask(cluster, node)),
        storage: Option<storage::Closed> = storage::wanted(cluster).map(|it| storage::Closed::ask(cluster, it, node)),
        time: Option<time::Kept> = cluster.preparation.time_sync.then(|| time::Kept::ask(cluster, node)),
        updates: updates::Facts = updates::Facts::ask(),
    }
}

/// The plugin.
pub struct Machines;

impl Plugin for Machines {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        storage::check_clients(cluster)?;
        let seen = cluster.survey(survey::each_of(&cluster.nodes, |it| {
            PlanFacts::ask(cluster, it)
        }));
        let mut closing = Vec::new();
        for node in &cluster.nodes {
            let (facts, mut folder) = (seen.of(node), Folder { node, step: None });
            let mut sources =
                Vec::from_iter(bundle::plan(cluster, node, facts.bundle.as_ref(), plan));
            sources.push(proxy::plan(cluster, node, plan));
            updates::plan(node, &facts.os, plan);
            ports::plan(cluster, &facts.ports, &mut folder, plan);
            time::plan(cluster, &facts.time, &mut folder, &sources, plan);
            let rules = &facts.storage_rules;
            closing.extend(storage::plan(cluster, rules, &mut folder, &sources, plan));
        }
        storage::servers_first(&closing);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("open", ports::are_open)
            .on("unpack", bundle::is_unpacked)
            .on("undo-services", reset::is_undone)
            .on("undo-packages", reset::is_undone)
            .on("undo-files", reset::is_undone)
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let ask = |node: &Node| CheckFacts::ask(cluster, node);
        let seen = cluster.survey(survey::each_of(&cluster.nodes, ask));
        storage::warn_of_unknown_ports(cluster, checks);
        for node in &cluster.nodes {
            let facts = seen.of(node);
            if let Some(found) = &facts.proxy {
                checks.on(node, "proxy").evaluate(found, proxy::check);
            }
            facts.ports.iter().for_each(|it| it.check(node, checks));
            facts.storage.iter().for_each(|it| it.check(node, checks));
            facts.time.iter().for_each(|it| it.check(node, checks));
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

arcus_sdk::export!(machines + firewall + maintenance: Machines);
