//! The disks that Arcus formats for bricks.

use crate::config::Config;
use crate::config::layout::Layout;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The setting `disk`.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(untagged)]
pub enum Disks {
    Same(String),
    ByNode(BTreeMap<String, String>),
}

impl Disks {
    pub fn on(&self, node: &str) -> Option<&String> {
        match self {
            Disks::Same(device) => Some(device),
            Disks::ByNode(devices) => devices.get(node),
        }
    }
}

/// A disk that Arcus formats and mounts.
pub struct Managed<'a> {
    pub device: &'a str,
    pub target: &'a str,
    /// XFS allows 12 characters.
    pub label: String,
    /// Ends the verbs of its steps. It is empty for the disk of the volume's own `brick`.
    pub suffix: String,
}

impl Managed<'_> {
    /// `NODE:sdb`, by which the operator agrees to format it.
    pub fn name(&self, node: &Node) -> String {
        let device = self.device.rsplit('/').next().unwrap_or_default();
        format!("{}:{device}", node.name)
    }
}

/// The disks of a node, outer mount points first.
pub fn on<'a>(cluster: &Cluster<Config>, layout: &'a Layout, node: &'a Node) -> Vec<Managed<'a>> {
    let first = target(&cluster.config.brick);
    let all = layout
        .on(node)
        .filter_map(|it| Some((target(&it.path), it.device.as_deref()?)));
    let all = BTreeMap::from_iter(all).into_iter();
    Vec::from_iter(all.map(|(target, device)| {
        let suffix = if target == first { "" } else { target };
        let id = cluster.stable_uuid(&format!("disk/{}{suffix}", node.name));
        Managed {
            device,
            target,
            label: format!("arc-{}", &id[..8]),
            suffix: suffix.replace('/', "-"),
        }
    }))
}

/// The mount point: the directory above the brick.
pub fn target(brick: &str) -> &str {
    brick.rsplit_once('/').map_or(brick, |(parent, _)| parent)
}

/// Mistakes in the settings `disk`.
pub fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let (config, mut problems) = (&cluster.config, Vec::new());
    let sets = config.sets.iter().enumerate();
    let own = sets.map(|(place, it)| (format!("/sets/{place}"), &it.disk));
    for (pointer, disks) in own.chain([(String::new(), &config.disk)]) {
        let Some(Disks::ByNode(devices)) = disks else {
            continue;
        };
        let is_wrong =
            |name: &&String| !cluster.node(name).is_some_and(|it| it.has_role("storage"));
        problems.extend(devices.keys().filter(is_wrong).map(|name| {
            problem("gluster.disk-node", format!("{name} is no storage node"))
                .at(format!("{pointer}/disk/{name}"))
                .help("write the name of a node with the role `storage`")
        }));
    }
    problems
}
