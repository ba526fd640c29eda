//! Compares the permissions of plugins: for the lock file, for approvals, and to show what an update adds.

use std::collections::BTreeSet;

use arcus_component::digest;
use arcus_plan::manifest::{Command, Permissions, Query, Secret};
use serde_json::{Map, Value};

/// SHA-256 of the permissions, independent of their notation. Empty fields do not count. So approvals stay valid when
/// the contract gets a new field.
pub fn permissions_digest(permissions: &Permissions) -> String {
    digest(without_empty_fields(permissions).to_string().as_bytes())
}

/// The permissions without empty fields, with sorted keys.
pub(crate) fn without_empty_fields(permissions: &Permissions) -> Value {
    let value =
        serde_json::to_value(permissions).expect("permissions are plain data with text as keys");
    remove_empty(value).unwrap_or_else(|| Value::Object(Map::new()))
}

fn remove_empty(value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::Array(list) if list.is_empty() => None,
        // Keep empty elements of a list: their position has a meaning.
        Value::Array(list) => Some(Value::Array(
            list.into_iter()
                .map(|one| remove_empty(one).unwrap_or_else(|| Value::Array(vec![])))
                .collect(),
        )),
        Value::Object(map) => {
            let mut entries: Vec<(String, Value)> = map
                .into_iter()
                .filter_map(|(key, value)| Some((key, remove_empty(value)?)))
                .collect();
            entries.sort_by(|one, other| one.0.cmp(&other.0));
            (!entries.is_empty()).then(|| Value::Object(entries.into_iter().collect()))
        }
        plain => Some(plain),
    }
}

/// Every single permission, in the notation of the manifest.
pub fn listed(permissions: &Permissions) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for (key, value) in without_empty_fields(permissions)
        .as_object()
        .into_iter()
        .flatten()
    {
        match (key.as_str(), value) {
            // Added below, with related fields on one line.
            ("command" | "query" | "secrets", _) => {}
            // `secret` restricts what the plugin sees, so it is not a permission.
            ("secret", _) => {}
            (_, Value::Array(list)) => {
                all.extend(list.iter().map(|one| format!("permissions.{key} = {one}")))
            }
            (_, one) => {
                all.insert(format!("permissions.{key} = {one}"));
            }
        }
    }
    if permissions.roles.is_empty() {
        all.insert("permissions.roles = every role".into());
    }
    all.extend(permissions.command.iter().map(command));
    all.extend(permissions.query.iter().map(query));
    all.extend(permissions.secrets.iter().map(|(name, secret)| {
        let origin = match secret {
            Secret::Operator { .. } => "set by the operator",
            Secret::Generated { .. } => "generated",
        };
        format!("permissions.secrets.{name} ({origin})")
    }));
    // A query without redaction counts as an additional permission.
    all.extend(
        permissions
            .query
            .iter()
            .filter(|query| query.redact.is_empty())
            .map(|query| format!("the complete output of the query `{}`", query.id)),
    );
    all
}

fn command(command: &Command) -> String {
    let mut text = format!("permissions.command = {:?}", command.argv);
    for option in &command.options {
        text += &format!(", with {option:?}");
    }
    if let Some(stdin) = &command.stdin {
        text += &format!(", with input {stdin:?}");
    }
    text
}

fn query(query: &Query) -> String {
    let mut text = format!("permissions.query = {:?}", query.argv);
    if let Some(stdin) = &query.stdin {
        text += &format!(", with input {stdin:?}");
    }
    if query.temporary {
        text += ", with temporary changes";
    }
    for pointer in &query.redact {
        text += &format!(", redacting {pointer}");
    }
    text
}

/// The permissions that `now` has and `before` does not.
pub fn beyond(before: &Permissions, now: &Permissions) -> Vec<String> {
    listed(now).difference(&listed(before)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn permissions(text: &str) -> Permissions {
        let head = "name = \"storage-x\"\nversion = \"1.0.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions]\n";
        arcus_plan::manifest::Manifest::from_toml(&format!("{head}{text}"))
            .unwrap()
            .permissions
    }

    #[test]
    fn empty_fields_do_not_change_the_digest() {
        let one = permissions("roles = [\"storage\"]\nactions = [\"file\"]\nwrite = [\"/srv/x\"]");
        let other = Permissions {
            read: vec![],
            ..one.clone()
        };
        assert_eq!(permissions_digest(&one), permissions_digest(&other));
        assert_eq!(
            without_empty_fields(&one).to_string(),
            r#"{"actions":["file"],"roles":["storage"],"write":["/srv/x"]}"#
        );
        assert_ne!(
            permissions_digest(&one),
            permissions_digest(&Permissions {
                write: vec!["/srv".into()],
                ..one
            })
        );
    }

    #[test]
    fn additional_permissions_are_listed() {
        let before = permissions(
            "roles = [\"storage\"]\nactions = [\"file\"]\nwrite = [\"/srv/x\"]\n[[permissions.query]]\nid = \"q\"\nargv = [\"x\", \"show\"]\nredact = [\"/pass\"]",
        );
        let now = permissions(
            "actions = [\"file\", \"command\"]\nwrite = [\"/etc/cron.d\"]\n[[permissions.command]]\nargv = [\"x\", \"<uint>\"]\nstdin = \"y\"\n[[permissions.query]]\nid = \"q\"\nargv = [\"x\", \"show\"]\n[permissions.secrets.s]\norigin = \"operator\"",
        );
        assert_eq!(
            beyond(&before, &now),
            [
                r#"permissions.actions = "command""#,
                r#"permissions.command = ["x", "<uint>"], with input "y""#,
                r#"permissions.query = ["x", "show"]"#,
                "permissions.roles = every role",
                "permissions.secrets.s (set by the operator)",
                r#"permissions.write = "/etc/cron.d""#,
                "the complete output of the query `q`",
            ]
        );
        assert_eq!(beyond(&before, &before), [""; 0]);
    }
}
