//! Finds the settings of a manifest that a table forgets.

use serde_json::Value;

/// A setting without settings below it. `*` is any entry of a list or map.
struct Leaf {
    pointer: String,
    /// A cluster file can lack it.
    is_optional: bool,
    /// It is on or off, so to add and to delete it is enough.
    is_switch: bool,
}

/// An edit that a table makes: its setting, and all settings before and after.
pub type Edit = (&'static str, Value, Value);

/// What the table lacks, one line each. `harmless`: the settings that need no row.
pub fn gaps(schema: &Value, edits: &[Edit], harmless: &[&str]) -> Vec<String> {
    let mut all = Vec::new();
    leaves(schema, String::new(), false, &mut all);
    let is_known = |setting: &&&str| all.iter().any(|it| is_below(&it.pointer, setting));
    let unknown = harmless.iter().filter(|it| !is_known(it));
    let mut gaps = Vec::from_iter(unknown.map(|it| format!("the manifest has no setting {it}")));
    all.retain(|leaf| !harmless.iter().any(|it| is_below(&leaf.pointer, it)));
    for leaf in all {
        let own = edits.iter().filter(|(setting, ..)| {
            is_below(&leaf.pointer, setting) || is_below(setting, &leaf.pointer)
        });
        let made = Vec::from_iter(own.filter_map(|(_, old, new)| verb(&leaf, old, new)));
        let needed = [
            ("adds", leaf.is_optional),
            ("changes", !leaf.is_switch),
            ("deletes", leaf.is_optional),
        ];
        for (verb, _) in needed.iter().filter(|it| it.1 && !made.contains(&it.0)) {
            gaps.push(format!(
                "no row {verb} {}; if it names no data, address or password, list it in `harmless`",
                leaf.pointer
            ));
        }
    }
    gaps
}

fn leaves(schema: &Value, pointer: String, is_optional: bool, all: &mut Vec<Leaf>) {
    let mut entries = [&schema["items"], &schema["additionalProperties"]].into_iter();
    if let Some(properties) = schema["properties"].as_object() {
        for (key, below) in properties {
            let mut required = schema["required"].as_array().into_iter().flatten();
            let is_optional = is_optional || !required.any(|it| it == key);
            leaves(below, format!("{pointer}/{key}"), is_optional, all);
        }
    } else if let Some(entry) = entries.find(|it| it["properties"].is_object()) {
        leaves(entry, format!("{pointer}/*"), true, all);
    } else {
        all.push(Leaf {
            pointer,
            is_optional,
            is_switch: schema["type"] == "boolean"
                || schema["enum"].as_array().is_some_and(|it| it.len() == 1),
        });
    }
}

/// Whether the pointer is `above`, or leads through it.
fn is_below(pointer: &str, above: &str) -> bool {
    let mut keys = pointer.split('/');
    let is_next = |key: &str| (keys.next()).is_some_and(|it| it == key || it == "*" || key == "*");
    above.split('/').all(is_next)
}

/// What an edit does to a setting.
fn verb(leaf: &Leaf, old: &Value, new: &Value) -> Option<&'static str> {
    let keys = Vec::from_iter(leaf.pointer.split('/').skip(1));
    let [old, new] = [old, new].map(|settings| values(settings, &keys));
    match old.len().cmp(&new.len()) {
        std::cmp::Ordering::Less => Some("adds"),
        std::cmp::Ordering::Equal => (old != new).then_some("changes"),
        std::cmp::Ordering::Greater => Some("deletes"),
    }
}

fn values<'a>(value: &'a Value, keys: &[&str]) -> Vec<&'a Value> {
    match (value, keys) {
        (Value::Null, _) => Vec::new(),
        (_, []) => vec![value],
        (Value::Array(all), ["*", rest @ ..]) => {
            all.iter().flat_map(|it| values(it, rest)).collect()
        }
        (Value::Object(all), ["*", rest @ ..]) => {
            all.values().flat_map(|it| values(it, rest)).collect()
        }
        (_, [key, rest @ ..]) => values(&value[key], rest),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_setting_needs_its_edits_or_is_listed() {
        let login = json!({ "required": ["user"], "properties": { "user": {} } });
        let schema = json!({
            "required": ["server"],
            "properties": { "server": {}, "mtu": {}, "logins": { "additionalProperties": login } },
        });
        let user = |name: &str| json!({ "logins": { "a": { "user": name } } });
        let edits = [
            ("/server", json!({ "server": 1 }), json!({ "server": 2 })),
            ("/logins", json!({}), user("eva")),
            ("/logins/a/user", user("eva"), user("bob")),
            ("/logins/a", user("eva"), json!({})),
        ];
        let found = |edits, harmless| {
            let all = gaps(&schema, edits, harmless).into_iter();
            Vec::from_iter(all.map(|it| it.split(';').next().unwrap().to_owned()))
        };
        assert_eq!(found(&edits, &["/mtu"]), [""; 0]);
        assert_eq!(
            found(&edits[1..3], &["/mtu", "/port"]),
            [
                "the manifest has no setting /port",
                "no row deletes /logins/*/user",
                "no row changes /server"
            ]
        );
        assert_eq!(found(&edits, &[]).len(), 3);
    }
}
