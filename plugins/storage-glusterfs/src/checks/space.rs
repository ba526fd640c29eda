//! Checks the mounts and the free space of the disks that hold the bricks.

use crate::config::layout::Layout;
use crate::config::{Config, disks};
use crate::facts::mounts::covering;
use arcus_sdk::{Finding, prelude::*};

/// Percent of the disk in use.
const WARNING: u128 = 90;
/// GlusterFS refuses writes to the last percent of a disk (`storage.reserve`).
const FULL: u128 = 99;

/// Reports the fullest disk with a brick of the node.
pub fn finding(layout: &Layout, node: &Node, mounts: &[Mounted]) -> Finding {
    let disks = layout.on(node).filter_map(|brick| {
        let disk = covering(&brick.path, mounts)?;
        let used = u128::from(disk.size_bytes.saturating_sub(disk.free_bytes));
        Some((
            (used * 100).checked_div(disk.size_bytes.into())?,
            disk,
            &brick.path,
        ))
    });
    let Some((percent, disk, path)) = disks.max_by_key(|(percent, ..)| *percent) else {
        return warned("the size of the disk is not known");
    };
    let place = format!(
        "{} at {} on {}, with the brick {path}",
        disk.source, disk.target, node.name
    );
    let usage = format!("{percent} % used, {} MiB free", disk.free_bytes >> 20);
    match percent {
        FULL.. => failed(format!("{place}, is full: {usage}")),
        WARNING.. => warned(format!("{place}, is almost full: {usage}")),
        _ => passed(format!("{percent} % of {} used", disk.target)),
    }
}

pub fn verify_disks(
    cluster: &Cluster<Config>,
    node: &Node,
    seen: &Observed<Vec<Mounted>>,
    checks: &mut Checks,
) {
    let config = &cluster.config;
    if disks::device(config, &node.name).is_some() {
        checks
            .on(node, "disk")
            .evaluate(seen, |mounts| match mounts.at(disks::target(config)) {
                Some(found) if found.live && found.fstab.is_some() => {
                    passed(format!("{} at {}", found.source, found.target))
                }
                Some(found) if found.live => {
                    failed(format!("{} is not in /etc/fstab", found.target))
                }
                _ => failed(format!("nothing is mounted at {}", disks::target(config))),
            });
    }
}
