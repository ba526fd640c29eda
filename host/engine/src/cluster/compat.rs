//! Keeps clusters and plugins of earlier releases usable.

use cap_std::fs::Dir;

use crate::local::compat::{RAINBOND_5, is_of_release_1};
use crate::local::folder::existing_state_folder;
use crate::local::journal::{Entry, Journal};
use crate::local::stored;

/// Whether release 1 has started this plugin's installer from this folder. It accepted every password for the
/// database. Today's rules for it only protect a new installation.
pub(crate) fn accepts_any_secret(folder: &Dir, plugin: &str) -> bool {
    let Some(state) = existing_state_folder(folder).filter(|_| plugin == RAINBOND_5) else {
        return false;
    };
    let is_init = |entry: &Entry| {
        matches!(entry, Entry::Intent { plugin, step, .. }
            if plugin == RAINBOND_5 && step.starts_with("init:"))
    };
    let runs = Journal::runs(&state).unwrap_or_default();
    runs.iter().any(|run| {
        let text = stored::content(&state, &format!("runs/{run}.jsonl"));
        text.is_ok_and(|text| is_of_release_1(&text.unwrap_or_default()))
            && Journal::read(&state, run).is_ok_and(|entries| entries.iter().any(is_init))
    })
}
