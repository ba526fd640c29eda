//! The section `addons` of the cluster file, and what it must not have.

use arcus_kubernetes::{addon, helm};
use arcus_sdk::prelude::*;
use arcus_sdk::secret_name;
use serde_json::Value;
use std::collections::BTreeSet;

pub const FOLDER: &str = "/var/lib/arcus-addons";
pub const PROGRAM: &str = "/var/lib/arcus-addons/addon";
pub const HELM: &str = "/var/lib/arcus-addons/helm";

arcus_sdk::settings!();

/// All texts in a value.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter().flat_map(texts).collect(),
        Value::Object(all) => all.values().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

impl Entry {
    /// The marks in `manifest.toml` give it this name.
    pub fn artifact(&self) -> String {
        match (&self.chart, &self.version) {
            (Some(chart), Some(version)) => {
                format!("chart-{chart}-{}", version.trim_start_matches('v'))
            }
            _ => format!("addon-{}", self.name),
        }
    }

    pub fn values_artifacts(&self) -> impl Iterator<Item = String> {
        (0..self.values_files.len()).map(|place| format!("values-{}-{place}", self.name))
    }

    /// Its folder on the node.
    pub fn folder(&self) -> String {
        format!("{FOLDER}/releases/{}", self.name)
    }

    pub fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.folder())
    }

    /// `NAMESPACE/NAME`.
    pub fn release(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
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
        let secrets = self.secrets.values().flat_map(|it| it.values());
        self.values
            .values()
            .flat_map(texts)
            .chain(secrets.map(String::as_str))
    }

    /// The operator's secrets that it uses.
    pub fn given_secrets(&self) -> BTreeSet<&str> {
        self.texts().filter_map(secret_name).collect()
    }

    /// A mistake in where it comes from: the key, the mistake, and what to do.
    fn wrong_source(&self) -> Option<(&str, &str, &str)> {
        let is_name = |it: &String| {
            it.len() <= 63
                && it
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        };
        Some(
            match (&self.chart, &self.manifest, &self.repository, &self.version) {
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
                (Some(chart), ..) if chart.contains("://") => (
                    "chart",
                    "has a URL as its `chart`",
                    "write the last part as `chart`, the rest as `repository`, and add `version`",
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
                _ => return None,
            },
        )
    }

    /// The same for values and secrets.
    fn wrong_value(&self) -> Option<(&str, &str, &str)> {
        let is_partial = |it: &str| it.contains("<secret:") && secret_name(it).is_none();
        let no_values = |key| {
            (
                key,
                "is a manifest, which has no values",
                "change the file, or use `secrets`",
            )
        };
        Some(match (&self.manifest, &self.login) {
            (Some(_), _) if !self.values.is_empty() => no_values("values"),
            (Some(_), _) if !self.values_files.is_empty() => no_values("values-files"),
            (_, Some(_)) if !self.is_published() => (
                "login",
                "has a login, but no `repository`",
                "remove the login",
            ),
            // The error shows its line, so it does not point at the password.
            (_, Some(login)) if secret_name(&login.password).is_none() => (
                "name",
                "has its password in the cluster file",
                "write `password: <secret:NAME>`, and add `--secret NAME=prompt`",
            ),
            _ if self.texts().any(is_partial) => (
                "name",
                "has `<secret:` in a longer text, or with a wrong name",
                "write `<secret:NAME>` as the whole value; NAME has lower-case letters, digits and dashes",
            ),
            _ => return None,
        })
    }

    fn mistake(&self) -> Option<(&str, String, &str)> {
        let (key, what, help) = self.wrong_source().or_else(|| self.wrong_value())?;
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
        let files = entry
            .values_artifacts()
            .flat_map(|it| ["--values".into(), format!("artifact:{it}")]);
        let words = words.iter().chain(&options).map(ToString::to_string);
        all.image_lists.push(words.chain(files).collect());
    }
    all
}
