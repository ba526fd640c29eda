//! Drills: a storage node fails while another node writes to the shared directory. The master is excluded, because
//! files cannot be read or written without it.

use crate::layout::Layout;
use crate::{Config, servers};
use arcus_sdk::prelude::*;

/// Time between two writes, in milliseconds.
const INTERVAL_MS: u32 = 100;
/// Maximum outage in milliseconds. Clients retry a silent chunk server several times before they use another: 26 s were
/// measured.
const MAX_OUTAGE_MS: u32 = 60_000;
/// Duration of an isolation, in seconds.
const ISOLATION_S: u32 = 45;
/// Time until all files have their copies again, in seconds.
const HEAL_LIMIT_S: u32 = 720;

/// The drills. They need a storage node besides the master and two other nodes that mount the directory.
pub fn trials(cluster: &Cluster<Config>, layout: &Layout<'_>) -> Vec<Drill> {
    let Some(shared) = cluster
        .requirements
        .shared
        .as_ref()
        .filter(|shared| shared.attach)
    else {
        return Vec::new();
    };
    let Some(lost) = layout
        .servers
        .iter()
        .copied()
        .find(|node| node.name != layout.master.name)
    else {
        return Vec::new();
    };
    let mut writers: Vec<&Node> = cluster
        .named(&shared.nodes)
        .into_iter()
        .filter(|node| node.name != lost.name)
        .collect();
    // Applications write on nodes that do not manage the cluster.
    writers.sort_by_key(|node| cluster.lock_nodes.contains(&node.name));
    let Some((writer, others)) = writers
        .split_first()
        .filter(|(_, others)| !others.is_empty())
    else {
        return Vec::new();
    };

    let title = |what: &str| {
        format!(
            "{what} {}, while {} writes to {}",
            lost.name, writer.name, shared.path
        )
    };
    let drill = |builder: DrillBuilder| {
        builder
            .monitor_from(
                "writes",
                writer,
                others.iter().copied(),
                write(shared.path.clone()),
                INTERVAL_MS,
                MAX_OUTAGE_MS,
            )
            .during_fault(
                "served",
                writer,
                probe::directory(&shared.path).on_each([*writer]),
                format!("{} can be read without {}", shared.path, lost.name),
                60,
            )
            .after_restore(
                "healed",
                layout.master,
                servers::asks(layout, &["servers", "chunks"]),
                "every storage node is connected, and every file has its copies",
                HEAL_LIMIT_S,
            )
            .drill()
    };
    vec![
        drill(DrillBuilder::isolate(
            "storage-isolate",
            title("isolate"),
            lost,
            ISOLATION_S,
        )),
        drill(DrillBuilder::power(
            "storage-power",
            title("power off"),
            lost,
        )),
    ]
}

/// Evaluates `served`: the shared directory can be read.
pub fn is_served(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        Some(_) => met(),
        None => unmet("the directory does not exist"),
    }
}

/// Evaluates `healed`: all storage nodes are connected and all files have their copies.
pub fn is_whole(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match servers::is_whole(cluster, case.query("servers")?, case.query("chunks")?) {
        Ok(()) => met(),
        Err(why) => unmet(why),
    }
}
