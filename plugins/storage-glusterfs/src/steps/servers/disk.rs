//! Formats and mounts an empty disk for the bricks. Its file system gets a label that only this node of this cluster has.

use crate::config::Config;
use crate::config::disks::{self, Managed};
use crate::config::layout::Layout;
use crate::config::offers::UNIT;
use crate::facts::server::{Device, Server};
use crate::facts::state::State;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Adds the steps for the nodes that `is_wanted`, and returns the last one of each. From here on, `state` has the mounts.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &mut State<'_>,
    is_wanted: impl Fn(&Node) -> bool,
    plan: &mut Plan,
) -> BTreeMap<String, Planned> {
    let mut last = BTreeMap::new();
    for Server { node, facts } in state.servers.iter_mut().filter(|it| is_wanted(it.node)) {
        for (disk, seen) in disks::on(cluster, state.layout, node)
            .iter()
            .zip(&facts.disks)
        {
            if let Known(mounts) = &mut facts.mounts
                && seen.signatures.known().is_some()
            {
                report(node, disk, seen, mounts, plan);
                if !mounts.at(disk.target).is_some_and(|it| it.live) {
                    mounts.push(Mounted {
                        target: disk.target.into(),
                        live: true,
                        ..Mounted::default()
                    });
                }
            }
            let before = last
                .remove(&node.name)
                .unwrap_or_else(|| plan.package("xfsprogs", node, "xfsprogs"));
            last.insert(node.name.clone(), prepare(node, disk, seen, before, plan));
        }
    }
    last
}

fn is_new(disk: &Managed, seen: &Device) -> bool {
    seen.signatures
        .is_known_and(|it| !it.text().contains(&disk.label))
}

/// The present name of the disk, if it is another one. Names can change at any boot.
fn renamed(disk: &Managed, seen: &Device) -> Option<String> {
    let found = seen
        .labelled
        .known()
        .filter(|it| is_new(disk, seen) && it.is_ok());
    found.map(|it| it.text().trim().to_owned())
}

fn report(node: &Node, disk: &Managed, seen: &Device, mounts: &[Mounted], plan: &mut Plan) {
    let (name, device, target) = (&node.name, disk.device, disk.target);
    let pointer = if disk.suffix.is_empty() {
        "/disk"
    } else {
        "/sets"
    };
    let hides = is_new(disk, seen) && seen.has_files == Known(true);
    let hides = hides.then(|| format!("it would hide the files in {target}"));
    // A new disk inherits the line in fstab from the one that it replaces.
    let there = mounts
        .at(target)
        .filter(|it| it.live || !it.source.ends_with(&disk.label));
    let found = seen.signatures.known();
    if let Some(now) = renamed(disk, seen) {
        let message =
            format!("the disk of the brick on {name} is {now} now, so Arcus leaves {device} alone");
        let help = "write its name in /dev/disk/by-id, which never changes";
        plan.warn(
            problem("gluster.disk-renamed", message)
                .on(node)
                .at(pointer)
                .help(help),
        );
    } else if let Some(why) = found
        .and_then(|it| obstacle(it, &disk.label, there))
        .or(hides)
    {
        let help = "name another disk, or remove `disk` and mount one yourself; `wipefs --all DEVICE` empties a disk whose data nobody needs";
        let message = format!("{device} on {name} cannot be used: {why}");
        plan.problem(
            problem("gluster.disk", message)
                .on(node)
                .at(pointer)
                .help(help),
        );
    }
}

fn prepare(
    node: &Node,
    disk: &Managed,
    seen: &Device,
    mut last: Planned,
    plan: &mut Plan,
) -> Planned {
    let (device, target, renamed) = (disk.device, disk.target, renamed(disk, seen));
    if renamed.is_none() {
        // Without `-f`, it refuses a disk that has got a signature since the plan.
        let argv = ["mkfs.xfs", "-i", "size=512", "-L", &disk.label, device];
        let signatures = [probe::query("signatures", [device]).on(node)];
        last = plan
            .job("format", node, argv)
            .until(signatures, "the disk has the file system of Arcus", 10)
            .of(disk.name(node))
            .title(format!("format {device} with XFS"))
            .disrupts(Disruption::Data)
            .known(&seen.signatures)
            .known(&seen.labelled)
            .after([&last]);
    }
    // Without its disk, the machine still boots, and GlusterFS refuses the empty directory.
    let options = ["defaults", "nofail", &format!("x-systemd.before={UNIT}")];
    let spec = mount(format!("LABEL={}", disk.label), target, "xfs").options(options);
    let device = renamed.as_deref().unwrap_or(device);
    plan.mount(&format!("mount-disk{}", disk.suffix), node, spec)
        .title(format!("mount {device} on {target}"))
        .after([&last])
}

/// `found`: the output of `wipefs`, which has a line for each signature below its header.
fn obstacle(found: &Output, label: &str, there: Option<&Mounted>) -> Option<String> {
    let text = found.text();
    if !found.is_ok() {
        return Some(found.error_text().trim().to_owned());
    }
    if text.contains(label) {
        return None;
    }
    if let Some(line) = text.lines().find(|line| line.contains("0x")) {
        let words: Vec<&str> = line
            .split_whitespace()
            .skip_while(|it| !it.starts_with("0x"))
            .collect();
        return Some(format!(
            "it is not empty, but has the signature {}",
            words.get(1).unwrap_or(&"of unknown data")
        ));
    }
    there.map(|mount| format!("{} already has {}", mount.target, mount.source))
}

/// Evaluates `format`.
pub fn is_formatted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let name = case.subject().split(':').next().unwrap_or_default();
    let text = case.get::<Output>(0)?.text();
    let layout = Layout::of(cluster)?;
    let has_label = |node| {
        let mut all = disks::on(cluster, &layout, node).into_iter();
        all.any(|it| it.name(node) == case.subject() && text.contains(&it.label))
    };
    match cluster.node(name).is_some_and(has_label) {
        true => met(),
        false => unmet("the disk is empty"),
    }
}
