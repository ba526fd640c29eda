//! Reads the files that settings name; see [`arcus_plan::marks`].

use std::io::Read as _;

use arcus_cluster::File;
use arcus_plan::marks::{FileContent, MarkedFile};
use cap_std::fs::Dir;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Error;

/// Largest file, in MiB.
const MAX_FILE: u64 = 16;

/// The contents of all files, by the names of their artifacts.
pub fn read_all(
    plugins: &PluginSet,
    file: &File,
    folder: &Dir,
) -> Result<Vec<(String, Vec<u8>)>, Error> {
    let manifests = plugins.manifests();
    let artifacts = manifests.values().flat_map(|it| &it.permissions.artifacts);
    let (mut files, mut mistakes) = (Vec::new(), Vec::new());
    for instance in &plugins.instances {
        let manifest = instance.plugin.manifest();
        for marked in &manifest.files {
            let (name, at) = (
                &marked.artifact,
                format!("{}{}", instance.pointer, marked.pointer),
            );
            // No other plugin may get this file, whether it asks for it or expects another one.
            if artifacts.clone().filter(|it| *it == name).count() > 1 {
                let message = format!("another setting or plugin also has an artifact `{name}`");
                let help = "rename this entry; `arcus plugin inspect NAME` lists the artifacts of a plugin";
                mistakes.push(
                    file.diagnose("config.artifact-twice", &at, message)
                        .help(help),
                );
                continue;
            }
            match read(folder, marked) {
                Ok(content) => files.push((name.clone(), content)),
                Err(why) => {
                    let message = format!("{}: {why}", marked.path);
                    let mistake = file.diagnose("config.unreadable", &at, message);
                    mistakes.push(mistake.help(help(marked.content)));
                }
            }
        }
    }
    match mistakes.is_empty() {
        true => Ok(files),
        false => Err(Error::file(mistakes)),
    }
}

fn help(content: FileContent) -> String {
    let how = match content {
        FileContent::Text => "save the file there",
        FileContent::Certificates => "save the certificates there in PEM format",
        FileContent::Chart => {
            "create it with `helm pull` or `helm package`; or name its repository and version"
        }
        FileContent::Objects => "save the YAML file there",
    };
    format!("it must be in the folder of the cluster file, or below it; {how}")
}

fn read(folder: &Dir, file: &MarkedFile) -> Result<Vec<u8>, String> {
    // Opening a pipe could block.
    if folder.metadata(&file.path).is_ok_and(|it| !it.is_file()) {
        return Err("it is not a regular file".into());
    }
    let mut content = Vec::new();
    let opened = folder.open(&file.path);
    let read = opened.and_then(|it| it.take((MAX_FILE << 20) + 1).read_to_end(&mut content));
    if read.map_err(|error| error.to_string())? as u64 > MAX_FILE << 20 {
        return Err(format!("it is larger than {MAX_FILE} MiB"));
    }
    if file.content == FileContent::Chart {
        let is_packed = content.starts_with(&[0x1f, 0x8b]);
        return is_packed
            .then_some(content)
            .ok_or_else(|| "it is no packed chart".into());
    }
    let text = arcus_plan::text::decode(content);
    let has = |part: &str| text.contains(part);
    let why = match file.content {
        _ if text.contains(char::REPLACEMENT_CHARACTER) => "it is not UTF-8",
        FileContent::Certificates if has("PRIVATE KEY") => "it has a private key",
        FileContent::Certificates if !has("BEGIN CERTIFICATE") => "it has no certificate",
        FileContent::Objects if !has("kind") => "it has no objects of Kubernetes",
        _ => return Ok(text.into_bytes()),
    };
    Err(why.into())
}
