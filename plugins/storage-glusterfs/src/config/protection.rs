//! What the OOM killer must spare. One killed mount crashes all pods with disks on its node.
//!
//! The mount option `oom-score-adj` is no alternative: the client exits if the kernel refuses the score.

use crate::config::Config;
use crate::config::layout::{Layout, storage};
use crate::config::offers::UNIT;
use arcus_sdk::oom::Protection;
use arcus_sdk::prelude::*;

/// For each node that runs bricks or mounts. Bricks inherit their score from glusterd.
pub fn all<'a>(
    cluster: &'a Cluster<Config>,
    layouts: &[Layout],
) -> Vec<(&'a Node, Protection<'a>)> {
    let servers = storage(cluster);
    let of = |node: &'a Node| {
        let shared = cluster.requirements.shared.as_ref();
        let shared = shared.filter(|it| it.nodes.contains(&node.name));
        let protection = Protection {
            program: "gluster",
            service: servers.contains(&node).then_some(UNIT),
            mounts: Vec::from_iter(layouts.iter().filter_map(|it| Some(it.target(shared?)))),
        };
        (protection.service.is_some() || shared.is_some()).then_some((node, protection))
    };
    cluster.nodes.iter().filter_map(of).collect()
}
