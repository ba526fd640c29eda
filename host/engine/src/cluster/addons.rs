//! The section `addons` names files, charts and secrets that no manifest can list. Its plugin gets exactly those.

use std::io::Read as _;

use arcus_cluster::File;
use arcus_plan::manifest::{Concern, Manifest, Publisher, Secret};
use cap_std::fs::Dir;
use serde::Deserialize;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Fault;

/// Largest file of an add-on, in MiB.
const MAX_FILE: u64 = 16;

/// `plugins/addons/src/config.rs` gives the artifacts the same names.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    name: String,
    chart: Option<String>,
    manifest: Option<String>,
    repository: Option<String>,
    version: String,
}

fn entries(manifest: &Manifest, config: &str) -> Vec<Entry> {
    match manifest.concern {
        Concern::Addons => serde_json::from_str(config).unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// Adds the artifacts and secrets of the section to the manifest of its plugin.
pub fn permit(manifest: &mut Manifest, config: &str) {
    for entry in entries(manifest, config) {
        let mut name = format!("addon-{}", entry.name);
        if let (Some(chart), Some(page)) = (entry.chart, entry.repository) {
            let version = entry.version.trim_start_matches('v').to_owned();
            name = format!("chart-{chart}-{version}");
            let publisher = Publisher {
                url: format!("{}/index.yaml", page.trim_end_matches('/')),
                page,
                version,
                setting: None,
                checksum: None,
                chart: Some(chart),
                member: None,
            };
            manifest.publishers.insert(name.clone(), publisher);
        }
        manifest.permissions.artifacts.push(name);
    }
    if manifest.concern == Concern::Addons {
        let rests = config.split("\"<secret:").skip(1);
        for (name, _) in rests.filter_map(|rest| rest.split_once(">\"")) {
            let given = Secret::Operator {
                pattern: None,
                expected: None,
            };
            manifest.permissions.secrets.insert(name.into(), given);
        }
    }
}

/// The charts and manifests in the folder of the cluster file, by the names of their artifacts.
pub fn files(
    plugins: &PluginSet,
    file: &File,
    folder: &Dir,
) -> Result<Vec<(String, Vec<u8>)>, Fault> {
    let all = plugins.instances.iter();
    let all = all.flat_map(|it| entries(it.plugin.manifest(), &it.input.config));
    let (mut files, mut mistakes) = (Vec::new(), Vec::new());
    for (place, entry) in all.enumerate() {
        let (key, path, help) = match (entry.manifest, entry.chart, entry.repository) {
            (Some(path), ..) => ("manifest", path, "save the YAML file there"),
            (_, Some(path), None) => (
                "chart",
                path,
                "create it with `helm pull` or `helm package`; or write `repository` and `version`",
            ),
            _ => continue,
        };
        match read(folder, &path, key == "chart") {
            Ok(content) => files.push((format!("addon-{}", entry.name), content)),
            Err(why) => {
                let (pointer, message) =
                    (format!("/addons/{place}/{key}"), format!("{path}: {why}"));
                let help =
                    format!("it must be in the folder of the cluster file, or below it; {help}");
                mistakes.push(
                    file.diagnose("addons.unreadable", &pointer, message)
                        .help(help),
                );
            }
        }
    }
    match mistakes.is_empty() {
        true => Ok(files),
        false => Err(Fault::file(mistakes)),
    }
}

fn read(folder: &Dir, path: &str, is_chart: bool) -> Result<Vec<u8>, String> {
    let mut content = Vec::new();
    let opened = folder.open(path);
    let read = opened.and_then(|it| it.take((MAX_FILE << 20) + 1).read_to_end(&mut content));
    if read.map_err(|error| error.to_string())? as u64 > MAX_FILE << 20 {
        return Err(format!("it is larger than {MAX_FILE} MiB"));
    }
    match is_chart {
        true if !content.starts_with(&[0x1f, 0x8b]) => Err("it is no packed chart".into()),
        false if !str::from_utf8(&content).is_ok_and(|it| it.contains("kind")) => {
            Err("it has no objects of Kubernetes in UTF-8".into())
        }
        _ => Ok(content),
    }
}
