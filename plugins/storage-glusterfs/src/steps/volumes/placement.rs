//! Chooses the replica sets that get new shards. By itself, GlusterFS would never use a set that is added later.

use crate::config::Config;
use crate::config::layout::Brick;
use crate::facts::mounts::{self, covering};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/usr/local/sbin/arcus-place-shards";
/// The program records its result in this volume option: for each set, 1 if it gets new shards, or else 0.
const OPTION: &str = "user.arcus.shard-sets";
/// A set gets new shards unless it is so many percent fuller than the emptiest one.
const MARGIN: u128 = 20;
/// The program looks up each shard twice.
const PLACE_S: u32 = 6 * 3600;

/// The last complete choice, if it was for this number of sets.
pub fn recorded(volume: &Volume, sets: usize) -> Option<&str> {
    let digits = volume.option(OPTION).unwrap_or("1");
    (digits.len() == sets && digits.bytes().all(|it| it.is_ascii_digit())).then_some(digits)
}

/// Chooses again if the volume has grown, or if a chosen set is almost full. `first` has the mounts of new disks.
pub fn plan(first: &State, state: &State, plan: &mut Plan) -> Option<Planned> {
    let (layout, driver) = (state.layout, state.driver());
    let sets = match (&state.change, driver.volume()) {
        (Some(change), _) => change.sets.clone(),
        (None, None) if layout.sets().count() > 1 => layout.sets().collect(),
        (None, _) => return None,
    };
    let percent = |brick: &Brick| {
        let server = first.server(state.place(brick).0.node);
        mounts::percent_used(covering(&brick.path, server.mounts.known()?)?)
    };
    let used = |set: &[Brick]| {
        set.iter()
            .filter(|it| !it.arbiter)
            .filter_map(percent)
            .max()
            .unwrap_or(0)
    };
    let used = Vec::from_iter(sets.into_iter().map(used));
    let least = *used.iter().min()?;
    let limit = (least + MARGIN).min(mounts::ALMOST_FULL - 1);
    // If all are almost full, all share the rest.
    let is_open = |used: &u128| *used <= limit || least > limit;
    let digits = String::from_iter(used.iter().map(|it| if is_open(it) { '1' } else { '0' }));
    if let Some(old) = driver.volume().and_then(|it| recorded(it, used.len())) {
        let mut chosen = used.iter().zip(old.chars()).filter(|(_, it)| *it == '1');
        if old == digits || chosen.all(|(used, _)| *used < mounts::ALMOST_FULL) {
            return None;
        }
    }
    let program = file(PROGRAM).content(include_str!("place-shards.sh"));
    let program = plan.file("place-program", driver.node, program.mode(0o700));
    let step = plan
        .job(
            "disks-place",
            driver.node,
            [PROGRAM, &layout.volume, &digits],
        )
        .until([volume::ask(layout).on(driver.node)], placed(&digits), 30)
        .of(&layout.volume)
        .title("send new shards to the replica sets with free space")
        .known(&state.existence.known())
        .timeout_s(PLACE_S);
    Some(step.after([&program]))
}

fn placed(digits: &str) -> String {
    format!("{OPTION} is {digits}")
}

/// Evaluates `disks-place`.
pub fn is_placed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match volume::existing(cluster, case)?.option(OPTION) {
        Some(digits) if placed(digits) == case.expect => met(),
        _ => unmet("new shards go to other sets"),
    }
}
