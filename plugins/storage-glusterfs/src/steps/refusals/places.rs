//! Reports directories that cannot become bricks.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, Purpose};
use crate::facts::marks;
use crate::facts::mounts::covering;
use crate::facts::server::Place;
use crate::facts::state::State;
use arcus_sdk::prelude::*;

/// Reports directories that cannot become the new bricks of a volume.
pub fn report(cluster: &Cluster<Config>, state: &State, plan: &mut Plan) {
    let layout = state.layout;
    let attempt = state.servers[0].attempt.known().and_then(Option::as_ref);
    // gluster itself refuses the unused brick of another volume in the pool.
    let was_tried = marks::was_tried(layout, attempt) || state.change.is_some();
    for brick in layout.bricks.iter().filter(|it| state.is_new(it)) {
        let (server, place) = state.place(brick);
        let (node, path) = (server.node, &brick.path);
        // The bricks for disks follow these; see `sharding::report`.
        if let (Known(mounts), Purpose::Shared) = (&server.mounts, layout.purpose)
            && let Some(problem) = wrong_place(&cluster.config, path, mounts)
        {
            plan.problem(problem.on(node));
        }
        let mut above = server.marks.clone();
        above.retain(|it| std::path::Path::new(path).starts_with(&it.path));
        if let Known(Some(DirectoryFact { entries, .. })) = &place.directory
            && holds_something(place)
        {
            let message = format!(
                "{path} on {} is not empty: it has {entries} entries, possibly from an old volume",
                node.name
            );
            let help = how_to_empty(layout, attempt);
            plan.problem(
                problem("gluster.brick-not-empty", message)
                    .on(node)
                    .at("/brick")
                    .help(help),
            );
        } else if let Some(problem) = marks::foreign(layout, node, &above, was_tried) {
            plan.problem(problem);
        }
    }
    for (_, new) in state.change.iter().flat_map(|it| &it.moved) {
        // The apply starts stopped bricks before it replaces one.
        require_copy(state, new, |_| true, plan);
    }
}

/// Reports why a lost brick cannot be filled again.
pub fn report_lost(config: &Config, state: &State, brick: &Brick, plan: &mut Plan) {
    let (server, place) = state.place(brick);
    let (node, name, path) = (server.node, &brick.node, &brick.path);
    if let Known(mounts) = &server.mounts {
        let is_missing = |it: &&Mounted| {
            std::path::Path::new(path).starts_with(&it.target)
                && mounts.at(&it.target).is_some_and(|it| !it.live)
        };
        let unmounted = mounts
            .iter()
            .find(is_missing)
            .map(|Mounted { target, .. }| {
                let message = format!("{target} on {name} is in /etc/fstab, but is not mounted");
                problem("gluster.brick-on-root", message)
                    .help("mount the disk, then run `arcus repair`")
            });
        if let Some(problem) = unmounted.or_else(|| wrong_place(config, path, mounts)) {
            plan.problem(problem.on(node));
        }
    }
    if holds_something(place) && !server.has_mark(brick) {
        let message = format!("{path} on {name} is not empty, and is not a brick");
        let help = "move its files away, then run `arcus repair`";
        plan.problem(
            problem("gluster.brick-not-empty", message)
                .on(node)
                .help(help),
        );
    }
}

/// Refuses to fill a brick while another one of its set is away. The remaining one may not be healed yet, and only the
/// absent one would know. Two bricks without the files would then have the quorum.
pub fn require_copy(state: &State, brick: &Brick, runs: impl Fn(&Brick) -> bool, plan: &mut Plan) {
    let Brick { node, path, .. } = brick;
    let copies = || state.copies_of(brick);
    let only = |other: &Brick, sign: &str| {
        format!(
            "{} {sign}, and may have the only full copy of {path} on {node}",
            other.node
        )
    };
    let (message, first) =
        if let Some(other) = copies().find(|it| state.place(it).0.os.known().is_none()) {
            (
                only(other, "does not answer"),
                format!(
                    "start {}, or reinstall it if its files are lost",
                    other.node
                ),
            )
        } else if !copies().any(|it| !it.arbiter && state.is_intact(it)) {
            (
                format!("no node that answers has a full copy of {path} on {node}"),
                "mount the disks of the other storage nodes".into(),
            )
        } else if let Some(other) = copies().find(|it| state.is_intact(it) && !runs(it)) {
            (
                only(other, "has a brick that is not online"),
                format!(
                    "check the network of {}, and run `systemctl restart glusterd` there",
                    other.node
                ),
            )
        } else {
            return;
        };
    let help = format!("{first}; then run this command again");
    plan.problem(
        problem("gluster.no-copy", message)
            .on(node.as_str())
            .help(help),
    );
}

/// The next step for a new brick that has files.
fn how_to_empty(layout: &Layout, attempt: Option<&FileFact>) -> String {
    let wanted = &layout.volume;
    let old = attempt
        .and_then(marks::volume_of)
        .filter(|old| old != wanted);
    match (layout.purpose, old) {
        (Purpose::Disks, _) => {
            "if `volume` has changed, restore it; otherwise move the directory away".into()
        }
        (Purpose::Shared, Some(old)) => format!(
            "Arcus does not rename the volume {old} to {wanted}: restore `volume: {old}`, or choose another `brick`"
        ),
        (Purpose::Shared, None) => {
            "choose another `brick`, or remove the directory by hand if nobody needs its files"
                .into()
        }
    }
}

/// Whether a brick contains anything except gluster's own empty directory.
pub fn holds_something(place: &Place) -> bool {
    let entries = |look: &Observed<Option<DirectoryFact>>| {
        look.known()
            .and_then(Option::as_ref)
            .map(|directory| directory.entries)
    };
    match entries(&place.directory) {
        None | Some(0) => false,
        Some(1) => entries(&place.inner) != Some(0),
        Some(_) => true,
    }
}

/// Reports a brick that is on the system disk, or is itself a mount point.
pub fn wrong_place(config: &Config, path: &str, mounts: &[Mounted]) -> Option<Problem> {
    match covering(path, mounts) {
        Some(mounted) if mounted.target == path => {
            let message = format!("the brick {path} is a mount point");
            Some(
                problem("gluster.brick-is-mount", message)
                    .at("/brick")
                    .help(format!("use a directory below it, e.g. {path}/brick")),
            )
        }
        Some(mounted) if mounted.target != "/" => None,
        _ if config.accept_brick_on_root => None,
        _ => {
            let message = format!("the brick {path} would be on the system disk");
            let help = "mount a separate disk there, or set `accept-brick-on-root: true`";
            Some(
                problem("gluster.brick-on-root", message)
                    .at("/brick")
                    .help(help),
            )
        }
    }
}
