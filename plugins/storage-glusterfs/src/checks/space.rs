//! Checks the mounts and the free space of the disks that hold the bricks.

use crate::config::Config;
use crate::config::disks::Managed;
use crate::config::layout::Layout;
use crate::facts::mounts::{self, covering};
use crate::facts::room::{self, Room};
use crate::facts::volume::Volume;
use arcus_sdk::{Finding, inodes, prelude::*};

/// One probe for each brick of the node. All volumes are on the file systems of this one.
pub fn ask_inodes(layout: &Layout, node: &Node) -> Vec<Ask<Output>> {
    layout.on(node).map(|it| inodes::ask(&it.path)).collect()
}

pub fn check_inodes(layout: &Layout, node: &Node, seen: &[Observed<Output>], checks: &mut Checks) {
    for (brick, answer) in layout.on(node).zip(seen) {
        if let Some(finding) = inodes::finding(&brick.path, answer) {
            checks.on(node, "inodes").is(finding);
        }
    }
}

/// Reports the fullest disk with a brick of the node. `full`: the bricks of all nodes that refuse writes.
pub fn finding(layout: &Layout, node: &Node, mounts: &[Mounted], full: &[Room]) -> Finding {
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
        _ if full.iter().any(|it| it.brick.node == node.name) => {
            failed(format!("{place}, is full: {usage}"))
        }
        mounts::ALMOST_FULL.. => warned(format!("{place}, is almost full: {usage}")),
        _ => passed(format!("{percent} % of {} used", disk.target)),
    }
}

pub fn verify_reserve(config: &Config, volumes: &[Volume], checks: &mut Checks) {
    if volumes.iter().any(|it| room::lacks_reserve(config, it)) {
        checks.of_cluster("reserve").warned(format!(
            "the storage lacks its reserve; `arcus apply` sets it when all disks are less than {} % full",
            mounts::ALMOST_FULL
        ));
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
