//! The processes of the bricks, and the files that need healing.

use crate::config::layout::{Brick, Layout};
use crate::facts::identity::Identity;
use crate::facts::volume::Listed;
use crate::facts::xml;
use arcus_sdk::prelude::*;

/// `1 file`, or `2 files`.
pub fn files(count: u64) -> String {
    match count {
        1 => "1 file".into(),
        _ => format!("{count} files"),
    }
}

/// `1 file needs healing`, or `2 files need healing`.
pub fn need_healing(count: u64) -> String {
    let verb = if count == 1 { "needs" } else { "need" };
    format!("{} {verb} healing", files(count))
}

/// Bricks whose process runs, from `gluster volume status --xml`. `None` if gluster gave no status, for example because
/// another command holds the pool's lock.
pub fn online(output: &Output) -> Option<Vec<Listed>> {
    with_status(output, "1")
}

/// As [`online`], the bricks whose process does not run although their glusterd does.
pub fn stopped(output: &Output) -> Option<Vec<Listed>> {
    with_status(output, "0")
}

/// The bricks that are online, each with its port. `None`: glusterd has lost the port, so no client finds the brick.
pub fn ports(output: &Output) -> Vec<(Listed, Option<u16>)> {
    let online = processes(output, "1").into_iter().flatten();
    online
        .filter_map(|(brick, port)| Some((brick, port?.parse().ok().filter(|port| *port > 0))))
        .collect()
}

/// The bricks that are online without a port.
pub fn without_port(output: &Output) -> Vec<Listed> {
    let lost = ports(output).into_iter().filter(|(_, port)| port.is_none());
    lost.map(|(brick, _)| brick).collect()
}

fn with_status(output: &Output, status: &str) -> Option<Vec<Listed>> {
    let found = processes(output, status)?.into_iter();
    Some(found.map(|(brick, _)| brick).collect())
}

/// The bricks with this status, each with its port as gluster prints it.
fn processes(output: &Output, status: &str) -> Option<Vec<(Listed, Option<String>)>> {
    let brick = |node: roxmltree::Node<'_, '_>| {
        // Other processes have a host as path.
        let path = xml::text(node, "path").filter(|path| path.starts_with('/'))?;
        let brick = Listed {
            uuid: xml::text(node, "peerid").unwrap_or_default().into(),
            host: xml::text(node, "hostname").unwrap_or_default().into(),
            path: path.into(),
            arbiter: false,
        };
        let port = xml::text(node, "port").map(str::to_owned);
        (xml::text(node, "status") == Some(status)).then_some((brick, port))
    };
    xml::read(output, |root| {
        (xml::text(root, "opRet")? == "0")
            .then(|| xml::all(root, "node").filter_map(brick).collect())
    })
}

/// Whether the brick is among those that are online.
pub fn runs(identity: &Identity, brick: &Brick, online: &[Listed]) -> bool {
    let is_it = |it: &Listed| it.path == brick.path && identity.keeper(it) == Some(&brick.node);
    online.iter().any(is_it)
}

/// Whether a mount, or the daemon that heals, is connected to a brick on this host.
pub fn ask_connected(host: &str) -> Asks<bool> {
    let has_client = |it: &Output| it.text().contains("(\"glusterfs\",");
    probe::query("connections", [host]).convert(move |it| it.is_known_and(has_client))
}

/// Bricks of the layout that are not among those that run.
pub fn offline(identity: &Identity, layout: &Layout, online: &[Listed]) -> Vec<String> {
    layout
        .bricks
        .iter()
        .filter(|brick| !runs(identity, brick, online))
        .map(|brick| format!("{} {}", brick.node, brick.path))
        .collect()
}

/// Number of files in the output of `gluster volume heal ... info`, and the bricks that did not answer.
pub fn entries(output: &Output) -> Option<(u64, Vec<String>)> {
    let (mut count, mut silent, mut brick, mut any) = (0, Vec::new(), String::new(), false);
    for line in output.text().lines().map(str::trim) {
        if let Some(name) = line.strip_prefix("Brick ") {
            brick = name.to_owned();
        } else if let Some(number) = line
            .strip_prefix("Number of entries")
            .and_then(|rest| rest.split(':').nth(1))
        {
            any = true;
            match number.trim().parse::<u64>() {
                Ok(number) => count = u64::saturating_add(count, number),
                Err(_) => silent.push(brick.clone()),
            }
        }
    }
    (output.is_ok() && any).then_some((count, silent))
}

/// The directory in which a brick lists its files that other bricks lack. Unlike `gluster volume heal`, it answers at once.
pub fn ask_backlog(brick: &Brick) -> Ask<Option<DirectoryFact>> {
    probe::directory(format!("{}/.glusterfs/indices/xattrop", brick.path))
}

/// The number of these files. One entry is GlusterFS's own.
pub fn backlog(index: &Option<DirectoryFact>) -> u64 {
    index.as_ref().map_or(0, |it| it.entries.saturating_sub(1))
}
