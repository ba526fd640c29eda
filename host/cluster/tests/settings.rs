//! Writes `docs/reference/settings.md` from the schemas, and tests the schema for editors.

use arcus_cluster::{File, editor_schema, settings_place};
use arcus_plan::manifest::Manifest;
use serde_json::{Value, json};

use crate::documentation::plugins;

const WRITE: &str = "INSTA_UPDATE=always cargo test -p arcus-cluster settings";
const COLUMNS: &str = "| Setting | Values | Default | Meaning |\n|---|---|---|---|\n";

fn manifests() -> Vec<Manifest> {
    let mut all = Vec::from_iter(plugins().into_iter().map(|(_, manifest)| manifest));
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

fn page() -> String {
    let own = arcus_cluster::schema();
    let mut page = format!(
        "# Settings\n\n<!-- Generated from the manifests and host/cluster/src/document.rs: {WRITE} -->\n\n\
         All keys of [the cluster file](cluster-file.md). `a.b` is the key `b` below `a`, and `a[]` is an entry of the list `a`.\n\
         A required key below an optional one is only needed if you write the optional one.\n\
         [Safe defaults](cluster-file.md#safe-defaults) explains the defaults below the tables. In their conditions, a key that is\n\
         `false` counts as missing.\n\n\
         ## General keys\n\n`SECTION` is a key that selects a plugin, such as `storage`.\n\n{COLUMNS}"
    );
    page += &rows(&own, &own, "");
    page += &rows(&own, &own["$defs"]["Section"], "SECTION.");
    for manifest in manifests() {
        let Manifest {
            name,
            summary,
            schema,
            ..
        } = &manifest;
        let (section, key) = settings_place(&manifest);
        let key = key.map(|key| format!(".{key}")).unwrap_or_default();
        let entry = schema.get("items");
        let list = entry.map_or("", |_| "[]");
        page += &format!(
            "\n## {name}\n\n{summary}\n[This plugin](../../plugins/{name}) has its settings below `{section}{key}{list}`.\n\n{COLUMNS}"
        );
        page += &rows(schema, entry.unwrap_or(schema), "");
        page += &defaults(&manifest);
    }
    page
}

fn defaults(manifest: &Manifest) -> String {
    let path = |pointer: &String| format!("`{}`", pointer[1..].replace('/', "."));
    let mut text = String::new();
    for it in &manifest.defaults {
        let (setting, value) = (path(&it.setting), code(&it.value));
        text += &format!("\n{setting} is {value} by default");
        for (word, keys, joint) in [("if", &it.needs, " and "), ("unless", &it.unless, " or ")] {
            if !keys.is_empty() {
                let keys = Vec::from_iter(keys.iter().map(path)).join(joint);
                text += &format!(", {word} the file has {keys}");
            }
        }
        text += ".\n";
    }
    text
}

/// One row for each key at any depth, required keys first.
fn rows(root: &Value, schema: &Value, prefix: &str) -> String {
    let schema = resolved(root, schema);
    let is_required = |key: &str| list(&schema["required"]).iter().any(|it| it == key);
    let mut keys = Vec::from_iter(schema["properties"].as_object().into_iter().flatten());
    keys.sort_by_key(|&(key, _)| (!is_required(key), key));
    let mut text = String::new();
    for (key, setting) in keys {
        let meaning = setting["description"].as_str();
        let meaning = meaning.unwrap_or_else(|| panic!("`{prefix}{key}` needs a description"));
        let default = match &setting["default"] {
            _ if is_required(key) => "required".into(),
            Value::Null => String::new(),
            value => code(value),
        };
        let cells = [&values(root, setting), &default, meaning];
        let cells = cells.map(|it| it.replace('|', "\\|").replace('\n', " "));
        text += &format!("| `{prefix}{key}` | {} |\n", cells.join(" | "));
        if setting["anyOf"][0]["$ref"] != "#/$defs/Section" {
            let (items, entries) = (&setting["items"], &setting["additionalProperties"]);
            for (inner, joint) in [(setting, "."), (items, "[]."), (entries, ".NAME.")] {
                text += &rows(root, inner, &format!("{prefix}{key}{joint}"));
            }
        }
    }
    text
}

/// The type and the limits, in words.
fn values(root: &Value, schema: &Value) -> String {
    let schema = resolved(root, schema);
    let limits = |min: &str, max: &str, unit: &str| match (schema.get(min), schema.get(max)) {
        (Some(min), Some(max)) if min == max => format!(" ({min}{unit})"),
        (Some(min), Some(max)) => format!(" ({min} to {max}{unit})"),
        (None, Some(max)) => format!(" (at most {max}{unit})"),
        (Some(min), None) if min == 1 && !unit.is_empty() => " (not empty)".into(),
        (Some(min), None) => format!(" (at least {min}{unit})"),
        (None, None) => String::new(),
    };
    let each = |inner: &str| match values(root, &schema[inner]).as_str() {
        "" | "map" => String::new(),
        values => format!("; each: {values}"),
    };
    let format = arcus_plan::schema::FORMATS
        .iter()
        .find(|it| schema["format"] == it.0);
    let text = schema["x-expected"].as_str().or(format.map(|it| it.2));
    let of_type = |kind: &Value| {
        Some(match kind.as_str()? {
            "null" => return None,
            "boolean" => "`true` or `false`".into(),
            "string" => {
                text.unwrap_or("text").to_owned() + &limits("minLength", "maxLength", " characters")
            }
            "array" => format!(
                "list{}{}",
                limits("minItems", "maxItems", " entries"),
                each("items")
            ),
            "object" => format!("map{}", each("additionalProperties")),
            number => number.to_owned() + &limits("minimum", "maximum", ""),
        })
    };
    let Some(allowed) = schema["enum"].as_array() else {
        return Vec::from_iter(list(&schema["type"]).iter().filter_map(of_type)).join(", or ");
    };
    // A version can be listed as a number and as text.
    let allowed = std::collections::BTreeSet::from_iter(allowed.iter().map(code));
    Vec::from_iter(allowed).join(", ")
}

/// The target of a `$ref`, also of an optional one.
fn resolved<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    let target = schema["$ref"]
        .as_str()
        .or(schema["anyOf"][0]["$ref"].as_str());
    target.map_or(schema, |it| root.pointer(&it[1..]).unwrap())
}

