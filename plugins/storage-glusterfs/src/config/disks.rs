//! The disks that Arcus formats for bricks.

use crate::config::Config;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The setting `disk`.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(untagged)]
pub enum Disks {
    Same(String),
    ByNode(BTreeMap<String, String>),
}

/// The device that Arcus mounts on this node.
pub fn device<'a>(config: &'a Config, node: &str) -> Option<&'a str> {
    match config.disk.as_ref()? {
        Disks::Same(device) => Some(device),
        Disks::ByNode(devices) => devices.get(node).map(String::as_str),
    }
}

/// The mount point: the directory above the brick.
pub fn target(config: &Config) -> &str {
    let brick = config.brick.trim_end_matches('/');
    brick.rsplit_once('/').map_or(brick, |(parent, _)| parent)
}

/// XFS allows 12 characters.
pub fn label(cluster: &Cluster<Config>, node: &Node) -> String {
    let id = cluster.stable_uuid(&format!("disk/{}", node.name));
    format!("arc-{}", &id[..8])
}

/// Mistakes in the setting.
pub fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let Some(Disks::ByNode(devices)) = &cluster.config.disk else {
        return Vec::new();
    };
    let is_wrong = |name: &&String| !cluster.node(name).is_some_and(|it| it.has_role("storage"));
    let wrong = |name: &String| {
        problem("gluster.disk-node", format!("{name} is no storage node"))
            .at(format!("/disk/{name}"))
            .help("write the name of a node with the role `storage`")
    };
    devices.keys().filter(is_wrong).map(wrong).collect()
}
