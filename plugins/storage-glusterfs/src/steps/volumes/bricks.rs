//! Starts bricks that do not serve although their node runs, and reports those whose disk is missing.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, gluster};
use crate::facts::identity::{self, Identity};
use crate::facts::state::State;
use crate::facts::volume::Listed;
use crate::facts::{pool, status};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Seconds in which a new process of a brick tells glusterd its port.
const START_S: u32 = 10;

/// Adds steps for each storage node. They are in sync unless a brick there is stopped or has no port. On a busy machine,
/// glusterd does not always start its bricks again after the network was down, or starts one twice and loses its port.
/// `driver` is asked for the status. Returns the last step.
pub fn plan(state: &State, driver: &Node, started: &Planned, plan: &mut Plan) -> Planned {
    let (layout, volume) = (state.layout, state.layout.volume.as_str());
    let lost = state.lost();
    for brick in &lost {
        plan.warn(warning(volume, brick));
    }
    // `force` makes such a directory a brick, even on the system disk, and gluster copies all files to it.
    let is_unsafe = lost
        .iter()
        .any(|brick| !matches!(state.place(brick).1.directory, Known(None)));
    let status = |node: &Node| {
        // Without a status, the steps are in sync. They stay in the plan, because a new brick looks lost until it has
        // started, and the next round may have no other steps than the approved plan.
        if is_unsafe || lost.iter().any(|brick| brick.node == node.name) {
            return vec![identity::ask().on(node)];
        }
        vec![
            probe::query("bricks", [volume]).on(driver),
            pool::ask().on(driver),
            identity::ask().on(node),
            probe::query("processes", []).on(node),
        ]
    };
    // One after another, because each command locks the volume. The waits follow no change, or they would always run.
    let mut settled = None;
    for server in state.servers.iter().filter(|it| it.os.known().is_some()) {
        let (node, expect) = (server.node, "no brick is starting");
        let wait = plan.wait(&layout.id("brick-start"), node, status(node), expect, 60);
        settled = Some(wait.after(&settled));
    }
    let mut before = started.clone();
    let mut online: BTreeMap<&str, Planned> = BTreeMap::new();
    for server in &state.servers {
        let node = server.node;
        // On the node itself: the driver can change during an apply, but a step must keep its node.
        let mut last = before.clone();
        for (subject, brick) in with_subjects(layout, node) {
            // `start` only ends the process. The brick keeps its files.
            let word = brick.word();
            let argv = gluster(&["volume", "reset-brick", volume, &word, "start"]);
            // It is not stopped after another copy of its files has failed to start.
            let copies = layout.set_of(brick).iter();
            last = plan
                .command(&layout.id("stop-brick"), node, argv)
                .until(status(node), "the brick has a port, or is stopped", 30)
                .of(&subject)
                // With a group, it is probed again after the wait.
                .group(layout.id(&subject))
                .title(format!("stop the brick {}, which has no port", brick.path))
                .after([&last])
                .after(&settled)
                .after(copies.filter_map(|copy| online.get(copy.node.as_str())))
                .timeout_s(120);
        }
        let step = plan
            .command(
                &layout.id("brick"),
                node,
                gluster(&["volume", "start", volume, "force"]),
            )
            .until(
                status(node),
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
    before
}

fn warning(volume: &str, Brick { node, path, .. }: &Brick) -> Problem {
    let message = format!(
        "{path} on {node} is not a brick of the volume {volume}; its disk may be unmounted, broken or new"
    );
    let help = "mount the disk, then run `arcus apply`; for a new disk or a reinstalled node, run `arcus repair`";
    problem("gluster.brick-lost", message)
        .on(node.as_str())
        .help(help)
}

/// The node's bricks, with their names in the id of a step. An arbiter can have several.
fn with_subjects<'a>(
    layout: &'a Layout,
    node: &'a Node,
) -> impl Iterator<Item = (String, &'a Brick)> {
    let subjects = (1..).map(|number| format!("{}-{number}", node.name));
    subjects.zip(layout.on(node))
}

/// The bricks that run on the node, each with its age in seconds. A process with several bricks names only its first.
fn running(case: &Case<'_>) -> Vec<(String, u32)> {
    let text = case.query("processes").map(OutputText::text);
    let brick = |line: &str| {
        let mut words = line.split_whitespace();
        let age = words.next()?.parse().ok()?;
        let path = words.skip_while(|word| *word != "--brick-name").nth(1)?;
        (!line.contains(" --brick-mux")).then(|| (path.to_owned(), age))
    };
    text.unwrap_or_default().lines().filter_map(brick).collect()
}

/// The bricks that glusterd lists as stopped, or without a port.
fn unserved(status: &Output) -> Vec<Listed> {
    let stopped = status::stopped(status).unwrap_or_default();
    [stopped, status::without_port(status)].concat()
}

/// Evaluates `brick-start`.
pub fn none_is_starting(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let paths = to_start(cluster, case, &case.node()?.name, unserved)?;
    let mut running = running(case).into_iter();
    match running.find(|(path, age)| *age < START_S && paths.contains(path)) {
        Some((path, _)) => unmet(format!("{path} is starting")),
        None => met(),
    }
}

/// Evaluates `stop-brick`.
pub fn has_port_or_is_stopped(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let name = case.subject().rsplit_once('-');
    let node = name.and_then(|(name, _)| cluster.node(name)).into_iter();
    let bricks = node.flat_map(|node| with_subjects(&layout, node));
    for (_, brick) in bricks.filter(|(subject, _)| subject == case.subject()) {
        let runs = running(case).iter().any(|(path, _)| *path == brick.path);
        let select = if runs { unserved } else { status::without_port };
        if to_start(cluster, case, &brick.node, select)?.contains(&brick.path) {
            return unmet("it runs without a port, so no client finds it");
        }
    }
    met()
}

/// Evaluates `brick`: gluster reports no brick on the node that is stopped or has no port.
pub fn are_online(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let paths = to_start(cluster, case, &case.node()?.name, unserved)?;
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
    select: fn(&Output) -> Vec<Listed>,
) -> GoalResult<Vec<String>> {
    // Without a status, the volume is not started, or another command holds the pool's lock for a moment.
    let mut bricks = case.query("bricks").map(select).unwrap_or_default();
    if bricks.is_empty() {
        return Ok(Vec::new());
    }
    // A command in a minority of the pool could contradict one in the majority.
    let peers = pool::peers(case.query("peers")?).unwrap_or_default();
    if Layout::of(cluster)?.has_majority() && !pool::has_majority(&peers) {
        return Ok(Vec::new());
    }
    let identity = Identity::of_case(cluster, case);
    bricks.retain(|brick| identity.keeper(brick) == Some(node));
    Ok(bricks.into_iter().map(|brick| brick.path).collect())
}
