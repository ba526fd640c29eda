//! Prepares every machine: firewall, access to the storage, time, proxy and bundle. In a reset, it undoes the steps of all plugins.

mod bundle;
mod ports;
mod proxy;
mod reset;
mod storage;
mod time;

use arcus_sdk::prelude::*;

const FOLDER: &str = "/var/lib/arcus-machines";

/// Settings of the plugin in the cluster file. The host reads the others, and gives them to all plugins.
#[derive(Debug, Default, serde::Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Config {
    time_servers: Vec<String>,
}

/// The plugin.
pub struct Machines;

impl Plugin for Machines {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        storage::check_clients(cluster)?;
        let seen = cluster.ask_each(&cluster.nodes, (ports::ask(), time::ask(), storage::ask()));
        let mut closing = Vec::new();
        for (node, unpacked) in cluster.nodes.iter().zip(bundle::plan(cluster, plan)?) {
            let (ports, time, storage) = seen.of(node);
            let mut folder = Folder { node, step: None };
            let sources = Vec::from_iter(
                unpacked
                    .into_iter()
                    .chain([proxy::plan(cluster, node, plan)]),
            );
            ports::plan(cluster, ports, &mut folder, plan);
            time::plan(cluster, time, &mut folder, &sources, plan);
            closing.extend(storage::plan(cluster, storage, &mut folder, &sources, plan));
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
        proxy::verify(cluster, checks);
        ports::verify(cluster, checks);
        storage::verify(cluster, checks);
        time::verify(cluster, checks);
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
