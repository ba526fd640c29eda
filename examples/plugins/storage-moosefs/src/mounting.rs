//! Checks how a node mounts the shared directory.

use crate::Config;
use crate::layout::{self, Layout, TYPE};
use arcus_sdk::prelude::*;

/// Whether this is the mount of our master.
pub fn is_ours(layout: &Layout<'_>, mounted: &Mounted) -> bool {
    matches!(mounted.fstype.as_str(), "fuse.moosefs" | "moosefs")
        && mounted.source == layout.source()
}

/// A problem if something else is mounted or listed in fstab at the shared directory.
pub fn conflicting_mount(
    layout: &Layout<'_>,
    node: &Node,
    path: &str,
    mounts: &[Mounted],
) -> Option<Problem> {
    let other = mounts.iter().find(|mounted| {
        mounted.target == path
            && (mounted.live || mounted.fstab.is_some())
            && !is_ours(layout, mounted)
    })?;
    let place = if other.live {
        format!("{path} on {} is", node.name)
    } else {
        format!("fstab of {} has for {path}", node.name)
    };
    let message = format!(
        "{place} {} ({}), expected {} ({TYPE})",
        other.source,
        other.fstype,
        layout.source()
    );
    let help = "to move the data, run `arcus migrate`; if it is not needed, unmount it and remove its line from /etc/fstab";
    Some(
        problem("moosefs.other-mounted", message)
            .on(node)
            .help(help),
    )
}

/// Evaluates `mount`: the directory is mounted from this master.
pub fn is_mounted(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let Some(shared) = &cluster.requirements.shared else {
        return unmet("no plugin needs a shared directory");
    };
    let Ok(layout) = layout::read(cluster) else {
        return unmet("the cluster file has mistakes");
    };
    match case.fact(probe::mounts())?.at(&shared.path) {
        Some(found) if found.live && is_ours(&layout, found) => met(),
        Some(found) if found.live => unmet(format!(
            "{} ({}) is mounted there",
            found.source, found.fstype
        )),
        _ => unmet("nothing is mounted there"),
    }
}

/// Parses the number of copies of new files from the output of `mfsgetgoal`: `/srv/shared: 2`.
pub fn copies(output: &Output) -> Option<u32> {
    let text = output.text();
    if !output.is_ok() {
        return None;
    }
    text.lines().next()?.rsplit(' ').next()?.trim().parse().ok()
}

/// Evaluates `copies`: new files get the configured number of copies.
pub fn has_copies(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match copies(case.query("copies")?) {
        Some(found) if found == cluster.config.copies => met(),
        Some(found) => unmet(format!("new files have {found} copies")),
        None => unmet("the directory is not mounted"),
    }
}
