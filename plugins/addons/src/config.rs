//! The section `addons` of the cluster file, and what it must not have.

use arcus_kubernetes::{addon, helm};
use arcus_sdk::prelude::*;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Settings of the plugin in the cluster file. `manifest.toml` describes them.
pub type Config = Vec<Entry>;

/// One chart or manifest.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    pub name: String,
    #[serde(default = "default_namespace")]
    pub namespace: String,
    chart: Option<String>,
    repository: Option<String>,
    version: Option<String>,
    manifest: Option<String>,
    #[serde(default)]
    pub values: Map<String, Value>,
    #[serde(default)]
    pub secrets: BTreeMap<String, Map<String, Value>>,
}

fn default_namespace() -> String {
    "default".into()
}

/// All texts in a value.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter().flat_map(texts).collect(),
        Value::Object(all) => all.values().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// The name in `<secret:NAME>`.
fn secret_in(text: &str) -> Option<&str> {
    let name = text.strip_prefix("<secret:")?.strip_suffix('>')?;
    let is_plain = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
    (name.starts_with(char::is_alphabetic) && name.len() <= 63 && name.bytes().all(is_plain))
        .then_some(name)
}

impl Entry {
    /// `host/engine/src/cluster/addons.rs` provides it under this name.
    pub fn artifact(&self) -> String {
        match (&self.chart, &self.version) {
            (Some(chart), Some(version)) => {
                format!("chart-{chart}-{}", version.trim_start_matches('v'))
            }
            _ => format!("addon-{}", self.name),
        }
    }

    /// Arcus downloads it, and the same name is always the same file.
    pub fn is_published(&self) -> bool {
        self.repository.is_some()
    }

    /// Name of the artifact on the node.
    pub fn file(&self) -> String {
        match self.manifest {
            Some(_) => "manifest.yaml".into(),
            None => self.artifact().replace('+', "_") + ".tgz",
        }
    }

    fn texts(&self) -> impl Iterator<Item = &str> {
        let secrets = self.secrets.values().flat_map(Map::values);
        self.values.values().chain(secrets).flat_map(texts)
    }

    /// The operator's secrets that it uses.
    pub fn given_secrets(&self) -> BTreeSet<&str> {
        self.texts().filter_map(secret_in).collect()
    }

    /// The key with a mistake, the mistake, and what to do.
    fn mistake(&self) -> Option<(&str, String, &str)> {
        let is_name = |it: &String| {
            it.len() <= 63
                && it
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        };
        let (key, what, help) = match (&self.chart, &self.manifest, &self.repository, &self.version)
        {
            (None, None, ..) => (
                "name",
                "has neither `chart` nor `manifest`",
                "add one of them",
            ),
            (Some(_), Some(_), ..) => (
                "manifest",
                "has both `chart` and `manifest`",
                "write two add-ons",
            ),
            (None, _, Some(_), _) => (
                "repository",
                "is a manifest, which has no repository",
                "download the file, and remove this line",
            ),
            (_, _, Some(_), None) => (
                "repository",
                "has a repository, but no `version`",
                "add the version; `helm search repo --versions` lists them",
            ),
            (_, _, None, Some(_)) => (
                "version",
                "has a version, but no `repository`",
                "add the repository, or remove this line",
            ),
            (Some(chart), _, Some(_), _) if !is_name(chart) => (
                "chart",
                "has a repository, so `chart` must be a name",
                "write the name of the chart alone, without `/`",
            ),
            (None, ..) if !self.values.is_empty() => (
                "values",
                "is a manifest, which has no values",
                "change the file, or use `secrets`",
            ),
            _ if self
                .texts()
                .any(|it| it.contains("<secret:") && secret_in(it).is_none()) =>
            {
                (
                    "name",
                    "has `<secret:` in a longer text, or with a wrong name",
                    "write `<secret:NAME>` as the whole value; NAME has lower-case letters, digits and dashes",
                )
            }
            _ => return None,
        };
        Some((key, format!("the add-on {} {what}", self.name), help))
    }
}

pub fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let mut found = Vec::from_iter(addon::offer(cluster, "an add-on").err());
    for (place, entry) in cluster.config.iter().enumerate() {
        let is_second = cluster.config[..place]
            .iter()
            .any(|it| it.name == entry.name);
        let second = is_second.then(|| {
            (
                "name",
                format!("two add-ons have the name {}", entry.name),
                "rename one",
            )
        });
        if let Some((key, message, help)) = second.or_else(|| entry.mistake()) {
            found.push(
                problem("addons.wrong-entry", message)
                    .at(format!("/{place}/{key}"))
                    .help(help),
            );
        }
    }
    found
}

/// What a bundle needs. Arcus finds the images of a manifest by itself.
pub fn downloads(cluster: &Cluster<Config>) -> DownloadSet {
    let (helm, mut all) = (
        format!("artifact:{}", helm::ARTIFACT),
        DownloadSet::default(),
    );
    let version = cluster
        .offers
        .kubernetes
        .as_ref()
        .map_or("", |it| &it.version);
    // A patch release changes no images, and must not ask for a new bundle.
    let minor = Vec::from_iter(version.split('.').take(2)).join(".");
    for entry in &cluster.config {
        let artifact = format!("artifact:{}", entry.artifact());
        if entry.manifest.is_some() {
            all.images.extend([helm.clone(), artifact]);
            continue;
        }
        let values = Value::from(entry.values.clone()).to_string();
        let words = [
            &helm,
            "template",
            &entry.name,
            &artifact,
            "--namespace",
            &entry.namespace,
        ];
        let options = [
            "--kube-version",
            &minor,
            "--skip-tests",
            "--skip-schema-validation",
            "--set-json",
            &values,
        ];
        all.image_lists.push(
            words
                .iter()
                .chain(&options)
                .map(ToString::to_string)
                .collect(),
        );
    }
    all
}
