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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(plan: &Value) -> Value {
        serde_json::from_slice(&saved_plan(plan.to_string().into_bytes())).unwrap()
    }

    #[test]
    fn only_plans_of_release_1_are_renamed() {
        let plan = |plugin: &str, id: &str, risk: &str| {
            let steps = json!([{ "plugin": plugin, "id": id, "disrupts": [risk] }]);
            let plugins = json!({ plugin: "ff" });
            json!({ "format": 1, "plugins": plugins, "steps": steps, "later": steps, "risks": [risk] })
        };
        let mut former = plan("platform-rainbond", "trial:one", "blackout");
        let today = plan("platform-rainbond-5", "disk-test:one", "outage");
        assert_eq!(read(&former), today);
        former["leaving"] = json!([]);
        assert_eq!(read(&former), former);
    }
}
