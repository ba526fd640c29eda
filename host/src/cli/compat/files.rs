//! Accepted host keys and saved plans of release 1.

use std::path::{Path, PathBuf};

use arcus_engine::compat::rename;
use serde_json::Value;

/// The folder in which release 1 stored accepted host keys, next to today's. Its files have the same format.
pub fn former_accepted_keys(store: &Path) -> PathBuf {
    store.with_file_name("met")
}

/// A saved plan with today's names, so that a comparison shows only real differences.
pub fn saved_plan(bytes: Vec<u8>) -> Vec<u8> {
    // All later releases write `leaving`.
    let is_of_release_1 = |plan: &Value| plan["format"] == 1 && plan.get("leaving").is_none();
    let Some(mut plan) = serde_json::from_slice(&bytes).ok().filter(is_of_release_1) else {
        return bytes;
    };
    rename(&mut plan, "id");
    rename_risks(&mut plan, "risks");
    for key in ["steps", "later"] {
        for step in items(&mut plan, key) {
            rename(step, "id");
            rename_risks(step, "disrupts");
        }
    }
    plan.to_string().into_bytes()
}

fn rename_risks(object: &mut Value, key: &str) {
    for risk in items(object, key).filter(|risk| **risk == "blackout") {
        *risk = "outage".into();
    }
}

fn items<'a>(object: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    let list = object.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten()
}
