//! Protects the only copy while two bricks of a set are filled. These two would have the quorum without it, and show
//! files as missing. So until they are healed, clients need all three.

use crate::config::Config;
use crate::config::layout::{Brick, gluster};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes::healing;
use arcus_sdk::prelude::*;

const TYPE: &str = "cluster.quorum-type";
const COUNT: &str = "cluster.quorum-count";

fn is_guarded(volume: &Volume) -> bool {
    volume.option(TYPE) == Some("fixed") && volume.option(COUNT) == Some("3")
}

fn has_guard(state: &State) -> bool {
    state.driver().volume().is_some_and(is_guarded)
}

pub fn is_needed(state: &State) -> bool {
    let lost = state.lost();
    let has_one_copy = |set: &[Brick]| set.iter().filter(|it| lost.contains(it)).count() == 2;
    let is_started = state.driver().volume().is_some_and(Volume::is_started);
    has_guard(state)
        || is_started && state.layout.has_majority() && state.layout.sets().any(has_one_copy)
}

/// An apply would end the protection too early.
pub fn refusal(states: &[State]) -> Result<(), Problem> {
    match states.iter().find(|it| has_guard(it)) {
        None => Ok(()),
        Some(state) => Err(problem(
            "gluster.one-copy",
            format!(
                "the repair of the volume {} is not finished",
                state.layout.volume
            ),
        )
        .help("run `arcus repair`, which waits until its bricks are healed")),
    }
}

pub fn guard(state: &State, driver: &Node, plan: &mut Plan) -> Planned {
    let name = &state.layout.volume;
    set(state, driver, "guard", &[TYPE, "fixed", COUNT, "3"], plan).title(format!(
        "let no client use {name} without its only full copy"
    ))
}

pub fn release(
    cluster: &Cluster<Config>,
    state: &State,
    driver: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let healed = healing::wait(cluster, state.layout, driver, plan).after(before);
    set(state, driver, "unguard", &[TYPE, "auto"], plan)
        .title(format!(
            "let clients use {} with any two bricks again",
            state.layout.volume
        ))
        .later_unless(has_guard(state), "the bricks are healed")
        .after(before)
        .after([&healed])
}

fn set(state: &State, driver: &Node, verb: &str, options: &[&str], plan: &mut Plan) -> Planned {
    let layout = state.layout;
    plan.command(
        &layout.id(verb),
        driver,
        gluster(&[&["volume", "set", &layout.volume], options].concat()),
    )
    .until(
        [volume::ask(layout).on(driver)],
        "the volume has this quorum",
        30,
    )
    .timeout_s(120)
}

/// Evaluates `guard` and `unguard`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_guarded(&volume::existing(cluster, case)?) == case.verb().ends_with("unguard") {
        true => unmet("it has another one"),
        false => met(),
    }
}
