//! What `defaults: YEAR` in the cluster file changes for a plugin.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::manifest::{Concern, Manifest};
use crate::schema::{OtherKeys, Schema};

/// A setting that an edition changes. With `defaults: YEAR` in the cluster file, Arcus adds it to the plugin's settings,
/// unless the file has a value for it. So give the setting a value that turns it off, and never change an entry that you
/// have released.
///
/// If the plugin refuses the value before it reads a node, with a problem at this setting, Arcus leaves the setting out
/// and warns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EditionDefault {
    /// The first edition that has it, such as `2027`. Later editions keep it, unless they have an entry for this setting.
    pub edition: u32,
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
    /// A check whose warning only says that the setting is off, as `CONCERN/ID`: `ingress/strict`. If the file lacks the
    /// edition, `arcus verify` shows all such warnings as one. Only `machines` can name a check of another plugin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
}

/// Gives the type its name in the manual.
type AnyValue = Value;

impl EditionDefault {
    /// The keys that lead to the setting.
    pub fn keys(&self) -> impl Iterator<Item = String> {
        let keys = self.setting.split('/').skip(1);
        keys.map(|key| key.replace("~1", "/").replace("~0", "~"))
    }

    fn check(&self, manifest: &Manifest, schema: &Schema) -> Result<(), String> {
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
        let may_name = |(concern, id): (&str, &str)| {
            manifest.concern == Concern::Machines
                || (concern == manifest.concern.as_str() && manifest.checks.contains_key(id))
        };
        match &self.check {
            Some(check) if !check.split_once('/').is_some_and(may_name) => Err(format!(
                "{check:?} is not `{}/ID` with an id from `checks`",
                manifest.concern.as_str()
            )),
            _ => Ok(()),
        }
    }
}

/// The entries that count in an edition: the newest for each setting.
pub fn of(all: &[EditionDefault], edition: u32) -> impl Iterator<Item = &EditionDefault> {
    let known = all.iter().filter(move |it| it.edition <= edition);
    known.clone().filter(move |one| {
        !(known.clone()).any(|it| it.setting == one.setting && it.edition > one.edition)
    })
}

/// Why the entries of a manifest are invalid.
pub(crate) fn check(manifest: &Manifest, schema: &Schema) -> Result<(), String> {
    const MOST: usize = 64;
    if manifest.defaults.len() > MOST {
        return Err(format!("it has more than {MOST} entries"));
    }
    for (place, one) in manifest.defaults.iter().enumerate() {
        one.check(manifest, schema)?;
        let mut earlier = manifest.defaults[..place].iter();
        if earlier.any(|it| it.edition == one.edition && it.setting == one.setting) {
            return Err(format!("{} sets {:?} twice", one.edition, one.setting));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.3"
        summary = "A storage."
        schema = { additionalProperties = false, properties = { copies = {}, tls = {} } }
        checks.plain = { en = "encryption", zh = "加密" }
        defaults = [
            { edition = 2027, setting = "/tls", value = true, needs = ["/agent"], check = "storage/plain" },
            { edition = 2027, setting = "/copies", value = 2 },
            { edition = 2030, setting = "/copies", value = 3 },
        ]
    "#;

    #[test]
    fn a_later_edition_keeps_what_it_does_not_replace() {
        let section = Manifest::from_toml(GOOD).unwrap().to_section();
        let all = Manifest::parse(&section).unwrap().defaults;
        let values = |year| Vec::from_iter(of(&all, year).map(|it| it.value.to_string()));
        assert!(values(2026).is_empty());
        assert_eq!(values(2027), ["true", "2"]);
        assert_eq!(values(2030), ["true", "3"]);
    }

    #[test]
    fn invalid_entries_are_refused() {
        for (from, to, want) in [
            ("/tls", "tls", "JSON Pointer"),
            ("/agent", "agent", "JSON Pointer"),
            ("/tls", "/ssl", "no setting"),
            ("storage/plain", "storage/other", "`storage/ID`"),
            ("storage/plain", "agent/plain", "`storage/ID`"),
            ("2030", "2027", "twice"),
        ] {
            let error = Manifest::from_toml(&GOOD.replace(from, to)).unwrap_err();
            assert!(error.to_string().contains(want), "{to}: {error}");
        }
    }
}
