//! Drills: one storage node fails while a node writes to the volume. They measure how long writes wait, read the
//! acknowledged writes on every other node, and wait until all copies are healed.

use crate::config::layout::{Layout, storage};
use crate::config::{Config, options};
use crate::steps::volumes::healing;
use arcus_sdk::prelude::*;

/// Milliseconds between two writes.
const EVERY: u32 = 100;
/// Seconds that clients need to continue after they have noticed the loss of a node.
const MARGIN: u32 = 5;
/// Seconds until the bricks of a restored node are online.
const BRICKS: u32 = 60;
/// Longest isolation, in seconds.
const LONGEST: u32 = 120;

/// The drills that are possible on this cluster.
pub fn list(cluster: &Cluster<Config>, layouts: &[Layout]) -> Vec<Drill> {
    let Some(shared) = shared::attached(cluster) else {
        return Vec::new();
    };
    let servers = storage(cluster);
    // The worst case: a node with a full copy, which clients also ask first for the volume's layout.
    let first = layouts[0].servers().first().copied().unwrap_or_default();
    let Some(lost) = servers.iter().copied().find(|node| node.address == first) else {
        return Vec::new();
    };
    let Some(speaker) = servers.iter().copied().find(|node| node.name != lost.name) else {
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

    // Clients notice it at the latest then: they ping at this interval, and wait as long for the answer.
    let noticed = 2 * cluster.config.ping_timeout;
    let title = |what: &str| {
        format!(
            "{what} {}, while {} writes to {}",
            lost.name, writer.name, shared.path
        )
    };
    let watch = |builder: DrillBuilder, layout: &Layout| {
        let path = layout.target(shared);
        builder
            .monitor_from(
                layout.id("writes"),
                writer,
                others.iter().copied(),
                write(path),
                EVERY,
                1000 * (noticed + MARGIN),
            )
            .during_fault(
                &layout.id("served"),
                writer,
                probe::directory(path).on_each([*writer]),
                format!("{path} can be read without {}", lost.name),
                noticed + 60,
            )
            .after_restore(
                &layout.id("healed"),
                speaker,
                healing::requests(layout, speaker),
                "every brick is online, and no file needs healing",
                options::after_restore(&cluster.config) + BRICKS,
            )
    };
    let drill = |builder| layouts.iter().fold(builder, watch).drill();
    let isolation = noticed + 2 * MARGIN;
    let mut drills = Vec::new();
    if isolation <= LONGEST {
        drills.push(drill(DrillBuilder::isolate(
            "storage-isolate",
            title("isolate"),
            lost,
            isolation,
        )));
    }
    drills.push(drill(DrillBuilder::power(
        "storage-power",
        title("power off"),
        lost,
    )));
    drills
}
