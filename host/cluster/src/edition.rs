//! Finds the settings that `defaults: YEAR` adds to a cluster file. Only the manifests know what they are.

use arcus_plan::edition::{self, EditionDefault};
use arcus_plan::manifest::Manifest;
use arcus_plan::schema::Schema;
use serde_json::{Value, json};

use crate::{File, pointer, schema};

/// The values of `defaults`, oldest first. A released edition never changes.
pub(crate) const EDITIONS: [u32; 1] = [2027];
/// The edition that `arcus init` writes.
pub const NEWEST_EDITION: u32 = EDITIONS[EDITIONS.len() - 1];

/// A plugin with its settings from [`File::config`].
#[derive(Debug, Clone)]
pub struct Configured<'a> {
    pub manifest: &'a Manifest,
    /// JSON Pointer to its settings.
    pub pointer: &'a str,
    pub config: Value,
}

/// A setting that the file leaves to an edition.
#[derive(Debug, Clone)]
pub struct EditionSetting {
    pub plugin: String,
    /// JSON Pointer to where the file would have it.
    pub pointer: String,
    pub entry: EditionDefault,
}

impl EditionSetting {
    /// Its name in messages: `ingress.traefik.strict`.
    pub fn name(&self) -> String {
        pointer::tokens(&self.pointer).join(".")
    }

    /// Adds it to the settings of its plugin.
    ///
    /// # Errors
    /// Why the plugin's schema refuses the result.
    pub fn add_to(&self, config: &mut Value, schema: &Value) -> Result<(), String> {
        put(config, &self.entry.setting, self.entry.value.clone());
        let findings = schema::check(&*Schema::parse(schema)?, "", config, &|_| None);
        let first = findings.into_iter().next();
        first.map_or(Ok(()), |finding| Err(finding.message))
    }
}

impl File {
    /// What an edition sets for these plugins: the entries whose conditions hold, and for which the file has no value.
    pub fn edition_settings(&self, year: u32, plugins: &[Configured<'_>]) -> Vec<EditionSetting> {
        // Conditions need the clean form of the plugins' settings, in which `Volumes: no` is `volumes: false`.
        let mut document = self.clean.clone();
        for plugin in plugins {
            if let Some(typed) = document.pointer_mut(plugin.pointer) {
                typed.clone_from(&plugin.config);
            }
        }
        let is_on = |at: &String| {
            !matches!(
                document.pointer(at),
                None | Some(Value::Null | Value::Bool(false))
            )
        };
        let mut found = Vec::new();
        for plugin in plugins {
            let entries = edition::of(&plugin.manifest.defaults, year)
                .filter(|it| it.needs.iter().all(is_on) && !it.unless.iter().any(is_on))
                .filter(|it| is_free(&plugin.config, &it.setting));
            found.extend(entries.map(|entry| EditionSetting {
                plugin: plugin.manifest.name.clone(),
                pointer: format!("{}{}", plugin.pointer, entry.setting),
                entry: entry.clone(),
            }));
        }
        found
    }
}

/// Whether a value at this pointer would replace nothing. `tls: false` also decides about `/tls/version`.
fn is_free(mut config: &Value, at: &str) -> bool {
    for key in pointer::tokens(at) {
        match config.get(&key) {
            Some(below) => config = below,
            None => return config.is_object(),
        }
    }
    false
}

/// Sets a value, and creates the mappings above it.
fn put(mut config: &mut Value, at: &str, value: Value) {
    for key in pointer::tokens(at) {
        let Value::Object(keys) = config else { return };
        config = keys.entry(key).or_insert(json!({}));
    }
    *config = value;
}
