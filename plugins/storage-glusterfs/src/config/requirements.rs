//! What GlusterFS needs from storage nodes.

use crate::config::layout::storage;
use crate::config::{Config, sets};
use arcus_sdk::prelude::*;

/// Port of glusterd.
pub const PORT: u16 = 24007;
/// An arbiter stores only names: 4 KB for each file.
const ARBITER_GB: u32 = 20;

/// All requirements. Sizes are those of Rainbond's guide of 2019 for storage nodes.
pub fn all(cluster: &Cluster<Config>) -> RequirementSet {
    let config = &cluster.config;
    let mut disks = vec![Disk {
        path: "/".into(),
        gb: 40,
        kind: DiskKind::Any,
        nodes: vec![],
    }];
    for place in 0..config.sets.len().max(1) {
        disks.extend(of_set(cluster, place));
    }
    RequirementSet {
        counts: vec![NodeCount {
            role: "storage".into(),
            minimum: 2,
            recommended: 3,
            maximum: None,
            odd: false,
            reason: "each file is stored on two nodes, and a third one prevents split-brain".into(),
        }],
        machines: vec![arcus_sdk::contract::inputs::Machine {
            role: "storage".into(),
            installed_unit: Some("glusterd.service".into()),
            cpus: 4,
            memory_gib: 8,
            architectures: vec![],
            systems: vec![],
            disks,
            ports: vec![PORT],
            connections: vec![Connection {
                to: "storage".into(),
                port: PORT,
                service: "glusterd".into(),
                running: false,
            }],
        }],
        ..RequirementSet::default()
    }
}

/// The disks of an entry of `sets`; without that setting, of all storage nodes.
fn of_set(cluster: &Cluster<Config>, place: usize) -> impl Iterator<Item = Disk> {
    let config = &cluster.config;
    let (path, managed) = sets::location(config, place);
    let (arbiter, full): (Vec<String>, Vec<String>) = storage(cluster)
        .into_iter()
        .map(|node| node.name.clone())
        .filter(|name| {
            config
                .sets
                .get(place)
                .is_none_or(|it| it.nodes.contains(name))
        })
        // The plan checks a disk that is not mounted yet.
        .filter(|name| managed.is_none_or(|it| it.on(name).is_none()))
        .partition(|name| config.arbiter.as_ref() == Some(name));
    let sizes = [(500, full), (ARBITER_GB, arbiter)].into_iter();
    sizes
        .filter(|(_, nodes)| !nodes.is_empty())
        .map(move |(gb, nodes)| Disk {
            path: path.into(),
            gb,
            kind: match config.accept_brick_on_root {
                true => DiskKind::Any,
                false => DiskKind::Separate,
            },
            nodes,
        })
}
