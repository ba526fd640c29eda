//! The note on each node with the settings that it has. So Arcus can remove its own settings, and keeps those of others.

use crate::config::{Config, layout};
use crate::facts::state::State;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// The note that this node should have.
pub fn wanted(config: &Config, node: &Node) -> Value {
    let mut all = json!({ "kubelet": config.kubelet_fields() });
    if layout::is_control_plane(node) {
        all["names"] = json!(config.names);
        all["api-server"] = json!(config.api_arguments());
        if config.is_hardened() {
            all["hardening"] = json!("cis");
        }
        for (program, arguments) in config.programs() {
            all[program.key] = json!(arguments);
        }
        all["kube-proxy"] = json!(config.kube_proxy);
        all["skip-phases"] = json!(config.skip_phases);
    }
    let set = all
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| **value != json!({}) && **value != json!([]));
    set.map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

pub fn note(file: Option<&FileFact>) -> Value {
    let note = file.and_then(|file| serde_json::from_slice(&file.content).ok());
    note.filter(Value::is_object).unwrap_or_else(|| json!({}))
}

/// The note that a node has.
pub fn had(state: &State<'_>, node: &Node) -> Observed<Value> {
    state
        .machine(node)
        .settings
        .as_ref()
        .map(|file| note(file.as_ref()))
}

/// Whether the node has joined with other settings than those of the cluster file.
pub fn differ(config: &Config, state: &State<'_>, node: &Node) -> bool {
    state.has_joined(node) && had(state, node).is_known_and(|had| *had != wanted(config, node))
}

/// Whether an apply restarts the kubelet of this node with other fields.
pub fn changes_kubelet(config: &Config, state: &State<'_>, node: &Node) -> bool {
    had(state, node).is_known_and(|had| had["kubelet"] != wanted(config, node)["kubelet"])
}
