//! Formats and mounts an empty disk for the bricks. Its file system gets a label that only this node of this cluster has.

use crate::config::offers::UNIT;
use crate::config::{Config, disks};
use crate::facts::state::State;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Adds the steps, and returns the last one of each node. From here on, `state` has the mounts.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &mut State<'_>,
    plan: &mut Plan,
) -> BTreeMap<String, Planned> {
    let (config, mut mounted) = (&cluster.config, BTreeMap::new());
    let signatures = |node: &Node| {
        Some(probe::query(
            "signatures",
            [disks::device(config, &node.name)?],
        ))
    };

    for server in &mut state.servers {
        let (node, target) = (server.node, disks::target(config));
        let (Some(device), Some(seen)) = (disks::device(config, &node.name), &server.facts.disk)
        else {
            continue;
        };
        let label = disks::label(cluster, node);
        let (found, labelled) = (&seen.signatures, &seen.labelled);
        let has_files = seen.has_files == Known(true);
        let is_new = found.is_known_and(|it| !it.text().contains(&label));
        // The names of disks can change at any boot.
        let renamed = labelled.known().filter(|it| is_new && it.is_ok());
        let renamed = renamed.map(|it| it.text().trim().to_owned());
        let hides =
            || (is_new && has_files).then(|| format!("it would hide the files in {target}"));
        if let (Known(found), Known(mounts)) = (found, &mut server.facts.mounts) {
            if let Some(now) = &renamed {
                let message = format!(
                    "the disk of the brick on {} is {now} now, so Arcus leaves {device} alone",
                    node.name
                );
                let help = "write its name in /dev/disk/by-id, which never changes";
                plan.warn(
                    problem("gluster.disk-renamed", message)
                        .on(node)
                        .at("/disk")
                        .help(help),
                );
            } else if let Some(why) = obstacle(found, &label, mounts.at(target)).or_else(hides) {
                let help = "name another disk, or remove `disk` and mount one yourself; `wipefs --all DEVICE` empties a disk whose data nobody needs";
                let message = format!("{device} on {} cannot be used: {why}", node.name);
                plan.problem(
                    problem("gluster.disk", message)
                        .on(node)
                        .at("/disk")
                        .help(help),
                );
            }
            mounts.push(Mounted {
                target: target.into(),
                live: true,
                ..Mounted::default()
            });
        }
        let installed = plan.package("xfsprogs", node, "xfsprogs");
        // Without `-f`, it refuses a disk that has got a signature since the plan.
        let formatted = renamed.is_none().then(|| {
            plan.job(
                "format",
                node,
                ["mkfs.xfs", "-i", "size=512", "-L", &label, device],
            )
            .until(
                signatures(node).map(|it| it.on(node)),
                "the disk has the file system of Arcus",
                10,
            )
            .of(format!(
                "{}:{}",
                node.name,
                device.rsplit('/').next().unwrap_or_default()
            ))
            .title(format!("format {device} with XFS"))
            .disrupts(Disruption::Data)
            .known(found)
            .known(labelled)
            .after([&installed])
        });
        // Without its disk, the machine still boots, and GlusterFS refuses the empty directory.
        let options = ["defaults", "nofail", &format!("x-systemd.before={UNIT}")];
        let disk = mount(format!("LABEL={label}"), target, "xfs").options(options);
        let step = plan.mount("mount-disk", node, disk).title(format!(
            "mount {} on {target}",
            renamed.as_deref().unwrap_or(device)
        ));
        mounted.insert(
            node.name.clone(),
            step.after([&formatted.unwrap_or(installed)]),
        );
    }
    mounted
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
    match cluster
        .node(name)
        .is_some_and(|node| text.contains(&disks::label(cluster, node)))
    {
        true => met(),
        false => unmet("the disk is empty"),
    }
}
