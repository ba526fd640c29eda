//! Gives the fields that people have changed the values of the release again. Helm does not run, so no hook does.

use super::install::entry;
use crate::config::{Config, Entry, PROGRAM};
use crate::facts::{self, state::State};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::prelude::*;

/// `state`: that of a release that is current in this revision.
pub fn plan(
    addon: Addon<'_>,
    entry: &Entry,
    (revision, state): (u32, &State),
    plan: &mut Plan,
) -> Option<Planned> {
    state.edited.first()?;
    let edits = state.edited.iter().map(ToString::to_string);
    for line in edits.chain([KEEP.into()]) {
        plan.warn(problem("addons.changes", format!("{}: {line}", entry.name)));
    }
    let mut argv = vec![PROGRAM.to_owned(), "undo".into()];
    argv.extend(facts::arguments(addon, entry));
    argv.push(revision.to_string());
    let seen = [facts::ask_state(addon, entry).on(addon.leader)];
    let step = plan.job("undo", addon.leader, argv);
    let step = step.until(seen, "its objects have the fields of the release", 30);
    Some(
        step.of(&entry.name)
            .title(format!("undo the edits of the add-on {}", entry.name)),
    )
}

const KEEP: &str = "to keep an edit, first write it into the add-on's values or manifest";

/// Evaluates `undo`.
pub fn are_undone(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let state = State::read(entry(cluster, case)?, case.query("state")?)?;
    let edit = state.edited.first().map(ToString::to_string);
    edit.or(state.error).map_or(met(), unmet)
}
