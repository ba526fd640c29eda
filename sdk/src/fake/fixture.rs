//! The start of a test: machines, settings, manifest, and the input from other plugins.

use super::world::World;
use arcus_contract::inputs::{Offers, Preparation, RequirementSet};
use arcus_plan::manifest::{Manifest, Secret};
use std::collections::BTreeMap;

/// The parts of a plugin's input that come from other plugins.
#[derive(Clone, Default)]
pub struct Given {
    /// Names of the nodes that store Arcus's lock.
    pub lock_nodes: Vec<String>,
    /// Artifacts for which the operator gave a file. The fake cluster has the content of all others, too.
    pub artifacts: Vec<String>,
    /// Requirements of all plugins, merged.
    pub requirements: RequirementSet,
    /// Offers of the other plugins.
    pub offers: Offers,
    /// The cluster file has `failover: fast`.
    pub fast_failover: bool,
    /// The section `machines`.
    pub preparation: Preparation,
}

/// The start of a test: the machines, the plugin's settings and manifest, and what other plugins require and offer.
#[derive(Clone)]
pub struct Fixture {
    /// The machines.
    pub world: World,
    /// The plugin's section of the cluster file, as JSON.
    pub config: String,
    /// What the other plugins require and offer.
    pub given: Given,
    pub(super) manifest: Manifest,
    pub(super) cluster_id: String,
    pub(super) provided: Vec<(String, Vec<String>)>,
    pub(super) secrets: BTreeMap<String, Vec<u8>>,
    pub(super) artifacts: BTreeMap<String, Vec<u8>>,
}

impl Fixture {
    /// Creates a fixture from the text of `manifest.toml`, the settings as JSON, and a world. Scripts and included
    /// files are read from the crate that is tested.
    ///
    /// # Panics
    /// If the manifest is invalid.
    pub fn new(manifest: &str, config: impl Into<String>, world: World) -> Self {
        let folder = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
        let manifest = Manifest::from_source(manifest, folder.as_ref());
        Self::of(
            manifest.unwrap_or_else(|error| panic!("{error}")),
            config,
            world,
        )
    }

    /// As [`Fixture::new`], from a parsed manifest.
    pub fn of(mut manifest: Manifest, config: impl Into<String>, world: World) -> Self {
        let config = config.into();
        arcus_plan::marks::grant(&mut manifest, &config);
        let value = |(name, secret): (&String, &Secret)| {
            let mut value = format!("value-of-{name}-0123456789abcdef").into_bytes();
            if let Secret::Generated { length, .. } = secret {
                value.truncate(*length);
            }
            (name.clone(), value)
        };
        let secrets = manifest.permissions.secrets.iter().map(value).collect();
        let artifact = |name: &String| (name.clone(), format!("artifact {name}").into_bytes());
        let artifacts = manifest
            .permissions
            .artifacts
            .iter()
            .map(artifact)
            .collect();
        Fixture {
            world,
            config,
            given: Given::default(),
            manifest,
            cluster_id: "6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10".into(),
            provided: Vec::new(),
            secrets,
            artifacts,
        }
    }

    /// Other plugins have already reached this milestone on these nodes.
    pub fn provided(mut self, milestone: &str, nodes: &[&str]) -> Self {
        self.provided.push((
            milestone.into(),
            nodes.iter().map(ToString::to_string).collect(),
        ));
        self
    }

    /// Sets the value of a secret. The default is a made-up value.
    pub fn secret(mut self, name: &str, value: &str) -> Self {
        self.secrets.insert(name.into(), value.into());
        self
    }

    /// The value of each secret.
    pub fn secrets(&self) -> &BTreeMap<String, Vec<u8>> {
        &self.secrets
    }

    /// The secret has no value: the operator gives none, or no node stores one. The fake cluster generates none.
    pub fn without_secret(mut self, name: &str) -> Self {
        self.secrets.remove(name);
        self
    }

    /// Sets the content of an artifact. The default is its name.
    pub fn artifact(mut self, name: &str, content: &[u8]) -> Self {
        self.artifacts.insert(name.into(), content.into());
        self
    }

    /// The operator does not provide this artifact.
    pub fn without_artifact(mut self, name: &str) -> Self {
        self.artifacts.remove(name);
        self
    }

    /// Changes what the other plugins require and offer.
    pub fn given(mut self, change: impl FnOnce(&mut Given)) -> Self {
        change(&mut self.given);
        self
    }
}
