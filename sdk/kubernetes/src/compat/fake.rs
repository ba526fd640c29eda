//! Simulates the queries of old manifests.

use crate::fake::{names, nodes};
use arcus_sdk::fake::World;
use serde_json::json;

/// What `kubectl` prints with these arguments.
pub fn get(world: &World, words: &[&str]) -> Option<String> {
    let stored = |key: &str| world.memory.get(key).cloned().unwrap_or_default();
    Some(match words {
        ["get", "nodes", ..] => json!({ "items": nodes(world) }).to_string(),
        ["get", "poddisruptionbudgets", ..] => stored("budgets"),
        ["get", "persistentvolumes", ..] => {
            let line = |name| format!("{name} {}\n", stored(&format!("volume {name}")));
            names(world, "volume").iter().map(line).collect()
        }
        [_, "kube-system", "get", "configmap", "arcus", ..] => stored("record"),
        ["get", "pods", .., format] if format.contains("tolerations") => stored("tolerant pods"),
        ["get", "pods", "--all-namespaces", "--output", format] if format.contains("Ready") => {
            stored("all pods")
        }
        _ => return None,
    })
}
