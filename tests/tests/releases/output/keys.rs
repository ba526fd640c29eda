//! Compares the keys of two JSON values.

use std::collections::BTreeSet;
use std::mem::discriminant;

use serde_json::Value;

/// Second names of other keys, which the changelog lists as removed.
const REMOVED: [&str; 5] = [
    "blackout_ms",
    "taken_back",
    "former_code",
    "former_id",
    "grant",
];

/// Paths that `then` has and `now` lacks, or whose type has changed.
///
/// The elements of a list count together. Plain values may be absent from a list, or null: that depends on the run.
pub fn lost(then: &Value, now: &Value) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    compare("", then, &[now], &mut found);
    found
}

/// `now`: all of today's values at this path.
fn compare(path: &str, then: &Value, now: &[&Value], found: &mut BTreeSet<String>) {
    let mut present = now.iter().filter(|value| !value.is_null()).peekable();
    if !then.is_null()
        && present.peek().is_some()
        && present.all(|value| discriminant(*value) != discriminant(then))
    {
        found.insert(format!("{path} has another type"));
        return;
    }
    match then {
        // A schema may drop restrictions.
        Value::Object(_) if path.ends_with(".manifest.schema") => {}
        Value::Object(fields) => {
            for (key, then) in fields
                .iter()
                .filter(|(key, _)| !REMOVED.contains(&key.as_str()))
            {
                let path = format!("{path}.{key}");
                let now: Vec<&Value> = now.iter().filter_map(|value| value.get(key)).collect();
                if now.is_empty() {
                    found.insert(path);
                } else {
                    compare(&path, then, &now, found);
                }
            }
        }
        Value::Array(items) => {
            let lists = now.iter().filter_map(|value| value.as_array());
            let now: Vec<&Value> = lists.flatten().collect();
            for then in items {
                compare(&format!("{path}[]"), then, &now, found);
            }
        }
        _ => {}
    }
}

#[test]
fn removed_keys_and_other_types_are_found_and_additions_are_free() {
    use serde_json::json;
    let then = json!({ "a": 1, "list": [{ "b": "x", "c": null }], "words": ["x"] });
    let lost = |now| Vec::from_iter(lost(&then, &now));
    let more = json!({ "a": null, "new": 1, "list": [{ "b": "y" }, { "c": 2 }], "words": [] });
    assert_eq!(lost(more), [""; 0]);
    assert_eq!(
        lost(json!({ "a": "1", "list": [{ "B": "x", "c": 1 }] })),
        [".a has another type", ".list[].b", ".words"]
    );
    assert_eq!(
        lost(json!({ "a": 1, "list": [], "words": [] })),
        [".list[].b", ".list[].c"]
    );
}
