//! Starts bricks that do not serve although their node runs, and reports those whose disk is missing.

use std::collections::BTreeMap;

use crate::config::Config;
use crate::identity::{self, Identity};
use crate::layout::{Brick, Layout};
use crate::state::{Existence, Server, State};
use crate::{pool, volume};
use arcus_sdk::prelude::*;

const COMMAND: [&str; 3] = ["gluster", "--mode=script", "volume"];

/// A brick whose directory does not have gluster's mark: its disk is not mounted, broken or new.
struct LostBrick<'a> {
    node: &'a Node,
    brick: &'a Brick,
    /// Whether there can be a directory in its place.
    has_directory: bool,
}

/// Adds steps for each storage node. They are in sync unless a brick there is stopped or has no port. On a busy machine,
/// glusterd does not always start its bricks again after the network was down, or starts one twice and loses its port.
pub fn plan(
    cluster: &Cluster<Config>,
    layout: &Layout,
    state: &State,
    started: &Planned,
    plan: &mut Plan,
) {
    let (config, driver) = (&cluster.config, state.driver().node);
    let volume = config.volume.as_str();
    let lost = if state.existence == Existence::Exists {
        find_lost(layout, &state.servers)
    } else {
        Vec::new()
    };
    for brick in &lost {
        plan.warn(brick.warning(volume));
    }
    // `force` makes such a directory a brick, even on the system disk, and gluster copies all files to it.
    if lost.iter().any(|brick| brick.has_directory) {
        return;
    }
    // One after another, because each command locks the volume.
    let mut before = started.clone();
    let mut online: BTreeMap<&str, Planned> = BTreeMap::new();
    for server in &state.servers {
        let node = server.node;
        if lost.iter().any(|brick| brick.node.name == node.name) {
            continue;
        }
        let status = || {
            [
                probe::query("bricks", [volume]).on(driver),
                pool::ask().on(driver),
                identity::ask().on(node),
            ]
        };
        // On the node itself: the driver can change during an apply, but a step must keep its node.
        let mut last = before.clone();
        for (subject, brick) in with_subjects(layout, node) {
            // `start` only ends the process. The brick keeps its files.
            let word = brick.word();
            let argv = [&COMMAND[..], &["reset-brick", volume, &word, "start"]].concat();
            // It is not stopped after another copy of its files has failed to start.
            let copies = layout.set_of(brick).iter();
            last = plan
                .command("stop-brick", node, argv)
                .until(status(), "the brick has a port, or is stopped", 30)
                .of(subject)
                .title(format!("stop the brick {}, which has no port", brick.path))
                .after([&last])
                .after(copies.filter_map(|copy| online.get(copy.node.as_str())))
                .timeout_s(120);
        }
        let step = plan
            .command(
                "brick",
                node,
                [COMMAND, ["start", volume, "force"]].concat(),
            )
            .until(
                status(),
                format!("the bricks on {} are online", node.name),
                30,
            )
            .title("start the stopped bricks")
            .after([&last])
            .timeout_s(120);
        // A step whose node does not answer would block the others.
        if server.os.known().is_some() {
            online.insert(&node.name, step.clone());
            before = step;
        }
    }
}

/// Lost bricks on the nodes that answered.
fn find_lost<'a>(layout: &'a Layout, servers: &[Server<'a>]) -> Vec<LostBrick<'a>> {
    let mut lost = Vec::new();
    for server in servers.iter().filter(|server| server.os.known().is_some()) {
        for (brick, directory) in layout.on(server.node).zip(&server.bricks) {
            if !server.marks.iter().any(|mark| mark.path == brick.path) {
                lost.push(LostBrick {
                    node: server.node,
                    brick,
                    has_directory: !matches!(directory, Known(None)),
                });
            }
        }
    }
    lost
}

impl LostBrick<'_> {
    fn warning(&self, volume: &str) -> Problem {
        let (name, path, brick) = (&self.node.name, &self.brick.path, self.brick.word());
        let message = format!(
            "{path} on {name} is not a brick of the volume {volume}; its disk may be unmounted, broken or new"
        );
        problem("gluster.brick-lost", message).on(self.node).help(format!(
            "mount the disk, then run `arcus apply`; for a reinstalled node, run `arcus repair`; only if the disk is new, run on another storage node: `gluster volume reset-brick {volume} {brick} {brick} commit force`"
        ))
    }
}

/// The node's bricks, with their names in the id of a step. An arbiter can have several.
fn with_subjects<'a>(
    layout: &'a Layout,
    node: &'a Node,
) -> impl Iterator<Item = (String, &'a Brick)> {
    let subjects = (1..).map(|number| format!("{}-{number}", node.name));
    subjects.zip(layout.on(node))
}

/// Evaluates `stop-brick`.
pub fn has_port_or_is_stopped(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of(cluster)?;
    let name = case.subject().rsplit_once('-');
    let node = name.and_then(|(name, _)| cluster.node(name)).into_iter();
    let bricks = node.flat_map(|node| with_subjects(&layout, node));
    for (_, brick) in bricks.filter(|(subject, _)| subject == case.subject()) {
        if to_start(cluster, case, &brick.node, volume::without_port)?.contains(&brick.path) {
            return unmet("it runs without a port, so no client finds it");
        }
    }
    met()
}

/// Evaluates `brick`: gluster reports no brick on the node that is stopped or has no port.
pub fn are_online(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let paths = to_start(cluster, case, &case.node()?.name, |status| {
        let mut bricks = volume::stopped(status).unwrap_or_default();
        bricks.extend(volume::without_port(status));
        bricks
    })?;
    if paths.is_empty() {
        met()
    } else {
        unmet(format!("not online: {}", paths.join(", ")))
    }
}

/// The paths of the node's bricks that `select` finds in the status, if gluster can start bricks now.
fn to_start(
    cluster: &Cluster<Config>,
    case: &Case<'_>,
    node: &str,
    select: fn(&Output) -> Vec<volume::Brick>,
) -> GoalResult<Vec<String>> {
    // Without a status, the volume is not started, or another command holds the pool's lock for a moment.
    let mut bricks = case.get::<Output>(0).map(select).unwrap_or_default();
    if bricks.is_empty() {
        return Ok(Vec::new());
    }
    // gluster stops the bricks of a node that loses the majority, and starts them when the other nodes are back.
    let peers = pool::peers(case.get::<Output>(1)?).unwrap_or_default();
    let (seen, all) = pool::connected(&peers);
    if Layout::of(cluster)?.has_majority() && seen * 2 <= all {
        return Ok(Vec::new());
    }
    let identity = Identity::of_case(cluster, case);
    bricks.retain(|brick| identity.keeper(brick) == Some(node));
    Ok(bricks.into_iter().map(|brick| brick.path).collect())
}
