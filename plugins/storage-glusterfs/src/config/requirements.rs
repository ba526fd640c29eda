//! What GlusterFS needs from storage nodes.

use crate::config::layout::storage;
use crate::config::{Config, disks};
use arcus_sdk::prelude::*;

/// Port of glusterd.
pub const PORT: u16 = 24007;
/// An arbiter stores only names: 4 KB for each file.
const ARBITER_GB: u32 = 20;

/// All requirements. Sizes are those of Rainbond's guide of 2019 for storage nodes.
pub fn all(cluster: &Cluster<Config>) -> RequirementSet {
    let config = &cluster.config;
    let brick = |gb, nodes: Vec<String>| Disk {
        path: config.brick.trim_end_matches('/').into(),
        gb,
        kind: match config.accept_brick_on_root {
            true => DiskKind::Any,
            false => DiskKind::Separate,
        },
        nodes,
    };
    let system = Disk {
        path: "/".into(),
        gb: 40,
        kind: DiskKind::Any,
        nodes: vec![],
    };
    let (arbiter, full): (Vec<String>, Vec<String>) = storage(cluster)
        .into_iter()
        .map(|node| node.name.clone())
        // The plan checks a disk that is not mounted yet.
        .filter(|name| disks::device(config, name).is_none())
        .partition(|name| config.arbiter.as_ref() == Some(name));
    let mut disks = vec![system];
    if !full.is_empty() || config.disk.is_none() {
        disks.push(brick(500, full));
    }
    if !arbiter.is_empty() {
        disks.push(brick(ARBITER_GB, arbiter));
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
