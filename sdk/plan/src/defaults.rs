//! Defaults of a plugin that depend on the rest of the cluster file.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::manifest::Manifest;
use crate::schema::{OtherKeys, Schema};

/// A default with conditions. If they hold, and the cluster file has no value for the setting, Arcus adds this one. So
/// give the setting a value that turns it off. Of several entries for one setting, the last one that applies counts.
///
/// If the plugin refuses the value before it reads a node, with a problem at this setting, Arcus leaves the setting out
/// and warns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefaultEntry {
    /// JSON Pointer into the plugin's settings: `/strict`, or `/options/NAME` for one key of a map.
    pub setting: String,
    /// The value, which must fit the schema.
    pub value: AnyValue,
    /// JSON Pointers into the cluster file, such as `/agent/volumes`. The entry applies only if the file itself has a value
    /// other than `false` at each of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// The opposite of `needs`: the entry does not apply if the file has such a value at one of these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unless: Vec<String>,
    /// The value with which a cluster that has run without this default stays as it is. The plan shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub off: Option<AnyValue>,
    /// What can go wrong on such a cluster. Its plan then needs `--accept defaults`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
    /// Has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<u32>,
    /// Has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// Gives the type its name in the manual.
type AnyValue = Value;

impl DefaultEntry {
    /// The keys that lead to the setting.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        let keys = self.setting.split('/').skip(1);
        keys.map(|key| key.replace("~1", "/").replace("~0", "~"))
    }

    fn check(&self, schema: &Schema) -> Result<(), String> {
        let mut pointers = self.needs.iter().chain(&self.unless).chain([&self.setting]);
        let is_pointer = |text: &str| text.starts_with('/') && (2..=200).contains(&text.len());
        if let Some(text) = pointers.find(|it| !is_pointer(it)) {
            return Err(format!("{text:?} is not a JSON Pointer such as `/strict`"));
        }
        let key = self.keys().next().unwrap_or_default();
        if matches!(schema.other_keys, OtherKeys::Forbidden)
            && !schema.properties.contains_key(&key)
        {
            return Err(format!("the schema has no setting {key:?}"));
        }
        Ok(())
    }
}

/// Why the entries of a manifest are invalid.
pub(crate) fn check(manifest: &Manifest, schema: &Schema) -> Result<(), String> {
    const MOST: usize = 64;
    if manifest.defaults.len() > MOST {
        return Err(format!("it has more than {MOST} entries"));
    }
    manifest.defaults.iter().try_for_each(|it| it.check(schema))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.5"
        summary = "A storage."
        schema = { additionalProperties = false, properties = { copies = {}, tls = {} } }
        checks.plain = { en = "encryption", zh = "加密" }
        defaults = [
            { edition = 2027, setting = "/tls", value = true, needs = ["/agent"], check = "storage/plain" },
            { setting = "/copies", value = 2, off = 1, risk = "needs more space" },
        ]
    "#;

    #[test]
    fn invalid_entries_are_refused() {
        for (from, to, want) in [
            ("/tls", "tls", "JSON Pointer"),
            ("/agent", "agent", "JSON Pointer"),
            ("/tls", "/ssl", "no setting"),
        ] {
            let error = Manifest::from_toml(&GOOD.replace(from, to)).unwrap_err();
            assert!(error.to_string().contains(want), "{to}: {error}");
        }
    }
}