fn list(value: &Value) -> &[Value] {
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn code(value: &Value) -> String {
    format!("`{value}`").replace('"', "")
}

/// The codes of the mistakes in a value.
fn mistakes(schema: &Value, value: &Value) -> Vec<String> {
    let file = File::parse("cluster.yaml", &json!({ "it": value }).to_string()).unwrap();
    let found = file.check_config("/it", schema);
    found.into_iter().map(|it| it.code).collect()
}

#[test]
fn the_reference_has_todays_settings() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/settings.md"
    );
    let page = page();
    if std::env::var_os("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
        std::fs::write(path, &page).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).is_ok_and(|old| old == page),
        "docs/reference/settings.md is out of date: run `{WRITE}`"
    );
}

#[test]
fn the_schema_for_editors_knows_the_settings_of_plugins() {
    let mut plugins = manifests();
    let mut other = plugins
        .iter()
        .find(|it| it.name == "storage-nfs")
        .unwrap()
        .clone();
    other.name = "storage-my-own".into();
    other.schema = json!({ "$defs": { "a": { "maximum": 9 } }, "properties": { "a": { "$ref": "#/$defs/a" } } });
    plugins.push(other);
    let mut schema = editor_schema(&plugins);
    schema["required"] = json!([]);
    let names = &schema["properties"]["storage"]["properties"]["use"]["examples"];
    assert!(list(names).contains(&json!("my-own")) && !list(names).contains(&json!("migration")));
    for (file, good, bad) in [
        (
            r#"{"storage": {"use": "glusterfs", "glusterfs": {"ping-timeout": @}}}"#,
            "5",
            "500",
        ),
        (
            r#"{"storage": {"use": "my-own", "my-own": {"a": @}}}"#,
            "9",
            "10",
        ),
        (
            r#"{"storage": {"use": "unknown", "migration": {"@": []}}}"#,
            "exclude",
            "skip",
        ),
        (r#"{"agent": @}"#, "null", r#"{"colour": 1}"#),
        (r#"{"addons": [{"@": "a"}]}"#, "name", "title"),
    ] {
        let with = |it| {
            mistakes(
                &schema,
                &serde_json::from_str(&file.replace('@', it)).unwrap(),
            )
        };
        assert_eq!(with(good), [""; 0], "{file}");
        assert_ne!(with(bad), [""; 0], "{file}");
    }
}
