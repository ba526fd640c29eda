//! Reports directories that cannot become bricks.

use crate::config::Config;
use crate::config::layout::{Layout, Purpose};
use crate::facts::marks;
use crate::facts::mounts::covering;
use crate::facts::state::{Place, Server};
use arcus_sdk::prelude::*;

/// Reports directories that cannot become bricks of a new volume.
pub fn report(cluster: &Cluster<Config>, layout: &Layout, servers: &[Server], plan: &mut Plan) {
    let attempt = servers
        .first()
        .and_then(|server| server.attempt.known()?.as_ref());
    let was_tried = marks::was_tried(layout, attempt);
    for server in servers {
        // The bricks for disks follow these; see `sharding::report`.
        if let (Known(mounts), Purpose::Shared) = (&server.mounts, layout.purpose) {
            for brick in layout.on(server.node) {
                if let Some(problem) = wrong_place(&cluster.config, &brick.path, mounts) {
                    plan.problem(problem.on(server.node));
                }
            }
        }
        let mut is_empty = true;
        for (brick, place) in layout.on(server.node).zip(&server.bricks) {
            if let Known(Some(directory)) = &place.directory
                && holds_something(place)
            {
                is_empty = false;
                let message = format!(
                    "{} on {} is not empty: it has {} entries, possibly from an old volume",
                    brick.path, server.node.name, directory.entries
                );
                let help = how_to_empty(layout, attempt);
                plan.problem(
                    problem("gluster.brick-not-empty", message)
                        .on(server.node)
                        .at("/brick")
                        .help(help),
                );
            }
        }
        if let Some(problem) = marks::foreign(layout, server.node, &server.marks, was_tried)
            && is_empty
        {
            plan.problem(problem);
        }
    }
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
