//! Gives the stored copy of a cluster file today's names instead of those of release 1.

use serde_json::Value;

use crate::{File, pointer, tidy};

impl File {
    /// The same cluster with today's names, as JSON. `None`: the file has no old name.
    pub fn migrated(&self) -> Option<String> {
        let mut document = self.clean.clone();
        for change in [managers, rainbond_5, counts, gateways] {
            change(&mut document);
        }
        (document != self.clean).then(|| {
            self.keep_spellings(&mut document, "");
            format!("{document:#}\n")
        })
    }

    /// JSON would turn the version `5.10` into `5.1`.
    fn keep_spellings(&self, value: &mut Value, at: &str) {
        match value {
            Value::Object(keys) => {
                for (key, below) in keys {
                    let typed = key.replace("rainbond-5", "rainbond");
                    self.keep_spellings(below, &pointer::join(at, &typed));
                }
            }
            Value::Number(number) if number.is_f64() => {
                *value = self.text.written(at).map_or(value.clone(), Value::from);
            }
            _ => {}
        }
    }
}

fn is_built_in(document: &Value, plugin: &str) -> bool {
    let (concern, name) = plugin.split_once('-').unwrap_or_default();
    document[concern]["use"] == name && document["plugins"].get(plugin).is_none()
}

fn rename(mapping: &mut Value, from: &str, to: &str) {
    if let Some(keys) = mapping.as_object_mut()
        && let Some(value) = keys.remove(from)
    {
        keys.insert(to.into(), value);
    }
}

fn managers(document: &mut Value) {
    if is_built_in(document, "gateway-keepalived")
        && let Some(settings) = document.pointer_mut("/gateway/keepalived")
    {
        rename(settings, "managers", "control-plane");
    }
}

fn rainbond_5(document: &mut Value) {
    let version = tidy::get(&document["platform"]["rainbond"], "version");
    let is_5 = version.is_some_and(|it| it.to_string().trim_matches('"').starts_with("5."));
    if is_5 && is_built_in(document, "platform-rainbond") {
        document["platform"]["use"] = "rainbond-5".into();
        rename(&mut document["platform"], "rainbond", "rainbond-5");
    }
}

/// The other old names in `relax` are of checks, which never run for a copy.
fn counts(document: &mut Value) {
    let names = document.pointer_mut("/preflight/relax");
    for name in names.and_then(Value::as_array_mut).into_iter().flatten() {
        match name.as_str() {
            Some("manager-count") => *name = "manage-count".into(),
            Some("network-nodes") => *name = "network-count".into(),
            _ => {}
        }
    }
}

/// Without gateways, release 1 took the managers. Today only Rainbond 5 does.
fn gateways(document: &mut Value) {
    if !is_built_in(document, "gateway-keepalived") || document.get("platform").is_some() {
        return;
    }
    let nodes = document.get_mut("nodes").and_then(Value::as_array_mut);
    let nodes = nodes.into_iter().flatten();
    let all = Vec::from_iter(nodes.filter_map(|it| it.get_mut("roles")?.as_array_mut()));
    if all.iter().all(|roles| !roles.contains(&"gateway".into())) {
        for roles in all.into_iter().filter(|it| it.contains(&"manage".into())) {
            roles.push("gateway".into());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn migrated(rest: &str) -> Value {
        let text = format!(
            "cluster: {{ name: demo, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }}\n\
             nodes: [{{ name: one, address: 10.0.0.1, roles: [manage] }}]\n\
             gateway: {{ use: keepalived, keepalived: {{ managers: 10.0.0.9/24 }} }}\n{rest}"
        );
        let text = File::parse("old", &text).unwrap().migrated().unwrap();
        let file = File::parse("new", &text).unwrap();
        file.cluster().unwrap();
        assert_eq!(file.migrated(), None);
        file.value().clone()
    }

    #[test]
    fn old_names_are_replaced_once() {
        let file = migrated(
            "platform: { use: rainbond, rainbond: { version: 5.10 } }\npreflight: { relax: [manager-count] }",
        );
        assert_eq!(
            file["platform"],
            json!({ "use": "rainbond-5", "rainbond-5": { "version": "5.10" } })
        );
        assert_eq!(
            file["gateway"]["keepalived"],
            json!({ "control-plane": "10.0.0.9/24" })
        );
        assert_eq!(file["preflight"]["relax"], json!(["manage-count"]));
        assert_eq!(
            migrated("")["nodes"][0]["roles"],
            json!(["manage", "gateway"])
        );
        assert_eq!(
            migrated("platform: rainbond")["platform"]["use"],
            "rainbond"
        );
    }
}
