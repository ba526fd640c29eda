//! Reads the manifests of earlier releases.

use serde_json::{Map, Value, json};

use crate::manifest::{Concern, Manifest, ManifestError, Role};
use crate::marks;
use crate::schema::Schema;

/// Earlier values of `contract` in a manifest.
pub(crate) const CONTRACTS: [&str; 4] = ["0.1", "0.2", "0.3", "0.4"];

/// Release 1's name for `permissions`, in manifests, lock files and approvals.
pub const GRANT: &str = "grant";

/// Before contract 0.4, schemas had no marks, and the host knew some settings by their keys. Returns a schema that marks those.
pub(crate) fn marked_schema(manifest: &Manifest) -> Option<Value> {
    let offers = marks::offers(manifest.concern).iter();
    Some(match manifest.concern {
        _ if !CONTRACTS[..3].contains(&manifest.contract.as_str()) => return None,
        Concern::Gateway => json!({ "properties": { "vip": { "x-address": true } } }),
        Concern::Agent | Concern::Machines => {
            json!({ "properties": Value::from_iter(offers.map(|it| (*it, json!({ "x-offer": it })))) })
        }
        Concern::Addons => json!({ "x-secrets": true, "items": { "properties": {
            "chart": { "x-file": { "artifact": "addon-<name>", "content": "chart", "unless": "repository" } },
            "manifest": { "x-file": { "artifact": "addon-<name>", "content": "objects" } },
            "repository": { "x-download": { "chart": "chart", "version": "version" } },
        } } }),
        _ => return None,
    })
}

/// Reads a manifest that does not have today's form. Returns `error` if it does not have an earlier one either.
pub(crate) fn manifest(written: Option<Value>, error: String) -> Result<Manifest, ManifestError> {
    match written {
        Some(written) if written.get(GRANT).is_some() => manifest_of_release_1(written),
        _ => Err(ManifestError::Shape(error)),
    }
}

/// Reads the manifest of a plugin for release 1. Its permissions stay as they are, and so does their digest.
///
/// # Errors
/// If it is invalid, or asks for live steps.
pub fn manifest_of_release_1(written: Value) -> Result<Manifest, ManifestError> {
    let mut today = written.clone();
    if let Some(fields) = today.as_object_mut() {
        if !fields.contains_key("permissions")
            && let Some(permissions) = fields.remove(GRANT)
        {
            fields.insert("permissions".into(), permissions);
        }
        if let Some(schema) = fields.get_mut("schema") {
            keep_supported(schema);
        }
    }
    let mut manifest: Manifest =
        serde_json::from_value(today).map_err(|error| ManifestError::Shape(error.to_string()))?;
    if manifest.permissions.actions.iter().any(|one| one == "call") {
        return Err(ManifestError::LiveSteps);
    }
    manifest.roles.extend(roles(manifest.concern));
    manifest.release_1 = Some(written);
    manifest.check()?;
    Ok(manifest)
}

/// The manifest for JSON output: with the keys of release 1 beside today's, and with the schema as it was written.
pub fn manifest_json(manifest: &Manifest) -> Value {
    let mut json = json!(manifest);
    json[GRANT] = json["permissions"].clone();
    if let Some(schema) = manifest
        .release_1
        .as_ref()
        .and_then(|old| old.get("schema"))
    {
        json["schema"] = schema.clone();
    }
    json
}

/// Release 1 had five roles, and its plugins declared none. These are the ones that belong to a concern.
fn roles(concern: Concern) -> Vec<(String, Role)> {
    let role = |name: &str, summary: &str| {
        let role = Role {
            summary: summary.to_owned(),
            stores_lock: name == "manage",
            fallback: (name == "gateway").then(|| "manage".to_owned()),
        };
        (name.to_owned(), role)
    };
    let gateway = role("gateway", "Receives the traffic of users");
    match concern {
        Concern::Storage => vec![role("storage", "Stores the shared directory")],
        Concern::Network => vec![role("network", "Connects pods with other networks")],
        Concern::Gateway => vec![gateway],
        Concern::Platform => vec![
            role("manage", "Runs the control plane"),
            role("compute", "Runs applications"),
            gateway,
        ],
        Concern::Preflight
        | Concern::Kubernetes
        | Concern::Migration
        | Concern::Ingress
        | Concern::Agent
        | Concern::Addons
        | Concern::Backup
        | Concern::Machines => Vec::new(),
    }
}

