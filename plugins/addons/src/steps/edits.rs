//! Gives the fields that people have changed the values of the release again. Helm does not run, so no hook does.

use super::install::entry;
use crate::config::{Config, Entry, PROGRAM};
use crate::facts::{self, state::State};
use arcus_kubernetes::addon::Addon;
use arcus_sdk::prelude::*;

/// `current`: the revision and the state, unless Helm must run first. Every plan has the step, because a later round
/// can be the first to see an edit.
pub fn plan(
    addon: Addon<'_>,
    entry: &Entry,
    current: Option<&(u32, State)>,
    plan: &mut Plan,
) -> Planned {
    let step = match current {
        None => plan.deferred("undo", addon.leader, "the release is current", &["job"]),
        Some((revision, state)) => {
            let edits = state.edited.iter().map(ToString::to_string);
            for line in edits.chain(state.edited.first().map(|_| KEEP.into())) {
                plan.warn(problem("addons.changes", format!("{}: {line}", entry.name)));
            }
            let mut argv = vec![PROGRAM.to_owned(), "undo".into()];
            argv.extend(facts::arguments(addon, entry));
            argv.push(revision.to_string());
            let seen = [facts::ask_state(addon, entry).on(addon.leader)];
            (plan.job("undo", addon.leader, argv)).until(
                seen,
                "its objects have the fields of the release",
                30,
            )
        }
    };
    step.of(&entry.name)
        .title(format!("undo edits of the add-on {}", entry.name))
}

const KEEP: &str = "to keep an edit, first write it into the add-on's values or manifest";

/// Evaluates `undo`.
pub fn are_undone(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let state = State::read(entry(cluster, case)?, case.query("state")?)?;
    let edit = state.edited.first().map(ToString::to_string);
    edit.or(state.error).map_or(met(), unmet)
}
