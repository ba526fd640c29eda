//! What Helm and Kubernetes have of an add-on.

pub mod history;
pub mod objects;
pub mod state;

use crate::config::Entry;
use arcus_kubernetes::addon::Addon;
use arcus_sdk::prelude::*;
use history::History;

/// The arguments that name an add-on to `addon.sh`.
pub fn arguments(addon: Addon<'_>, entry: &Entry) -> Vec<String> {
    vec![
        entry.name.clone(),
        entry.namespace.clone(),
        entry.file(),
        addon.offer.kubeconfig.clone(),
        entry.values_files.len().to_string(),
    ]
}

/// Asks for the [`state::State`] of the last revision.
pub fn ask_state(addon: Addon<'_>, entry: &Entry) -> Ask<Output> {
    probe::query("state", arguments(addon, entry).iter().map(String::as_str))
}

/// Asks for a state that also has the result of a dry run.
pub fn ask_preview(addon: Addon<'_>, entry: &Entry, history: &History<'_>) -> Ask<Output> {
    let mut words = arguments(addon, entry);
    words.extend([history.mode().as_str().into(), history.base().to_string()]);
    probe::query("preview", words.iter().map(String::as_str))
}

/// Asks for the objects of a first installation.
pub fn ask_first(addon: Addon<'_>, entry: &Entry) -> Ask<Output> {
    let words = arguments(addon, entry);
    probe::query(
        "preview",
        words.iter().map(String::as_str).chain(["first", "0"]),
    )
}