/// Release 1 accepted all of JSON Schema. Removes what today's reader does not support, so that the result accepts all
/// settings that the original accepted.
fn keep_supported(schema: &mut Value) {
    if Schema::parse(schema).is_ok() {
        return;
    }
    remove_unsupported(schema);
}

fn remove_unsupported(schema: &mut Value) {
    let Some(keywords) = schema.as_object_mut() else {
        *schema = Value::Bool(true);
        return;
    };
    // Without the first keyword, the second would apply to more values.
    for (first, second) in [
        ("patternProperties", "additionalProperties"),
        ("prefixItems", "items"),
    ] {
        if keywords.contains_key(first) {
            keywords.remove(second);
        }
    }
    // With fewer rules, a value can fit more than one alternative.
    if let Some(alternatives) = keywords.remove("oneOf") {
        keywords.entry("anyOf").or_insert(alternatives);
    }
    keywords.retain(|keyword, value| match (keyword.as_str(), value) {
        ("additionalProperties", Value::Bool(_)) => true,
        ("items" | "propertyNames" | "additionalProperties", part) => {
            remove_unsupported(part);
            true
        }
        ("properties" | "$defs", Value::Object(parts)) => {
            parts.values_mut().for_each(remove_unsupported);
            true
        }
        ("allOf" | "anyOf", Value::Array(parts)) => {
            parts.iter_mut().for_each(remove_unsupported);
            true
        }
        // Other targets may have been removed.
        ("$ref", target) => target
            .as_str()
            .and_then(|target| target.strip_prefix("#/$defs/"))
            .is_some_and(|name| !name.contains('/')),
        (_, value) => {
            let alone = Map::from_iter([(keyword.clone(), value.clone())]);
            Schema::parse(&alone.into()).is_ok()
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.1"
        summary = "A storage."
        [grant]
        roles = ["storage"]
        actions = ["command"]
        [[grant.command]]
        argv = ["x", "<address>"]
        [grant.secrets.token]
        origin = "operator"
    "#;

    #[test]
    fn a_manifest_of_release_1_has_the_same_permissions() {
        let old = Manifest::from_toml(OLD).unwrap();
        let today = Manifest::from_toml(&OLD.replace("[grant", "[permissions")).unwrap();
        assert_eq!(old.permissions, today.permissions);
        assert!(old.release_1.is_some() && today.release_1.is_none());
        assert!(old.roles.contains_key("storage"));
        assert_eq!(Manifest::parse(&old.to_section()).unwrap(), old);
    }

    #[test]
    fn a_manifest_of_release_1_is_checked() {
        for (text, expected) in [
            (OLD.replace("\"command\"]", "\"call\"]"), "live steps"),
            (OLD.replace("[\"x\"", "[\"sh\""), "can run any program"),
            (format!("{OLD}\n[permissions]"), "unknown field `grant`"),
        ] {
            let error = Manifest::from_toml(&text).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn unsupported_keywords_only_make_a_schema_wider() {
        let mut schema = json!({
            "$id": "urn:x",
            "additionalProperties": false,
            "required": ["if"],
            "properties": {
                "if": {"type": "integer", "multipleOf": 2},
                "host": {"type": "string", "format": "hostname"},
                "labels": {"patternProperties": {"^a": true}, "additionalProperties": false},
                "pair": {"prefixItems": [true], "items": {"type": "string"}},
                "size": {"oneOf": [{"not": {"const": 1}}, {"$ref": "#/$defs/one"}]},
                "port": {"$ref": "#/definitions/port"},
            },
            "definitions": {"port": {"type": "integer"}},
            "$defs": {"one": {"const": 1}},
        });
        keep_supported(&mut schema);
        let expected = json!({
            "additionalProperties": false,
            "required": ["if"],
            "properties": {
                "if": {"type": "integer"},
                "host": {"type": "string"},
                "labels": {},
                "pair": {},
                "size": {"anyOf": [{}, {"$ref": "#/$defs/one"}]},
                "port": {},
            },
            "$defs": {"one": {"const": 1}},
        });
        assert_eq!(schema, expected);
        Schema::parse(&schema).unwrap();
    }
}
