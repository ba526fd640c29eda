//! Checks the mounts and the free space of the disks that hold the bricks.

use crate::config::disks::Managed;
use crate::config::layout::Layout;
use crate::facts::mounts::{self, covering};
use arcus_sdk::{Finding, prelude::*};

/// GlusterFS refuses writes to the last percent of a disk (`storage.reserve`).
const FULL: u128 = 99;

/// Reports the fullest disk with a brick of the node.
pub fn finding(layout: &Layout, node: &Node, mounts: &[Mounted]) -> Finding {
    let disks = layout.on(node).filter_map(|brick| {
        let disk = covering(&brick.path, mounts)?;
        Some((mounts::percent_used(disk)?, disk, &brick.path))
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
        mounts::ALMOST_FULL.. => warned(format!("{place}, is almost full: {usage}")),
        _ => passed(format!("{percent} % of {} used", disk.target)),
    }
}

pub fn verify_disks(
    disks: &[Managed],
    node: &Node,
    seen: &Observed<Vec<Mounted>>,
    checks: &mut Checks,
) {
    if disks.is_empty() {
        return;
    }
    checks.on(node, "disk").evaluate(seen, |mounts| {
        let mut good = Vec::new();
        for Managed { target, .. } in disks {
            match mounts.at(target).filter(|it| it.live) {
                Some(it) if it.fstab.is_some() => good.push(format!("{} at {target}", it.source)),
                Some(_) => return failed(format!("{target} is not in /etc/fstab")),
                None => return failed(format!("nothing is mounted at {target}")),
            }
        }
        passed(good.join(", "))
    });
}
