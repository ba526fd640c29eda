//! Fills the bricks on an empty disk that has replaced a broken one.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, gluster, storage};
use crate::facts::mounts::covering;
use crate::facts::state::State;
use crate::facts::volume::Listed;
use crate::facts::{identity, marks};
use crate::steps::operations::repair;
use crate::steps::refusals::places;
use crate::steps::servers::{daemon, disk};
use arcus_sdk::prelude::*;

/// `is_member`: the node has kept its place in the pool. Returns the last step.
pub fn plan(
    cluster: &Cluster<Config>,
    states: &mut [State],
    is_member: impl Fn(&Node) -> bool,
    plan: &mut Plan,
) -> Option<Planned> {
    let mut nodes = storage(cluster);
    nodes.retain(|node| is_member(node) && states.iter().any(|it| !lost_on(it, node).is_empty()));
    let mut mounted = disk::plan(cluster, &mut states[0], |it| nodes.contains(&it), plan);
    let mut last = None;
    for node in nodes {
        let first = states[0].server(node);
        let mut before = daemon::directories(&cluster.config, states[0].layout, first, plan);
        before.extend(mounted.remove(&node.name));
        if first.peers == Known(None) {
            before.push(daemon::run(first, plan).after(&before));
        }
        for state in &*states {
            for (subject, brick, word) in lost_on(state, node) {
                // A mount that is only planned has no source. Only the next plan sees what is on its disk.
                let disk = first
                    .mounts
                    .known()
                    .and_then(|it| covering(&brick.path, it));
                let seen = if disk.is_some_and(|it| it.source.is_empty()) {
                    Unknown(problem("gluster.disk", "the disk is mounted"))
                } else {
                    places::report_lost(&cluster.config, state, brick, plan);
                    state.place(brick).1.directory.clone()
                };
                for step in refill(state.layout, node, &brick.path, &word, plan) {
                    last = Some(
                        step.of(&subject)
                            .known(&seen)
                            .known(&first.mounts)
                            .after(&before)
                            .after(&last)
                            .timeout_s(180),
                    );
                }
            }
        }
    }
    if last.is_some() {
        let message = "healing continues after the repair; stop no other storage node until `arcus verify` passes";
        plan.warn(problem("gluster.heals-later", message));
    }
    last
}

/// The lost bricks of a started volume on a node, each with its name for the consent and its name in gluster.
fn lost_on<'a>(state: &State<'a>, node: &Node) -> Vec<(String, &'a Brick, String)> {
    let volume = state.driver().volume().filter(|it| it.is_started());
    Vec::from_iter(state.lost().into_iter().filter_map(|brick| {
        let subject = match state.layout.on(node).position(|it| it == brick)? {
            0 => node.name.clone(),
            place => format!("{}:brick-{}", node.name, place + 1),
        };
        let is_it =
            |it: &&Listed| it.path == brick.path && state.identity.keeper(it) == Some(&node.name);
        Some((subject, brick, volume?.bricks.iter().find(is_it)?.word()))
    }))
}

/// After the reset, the other bricks count this one as out of date. So no client reads from it until it is healed.
fn refill(layout: &Layout, node: &Node, path: &str, word: &str, plan: &mut Plan) -> [Planned; 2] {
    let reset = gluster(&["volume", "reset-brick", &layout.volume, word]);
    let argv = |end: &[&str]| {
        Vec::from_iter(
            reset
                .iter()
                .cloned()
                .chain(end.iter().map(ToString::to_string)),
        )
    };
    let filled = marks::ask_folder(path).on(node);
    let status = probe::query("bricks", [layout.volume.as_str()]).on(node);
    let requests = [status, identity::ask().on(node), filled];
    [
        plan.command(&layout.id("vacate"), node, argv(&["start"]))
            .until(requests.clone(), stopped(path), 30)
            .title(format!("stop the old process of the brick {path}")),
        plan.job(&layout.id("refill"), node, argv(&[word, "commit", "force"]))
            .until(requests, repair::online(path), 60)
            .title(format!(
                "reset the brick {path}, and heal it from the other copies"
            ))
            .disrupts(Disruption::Data),
    ]
}

fn stopped(path: &str) -> String {
    format!("the brick {path} is stopped")
}

fn is_brick(case: &Case<'_>) -> GoalResult<bool> {
    let folder = case
        .answers::<Option<DirectoryFact>>(|it| matches!(it.probe, Probe::Directory(_)))
        .pop();
    Ok(matches!(
        folder.map(|(_, answer)| answer).transpose()?,
        Some(Some(DirectoryFact { entries: 1.., .. }))
    ))
}

/// Evaluates `vacate`.
pub fn is_vacant(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match repair::runs(cluster, case, stopped)? && !is_brick(case)? {
        true => unmet("it runs without its files"),
        false => met(),
    }
}

/// Evaluates `refill`.
pub fn is_refilled(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_brick(case)? {
        true => repair::is_online(cluster, case),
        false => unmet("the directory is not a brick"),
    }
}
