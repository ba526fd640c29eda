//! Checks the mounts of the volumes.

use crate::checks::links;
use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::identity::Identity;
use crate::facts::mounts::{self, is_ours};
use arcus_sdk::prelude::*;

probes! {
    pub struct Attached(path: &str) {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        directory: Observed<Option<DirectoryFact>> = probe::directory(path),
        links: Observed<Output> = links::ask(path),
    }
}

/// The nodes that mount the volume, and its mount point.
pub fn of<'a>(cluster: &'a Cluster<Config>, layout: &Layout) -> (Vec<&'a Node>, &'a str) {
    let found = shared::attached(cluster).map(|it| (cluster.named(&it.nodes), layout.target(it)));
    found.unwrap_or_default()
}

pub fn ask(cluster: &Cluster<Config>, layouts: &[Layout]) -> Survey<Vec<PerNode<Attached>>> {
    let all = layouts.iter().map(|it| of(cluster, it));
    survey::all(all.map(|(nodes, path)| survey::each(nodes, Attached::ask(path))))
}

/// The node of each mount, with the answer about its connections.
pub fn links(all: &[PerNode<Attached>]) -> impl Iterator<Item = (&str, &Observed<Output>)> {
    let mounts = all.iter().flat_map(PerNode::iter);
    mounts.map(|(node, it)| (node, &it.links))
}

pub fn verify(
    cluster: &Cluster<Config>,
    identity: &mut Identity,
    layout: &Layout,
    seen: &PerNode<Attached>,
    checks: &mut Checks,
) {
    let (nodes, path) = of(cluster, layout);
    let all = nodes.iter().map(|node| (*node, &seen.of(node).mounts));
    identity.resolve(cluster, layout, path, all);
    for node in &nodes {
        let own = seen.of(node);
        let (source, options) = mounts::wanted(identity, layout, path, &own.mounts);
        let is_volume = |it: &Mounted| is_ours(layout, identity, it);
        verify_mounted(layout, node, path, own, is_volume, checks);
        let check = checks.on(node, layout.id("fstab"));
        check.evaluate(&own.mounts, |it| {
            let finding = shared::at_boot(path, it, &source, &options);
            match mounts::found(path, it).1.filter(|it| it.source != source && !is_volume(it)) {
                Some(other) => finding.help(format!(
                    "remove the entry for {path} from {} on {}, then run `arcus apply`; if you need the data of {}, move it with `arcus migrate` instead",
                    other.boot_file.as_deref().unwrap_or("/etc/fstab"),
                    node.name,
                    other.source
                )),
                None => finding,
            }
        });
    }
    if !nodes.is_empty() {
        checks.witness(layout.id("shared"), nodes, path);
    }
}

/// Checks that the node has mounted the volume, and can read it.
pub fn verify_mounted(
    layout: &Layout,
    node: &Node,
    path: &str,
    own: &Attached,
    is_volume: impl Fn(&Mounted) -> bool,
    checks: &mut Checks,
) {
    (checks.on(node, layout.id("mounted"))).evaluate(&own.mounts, |mounts| {
        let Some(found) = mounts.at(path).filter(|it| it.live) else {
            return failed(format!("nothing is mounted at {path}"));
        };
        let (source, (wanted, _)) = (&found.source, layout.mounted());
        match &own.directory {
            _ if !is_volume(found) => failed(format!(
                "{source} ({}) is mounted instead of {wanted}",
                found.fstype
            ))
            .help(format!(
                "run `umount {path}` on {}, remove its entry from /etc/fstab, then run `arcus apply`; if you need the data of {source}, move it with `arcus migrate` instead",
                node.name
            )),
            Known(Some(_)) => passed(format!("fuse.glusterfs from {source} at {path}")),
            // After a lost connection, the mount is still listed, but every access fails.
            Unknown(problem) => failed(format!("mounted, but cannot be read: {}", problem.message)),
            Known(None) => failed("mounted, but cannot be read"),
        }
    });
}
