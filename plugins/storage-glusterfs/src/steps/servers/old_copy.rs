//! Moves the old bricks aside if a new storage node has the disk of the one that it replaces. Nothing shows how old their
//! files are, so GlusterFS must not take them for a copy.

use crate::config::Config;
use crate::facts::mounts::covering;
use crate::facts::repairs;
use crate::facts::state::State;
use crate::steps::refusals::places;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Adds the steps after the `last` one of each node. From here on, `state` has no such directories.
pub fn plan(state: &mut State<'_>, last: &mut BTreeMap<String, Planned>, plan: &mut Plan) {
    let layout = state.layout;
    let successors = Vec::from_iter(state.change.iter().flat_map(|it| &it.moved).map(|it| it.1));
    // A node with a volume may still use the brick.
    for server in state
        .servers
        .iter_mut()
        .filter(|it| it.has_volumes == Known(false))
    {
        let (node, mut is_first) = (server.node, true);
        for (place, brick) in layout.on(node).enumerate() {
            let has_files =
                server.has_mark(brick) && places::holds_something(&server.bricks[place]);
            // Otherwise, the plan refuses a directory with files.
            let disk = server
                .mounts
                .known()
                .and_then(|it| covering(&brick.path, it));
            let has_room = disk.is_some_and(|it| it.free_bytes >= it.size_bytes / 5 * 3);
            if !(successors.contains(&brick) && has_files && has_room) {
                continue;
            }
            let (path, aside) = (&brick.path, format!("{}.old", brick.path));
            let moved = plan
                .command(
                    &layout.id("move-aside"),
                    node,
                    ["mv", "-T", "--backup=numbered", path, &aside],
                )
                .until(
                    [probe::directory(path).on(node)],
                    format!("{path} is free"),
                    10,
                )
                .of(repairs::subject(layout, brick))
                .title(format!("move the old brick {path} to {aside}"))
                .after(last.get(&node.name));
            // One consent covers all bricks of the node.
            let moved = if is_first {
                moved.disrupts(Disruption::Data)
            } else {
                moved
            };
            is_first = false;
            last.insert(node.name.clone(), moved);
            let message = format!(
                "{path} on {} has an old copy; the new brick gets its files from the other nodes",
                node.name
            );
            let help = format!("delete {aside} when `arcus verify` passes");
            plan.warn(problem("gluster.old-copy", message).on(node).help(help));
            server.facts.marks.retain(|it| it.path != *path);
            server.facts.bricks[place].directory = Known(None);
        }
    }
}

/// Evaluates `move-aside` and `discard`.
pub fn is_moved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        Some(_) => unmet("it has the files of an old brick"),
        None => met(),
    }
}
