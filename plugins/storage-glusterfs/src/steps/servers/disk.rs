//! Formats and mounts an empty disk for the bricks. Its file system gets a label that only this node of this cluster has.

use crate::config::Config;
use crate::facts::state::{State, UNIT};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// The setting `disk`.
#[derive(Debug, serde::Deserialize)]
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
fn target(config: &Config) -> &str {
    let brick = config.brick.trim_end_matches('/');
    brick.rsplit_once('/').map_or(brick, |(parent, _)| parent)
}

/// XFS allows 12 characters.
fn label(cluster: &Cluster<Config>, node: &Node) -> String {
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

/// Adds the steps, and returns the last one of each node. From here on, `state` has the mounts.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &mut State<'_>,
    plan: &mut Plan,
) -> BTreeMap<String, Planned> {
    let (config, mut mounted) = (&cluster.config, BTreeMap::new());
    let signatures = |node: &Node| Some(probe::query("signatures", [device(config, &node.name)?]));
    let mut batch = cluster.batch();
    let seen = batch.each_of(state.servers.iter().filter_map(|it| {
        Some((
            it.node,
            (
                signatures(it.node)?,
                probe::directory(target(config)),
                probe::query("labelled", [label(cluster, it.node).as_str()]),
            ),
        ))
    }));
    let seen = batch.send().take(seen);
    for server in &mut state.servers {
        let (node, target) = (server.node, target(config));
        let (Some(device), Some((found, folder, labelled))) =
            (device(config, &node.name), seen.get(&node.name))
        else {
            continue;
        };
        let label = label(cluster, node);
        let has_files = folder.is_known_and(|it| it.as_ref().is_some_and(|it| it.entries > 0));
        let is_new = found.is_known_and(|it| !it.text().contains(&label));
        // The names of disks can change at any boot.
        let renamed = labelled.known().filter(|it| is_new && it.is_ok());
        let renamed = renamed.map(|it| it.text().trim().to_owned());
        let hides =
            || (is_new && has_files).then(|| format!("it would hide the files in {target}"));
        if let (Known(found), Known(mounts)) = (found, &mut server.mounts) {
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
        .is_some_and(|node| text.contains(&label(cluster, node)))
    {
        true => met(),
        false => unmet("the disk is empty"),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    let config = &cluster.config;
    let mut nodes = cluster.role("storage");
    nodes.retain(|node| device(config, &node.name).is_some());
    let seen = cluster.ask_each(nodes.iter().copied(), probe::mounts());
    for node in nodes {
        checks
            .on(node, "disk")
            .evaluate(seen.of(node), |mounts| match mounts.at(target(config)) {
                Some(found) if found.live && found.fstab.is_some() => {
                    passed(format!("{} at {}", found.source, found.target))
                }
                Some(found) if found.live => {
                    failed(format!("{} is not in /etc/fstab", found.target))
                }
                _ => failed(format!("nothing is mounted at {}", target(config))),
            });
    }
}
