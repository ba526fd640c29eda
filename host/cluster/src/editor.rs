//! The schema of the whole cluster file, for editors: its own keys, and the settings of plugins.

use arcus_plan::manifest::{Concern, Manifest};
use serde_json::{Value, json};

use crate::document::MIGRATION;

/// Where the cluster file has the settings of a plugin: the section, and the key in it if there is one.
pub fn settings_place(manifest: &Manifest) -> (&'static str, Option<&str>) {
    let section = manifest.concern.as_str();
    match manifest.concern {
        Concern::Migration => (Concern::Storage.as_str(), Some(MIGRATION)),
        _ => (section, manifest.name.split_once('-').map(|(_, key)| key)),
    }
}

/// What `arcus schema` prints. A later plugin replaces an earlier one with the same name.
pub fn editor_schema(plugins: &[Manifest]) -> Value {
    let mut whole = crate::schema();
    // The section `preflight` belongs to Arcus itself.
    for plugin in plugins.iter().filter(|it| it.concern != Concern::Preflight) {
        let target = format!("#/$defs/{}", plugin.name);
        let mut schema = plugin.schema.clone();
        move_references(&mut schema, &target);
        whole["$defs"][&plugin.name] = schema;
        // A key with only comments below it is null.
        let settings = json!([{ "$ref": target }, { "type": "null" }]);
        let (section, key) = settings_place(plugin);
        let section = &mut whole["properties"][section];
        let Some(key) = key else {
            section["anyOf"] = settings;
            continue;
        };
        let keys = &mut section["properties"];
        keys[key] = json!({ "description": plugin.summary, "anyOf": settings });
        let names = keys.as_object().into_iter().flat_map(|it| it.keys());
        let names = Vec::from_iter(names.filter(|it| *it != "use" && *it != MIGRATION));
        // No `enum`, because the operator can add other plugins.
        keys["use"] = json!({ "examples": names });
    }
    whole
}

/// A `$ref` of a plugin begins at the root of its own schema, which is now at `root`.
fn move_references(schema: &mut Value, root: &str) {
    match schema {
        Value::Object(fields) => {
            if let Some(Value::String(target)) = fields.get_mut("$ref") {
                *target = target.replacen('#', root, 1);
            }
            fields.values_mut().for_each(|it| move_references(it, root));
        }
        Value::Array(items) => items.iter_mut().for_each(|it| move_references(it, root)),
        _ => {}
    }
}
