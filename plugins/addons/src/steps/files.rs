//! Copies the chart and the values of each add-on to the node that runs Helm.

use crate::config::{Config, Entry, FOLDER, PROGRAM};
use arcus_kubernetes::yaml;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// What the node must have before Helm runs: the steps, and the files that they write.
#[derive(Default)]
pub struct Copied {
    pub steps: Vec<Planned>,
    pub files: Vec<FileSpec>,
}

pub fn script() -> FileSpec {
    let text = include_str!("../addon.sh").replace("# <drift.sh>\n", include_str!("../drift.sh"));
    file(PROGRAM).content(text).mode(0o700)
}

/// `charts` and the result have an item for each add-on. `secrets`: by their names.
pub fn plan(
    config: &Config,
    leader: &Node,
    charts: &[Observed<Option<FileFact>>],
    secrets: &BTreeMap<&str, Copied>,
    top: &Planned,
    plan: &mut Plan,
) -> Vec<Copied> {
    let parent = plan
        .directory("releases", leader, format!("{FOLDER}/releases"), 0o700)
        .after([top]);
    let mut all = Vec::new();
    for (entry, chart) in config.iter().zip(charts) {
        let (name, mut copied) = (&entry.name, Copied::default());
        let folder = plan
            .directory(&format!("folder-{name}"), leader, entry.folder(), 0o700)
            .after([&parent]);
        for (verb, wanted) in files(entry, chart.is_known_and(Option::is_some)) {
            let step = plan.file(&format!("{verb}-{name}"), leader, wanted.clone());
            copied.steps.push(step.after([&folder]));
            copied.files.push(wanted);
        }
        for secret in entry.given_secrets().into_iter().map(|it| &secrets[it]) {
            copied.steps.extend(secret.steps.clone());
            copied.files.extend(secret.files.clone());
        }
        all.push(copied);
    }
    all
}

/// Any other `type` is data, as in the Secrets of Argo CD.
fn secret((name, keys): (&String, &BTreeMap<String, String>)) -> Value {
    let mut keys = keys.clone();
    let mut object = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name } });
    if keys
        .get("type")
        .is_some_and(|it| it.starts_with("kubernetes.io/"))
    {
        object["type"] = json!(keys.remove("type"));
    }
    object["stringData"] = json!(keys);
    object
}

/// The files of an add-on, each with the verb of its step. `has_chart`: the node needs no download.
fn files(entry: &Entry, has_chart: bool) -> Vec<(String, FileSpec)> {
    let secrets = yaml::documents(&Vec::from_iter(entry.secrets.iter().map(secret)));
    let values = yaml::document(&Value::from(entry.values.clone()));
    let own = |name: &str| file(entry.path(name));
    let mut all = vec![
        ("values".into(), own("values.yaml").content(values)),
        ("secrets".into(), own("secrets.yaml").content(secrets)),
    ];
    for (place, artifact) in entry.values_artifacts().enumerate() {
        let values = own(&format!("values-{place}.yaml")).artifact(artifact);
        all.push((format!("file-{place}"), values));
    }
    if !(has_chart && entry.is_published()) {
        all.push((
            "chart".into(),
            own(&entry.file()).artifact(entry.artifact()),
        ));
    }
    all
}
