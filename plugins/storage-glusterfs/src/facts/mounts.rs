//! Finds the mounts of volumes and bricks on a node.

use crate::config::layout::Layout;
use crate::facts::identity::Identity;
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
    server(layout, mounted).is_some_and(|host| identity.is_known(host) || identity.is_former(host))
}

/// The mount at a path, if it names a server that has been replaced. After that address has returned to the pool, the
/// only sign is that fstab names another server.
pub fn outdated<'m>(
    layout: &Layout,
    identity: &Identity,
    path: &str,
    mounts: &'m [Mounted],
) -> Option<&'m Mounted> {
    let (live, noted) = found(path, mounts);
    let ours = |it: &&Mounted| is_ours(layout, identity, it);
    let mounted = live.or(noted).filter(ours)?;
    let host = server(layout, mounted)?;
    let differs = noted
        .filter(ours)
        .is_some_and(|it| server(layout, it) != Some(host));
    (identity.is_former(host) || differs).then_some(mounted)
}

/// The live mount at a path, and its entry in fstab.
pub fn found<'m>(path: &str, mounts: &'m [Mounted]) -> (Option<&'m Mounted>, Option<&'m Mounted>) {
    let here = || mounts.iter().filter(|mounted| mounted.target == path);
    (
        here().rfind(|mounted| mounted.live),
        here().find(|mounted| mounted.fstab.is_some()),
    )
}

/// The source and the options for fstab. An existing mount of the volume keeps its source, because Arcus does not remount
/// a directory in use.
pub fn wanted(
    identity: &Identity,
    layout: &Layout,
    path: &str,
    mounts: &Observed<Vec<Mounted>>,
) -> (String, Vec<String>) {
    let (source, mut options) = layout.mounted();
    let mounts = mounts.known().map_or(&[][..], |it| it);
    let (live, noted) = found(path, mounts);
    let kept = live.or(noted).filter(|it| {
        is_ours(layout, identity, it) && outdated(layout, identity, path, mounts).is_none()
    });
    // A new server can come first by its name. The kept one must not be its own backup then.
    let backup = |host| format!("backupvolfile-server={host}");
    if kept.and_then(|it| server(layout, it)).map(backup).as_ref() == options.first() {
        options[0] = backup(layout.servers()[0]);
    }
    (kept.map_or(source, |it| it.source.clone()), options)
}

/// The live mount that contains a path.
pub fn covering<'m>(path: &str, mounts: &'m [Mounted]) -> Option<&'m Mounted> {
    let holds = |target: &str| {
        let target = target.trim_end_matches('/');
        path == target
            || path
                .strip_prefix(target)
                .is_some_and(|rest| rest.starts_with('/'))
    };
    mounts
        .iter()
        .filter(|mounted| mounted.live && holds(&mounted.target))
        .max_by_key(|mounted| mounted.target.len())
}

/// Percent of a disk in use.
pub const ALMOST_FULL: u128 = 90;

/// `None`: its size is not known.
pub fn percent_used(disk: &Mounted) -> Option<u128> {
    let used = u128::from(disk.size_bytes.saturating_sub(disk.free_bytes));
    (used * 100).checked_div(disk.size_bytes.into())
}
