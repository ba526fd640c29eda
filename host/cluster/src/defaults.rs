//! Finds the settings that the defaults of plugins add to a cluster file. Only the manifests know what they are.

use arcus_plan::defaults::DefaultEntry;
use arcus_plan::manifest::Manifest;
use arcus_plan::schema::Schema;
use serde_json::{Value, json};

use crate::{File, pointer, schema};

/// A plugin with its settings from [`File::config`].
#[derive(Debug, Clone)]
pub struct Configured<'a> {
    pub manifest: &'a Manifest,
    /// JSON Pointer to its settings.
    pub pointer: &'a str,
    pub config: Value,
}

/// A setting that the file leaves to a default.
#[derive(Debug, Clone)]
pub struct DefaultSetting {
    pub plugin: String,
    /// JSON Pointer to where the file would have it.
    pub pointer: String,
    pub entry: DefaultEntry,
}

impl DefaultSetting {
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
    /// The defaults of these plugins: the entries whose conditions hold, and for which the file has no value.
    pub fn default_settings(&self, plugins: &[Configured<'_>]) -> Vec<DefaultSetting> {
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
            let applies = |it: &&DefaultEntry| {
                it.needs.iter().all(is_on)
                    && !it.unless.iter().any(is_on)
                    && is_free(&plugin.config, &it.setting)
            };
            let entries = plugin.manifest.defaults.iter().filter(applies);
            found.extend(entries.map(|entry| DefaultSetting {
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
