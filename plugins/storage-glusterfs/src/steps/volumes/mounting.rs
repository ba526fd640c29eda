//! Compares the mounts of a node with the volume: the same volume under another server name, or something else.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::identity::Identity;
use crate::facts::volume::Volume;
use crate::steps::volumes::tls;
use arcus_sdk::prelude::*;

/// The host of a mount, if it is a GlusterFS volume of this name.
pub fn server<'m>(layout: &Layout, mounted: &'m Mounted) -> Option<&'m str> {
    let (host, volume) = mounted.source.split_once(':')?;
    let is_volume = volume.strip_prefix('/').unwrap_or(volume) == layout.volume;
    let is_gluster = matches!(mounted.fstype.as_str(), "fuse.glusterfs" | "glusterfs");
    (is_volume && is_gluster).then_some(host)
}

/// Whether a mount is this volume. A mount made by hand can use any name of a server.
pub fn is_ours(layout: &Layout, identity: &Identity, mounted: &Mounted) -> bool {
    server(layout, mounted).is_some_and(|host| identity.is_known(host))
}

/// The live mount at a path, and its entry in fstab.
pub fn found<'m>(path: &str, mounts: &'m [Mounted]) -> (Option<&'m Mounted>, Option<&'m Mounted>) {
    let here = || mounts.iter().filter(|mounted| mounted.target == path);
    (
        here().rfind(|mounted| mounted.live),
        here().find(|mounted| mounted.fstab.is_some()),
    )
}

/// The source that a node mounts. An existing mount of the volume keeps its source, because Arcus does not remount a
/// directory in use.
pub fn source(
    identity: &Identity,
    layout: &Layout,
    path: &str,
    mounts: &Observed<Vec<Mounted>>,
) -> String {
    let (wanted, _) = layout.mounted();
    let Known(mounts) = mounts else { return wanted };
    let (live, noted) = found(path, mounts);
    live.or(noted)
        .filter(|mounted| is_ours(layout, identity, mounted))
        .map_or(wanted, |mounted| mounted.source.clone())
}

/// Reports another storage at the mount point. A mount of this volume from a server that is no longer in the cluster
/// file is not a conflict; the volume's own checks report that.
pub fn conflict(
    layout: &Layout,
    identity: &Identity,
    node: &Node,
    path: &str,
    mounts: &[Mounted],
    existing: Option<&Volume>,
) -> Option<Problem> {
    let volume = &layout.volume;
    // The server can have left the cluster file, but still have a brick.
    let is_ours = |mounted: &Mounted| {
        is_ours(layout, identity, mounted)
            || server(layout, mounted).is_some_and(|host| {
                existing
                    .is_some_and(|existing| existing.bricks.iter().any(|brick| brick.host == host))
            })
    };
    let (live, noted) = found(path, mounts);
    let help = "move the data with `arcus migrate`; if nobody needs it, unmount it, and remove it from the file that mounts it at boot (usually /etc/fstab)";
    if let Some(live) = live.filter(|live| !is_ours(live)) {
        let message = format!(
            "{path} on {} is {} ({}), not the volume {volume} (glusterfs)",
            node.name, live.source, live.fstype
        );
        return Some(
            problem("gluster.other-mounted", message)
                .on(node)
                .help(help),
        );
    }
    let noted = noted.filter(|noted| !is_ours(noted))?;
    let message = format!(
        "{} on {} mounts {} ({}) at {path} after a reboot, not the volume {volume} (glusterfs)",
        noted.boot_file.as_deref().unwrap_or("/etc/fstab"),
        node.name,
        noted.source,
        noted.fstype
    );
    Some(
        problem("gluster.other-in-fstab", message)
            .on(node)
            .help(help),
    )
}

/// Evaluates `mount`: a volume of this name is mounted. The plan has refused those of other pools.
pub fn is_mounted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let path = layout.target(shared::directory(cluster)?);
    // The first of two requests is that for a volume whose clients must start again.
    if case.len() > 1 {
        tls::is_set(cluster, case)?;
    }
    match case
        .get::<Vec<Mounted>>(case.len().saturating_sub(1))?
        .at(path)
    {
        Some(found) if found.live && server(&layout, found).is_some() => met(),
        Some(found) if found.live => unmet(format!(
            "{} ({}) is mounted instead",
            found.source, found.fstype
        )),
        _ => unmet("nothing is mounted"),
    }
}
