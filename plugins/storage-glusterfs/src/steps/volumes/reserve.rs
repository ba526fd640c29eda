//! Keeps a part of each disk from clients, and releases it when the storage is full. Even deleting a file in a disk, or a
//! claim, needs some space.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::mounts::ALMOST_FULL;
use crate::facts::room::{self, RELEASED, RESERVE, Room};
use crate::facts::state::State;
use crate::facts::volume;
use crate::steps::volumes;
use arcus_sdk::prelude::*;

/// Percent of each disk.
const KEPT: &str = "4";

fn full<'a>(cluster: &Cluster<Config>, layouts: &'a [Layout], first: &State) -> Vec<Room<'a>> {
    room::full(cluster, layouts, |node| &first.server(node).mounts)
}

fn describe(Room { brick, .. }: &Room) -> Problem {
    let message = format!(
        "the storage is full: the brick {} on {} refuses writes",
        brick.path, brick.node
    );
    problem("gluster.full", message)
}

/// Sets the reserve, but only while all disks have much more room: it must never stop an application.
pub fn keep(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    states: &[State],
    before: &[Planned],
    plan: &mut Plan,
) {
    let first = &states[0];
    if let Some(room) = full(cluster, layouts, first).first() {
        plan.warn(describe(room).help("run `arcus repair` first, which releases a reserve"));
    }
    let is_tight = |it| room::is_almost_full(it, &first.place(it).0.mounts);
    let is_too_old = first.servers.iter().any(|it| it.is_too_old_for_reserve);
    if is_too_old || room::is_chosen(&cluster.config) || first.layout.bricks.iter().any(is_tight) {
        return;
    }
    let (all_answer, mut last) = (
        first.servers.iter().all(|it| it.mounts.known().is_some()),
        None,
    );
    for state in states {
        // The disk of a node that is away can be the fullest.
        if all_answer || state.driver().volume().is_none() {
            let name = &state.layout.volume;
            let words = ["set", name, RESERVE, KEPT];
            let step = volumes::change(state, "reserve", &words, "the volume has a reserve", plan)
                .title(format!("keep {KEPT} % of the storage as a reserve"));
            last = Some(step.after(before).after(&last));
        }
    }
}

/// Releases half of what is left, so that a writer which nobody has stopped leaves a next try. Returns the last step.
pub fn release(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    states: &[State],
    before: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let full = full(cluster, layouts, &states[0]);
    let (fullest, mut last) = (full.first()?, None);
    let half = fullest.free / 2;
    if room::is_chosen(&cluster.config) {
        let help =
            format!("stop the writers, lower `{RESERVE}` in `options`, and run `arcus apply`");
        plan.warn(describe(fullest).help(help));
        return None;
    }
    if half < 2 * fullest.least() {
        plan.warn(describe(fullest).help(
            "its reserve is used up: stop the writers, and enlarge the disks, or remove whole files through the mount, first in `deleted-claims`",
        ));
        return None;
    }
    plan.warn(describe(fullest).help(format!(
        "stop the writers of the largest volumes first, or they use up the reserve. Then delete files or add space; `arcus apply` restores the reserve below {ALMOST_FULL} %"
    )));
    let (bytes, mib) = (half.to_string(), half >> 20);
    for state in states {
        if full.iter().any(|it| it.layout == state.layout) {
            let name = &state.layout.volume;
            let words = ["set", name, RESERVE, &bytes, RELEASED, &bytes];
            let step = volumes::change(state, "release", &words, &released(&bytes), plan)
                .title(format!("release {mib} MiB of the reserve of {name}"));
            last = Some(step.after(before).after(&last));
        }
    }
    last
}

fn released(bytes: &str) -> String {
    format!("{RESERVE} is {bytes}")
}

/// Evaluates `reserve`.
pub fn is_kept(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match room::lacks_reserve(&cluster.config, &volume::existing(cluster, case)?) {
        true => unmet("it has none, or has released it"),
        false => met(),
    }
}

/// Evaluates `release`.
pub fn is_released(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match volume::existing(cluster, case)?.option(RESERVE) {
        Some(value) if released(value) == case.expect => met(),
        _ => unmet("the reserve is not released"),
    }
}
