//! Reads the files that settings name; see [`arcus_plan::marks`].

use std::io::Read as _;
use std::path::{Path, PathBuf};

use arcus_cluster::File;
use arcus_plan::marks::{FileContent, MarkedFile};
use cap_std::fs::Dir;
use libyaml_safer::{EventData, Parser};
use serde_json::Value;

use crate::cluster::plugins::PluginSet;
use crate::model::error::Error;

/// Largest file, in MiB.
pub const MAX_FILE: u64 = 16;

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
                Err(Unusable { path, why, help }) => {
                    let message = format!("{}: {why}", path.display());
                    let mistake = file.diagnose("config.unreadable", &at, message);
                    mistakes.push(
                        mistake.help(help.map_or_else(|| place(marked.content), String::from)),
                    );
                }
            }
        }
    }
    match mistakes.is_empty() {
        true => Ok(files),
        false => Err(Error::file(mistakes)),
    }
}

/// Replaces the path of this artifact with the digest of its content, in the settings that ask for that.
pub fn give_digest(plugins: &mut PluginSet, artifact: &str, content: &[u8]) {
    for instance in &mut plugins.instances {
        let files = instance.plugin.manifest().files.iter();
        for marked in files.filter(|it| it.digest && it.artifact == artifact) {
            let mut config: Value =
                serde_json::from_str(&instance.input.config).unwrap_or_default();
            if let Some(setting) = config.pointer_mut(&marked.pointer) {
                *setting = arcus_plan::file_match::digest(content).into();
                instance.input.config = config.to_string();
            }
        }
    }
}

struct Unusable {
    path: PathBuf,
    why: String,
    /// `None`: it belongs in another place.
    help: Option<&'static str>,
}

fn unusable(path: &Path, why: impl ToString) -> Unusable {
    Unusable {
        path: path.into(),
        why: why.to_string(),
        help: None,
    }
}

fn place(content: FileContent) -> String {
    let how = match content {
        FileContent::Text => "save the file there",
        FileContent::Certificates => "save the certificates there in PEM format",
        FileContent::Chart => {
            "create it with `helm pull` or `helm package`; or name its repository and version"
        }
        FileContent::Objects | FileContent::Values => "save the YAML file there",
    };
    format!("it must be in the folder of the cluster file, or below it; {how}")
}

fn read(folder: &Dir, file: &MarkedFile) -> Result<Vec<u8>, Unusable> {
    let path = Path::new(&file.path);
    if file.content != FileContent::Objects || !folder.is_dir(path) {
        return read_one(folder, path, file.content);
    }
    let mut all = Vec::new();
    for inner in manifests(folder, path)? {
        if !all.is_empty() {
            all.extend(b"\n---\n");
        }
        all.extend(read_one(folder, &inner, FileContent::Objects)?);
        if all.len() as u64 > MAX_FILE << 20 {
            return Err(unusable(
                path,
                format!("its files have more than {MAX_FILE} MiB"),
            ));
        }
    }
    match all.is_empty() {
        true => Err(unusable(
            path,
            "it has no file that ends in .yaml, .yml or .json",
        )),
        false => Ok(all),
    }
}

/// The files with objects in this folder and below it, in the order of their paths. Hidden ones do not count.
fn manifests(folder: &Dir, top: &Path) -> Result<Vec<PathBuf>, Unusable> {
    let mut all = Vec::new();
    for entry in folder.read_dir(top).map_err(|it| unusable(top, it))? {
        let entry = entry.map_err(|it| unusable(top, it))?;
        let path = top.join(entry.file_name());
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if name.starts_with('.') {
            continue;
        } else if name.starts_with("kustomization.y") {
            return Err(Unusable {
                help: Some("save the output of `kubectl kustomize`, and name that file"),
                ..unusable(&path, "Arcus does not run Kustomize")
            });
        } else if entry.file_type().is_ok_and(|it| it.is_dir()) {
            all.extend(manifests(folder, &path)?);
        } else if [".yaml", ".yml", ".json"]
            .iter()
            .any(|it| name.ends_with(it))
        {
            all.push(path);
        }
    }
    all.sort();
    Ok(all)
}

fn read_one(folder: &Dir, path: &Path, kind: FileContent) -> Result<Vec<u8>, Unusable> {
    // Opening a pipe could block.
    if folder.metadata(path).is_ok_and(|it| !it.is_file()) {
        return Err(unusable(path, "it is not a regular file"));
    }
    let mut content = Vec::new();
    let opened = folder.open(path);
    let read = opened.and_then(|it| it.take((MAX_FILE << 20) + 1).read_to_end(&mut content));
    if read.map_err(|it| unusable(path, it))? as u64 > MAX_FILE << 20 {
        return Err(unusable(path, format!("it is larger than {MAX_FILE} MiB")));
    }
    if kind == FileContent::Chart {
        let is_packed = content.starts_with(&[0x1f, 0x8b]);
        return is_packed
            .then_some(content)
            .ok_or_else(|| unusable(path, "it is no packed chart"));
    }
    let text = arcus_plan::text::decode(content);
    let has = |part: &str| text.contains(part);
    let why = match kind {
        _ if text.contains(char::REPLACEMENT_CHARACTER) => {
            return Err(Unusable {
                help: Some("save it as UTF-8"),
                ..unusable(path, "it is not UTF-8")
            });
        }
        FileContent::Certificates if has("PRIVATE KEY") => "it has a private key",
        FileContent::Certificates if !has("BEGIN CERTIFICATE") => "it has no certificate",
        FileContent::Objects if !has("kind") => "it has no objects of Kubernetes",
        FileContent::Objects | FileContent::Values if let Err(why) = check_yaml(&text) => {
            return Err(Unusable {
                help: Some("correct that line; Helm gets the file as it is"),
                ..unusable(path, why)
            });
        }
        _ => return Ok(text.into_bytes()),
    };
    Err(unusable(path, why))
}

/// Each document must be a mapping, or empty. The error has nothing of the text, which can have passwords.
fn check_yaml(text: &str) -> Result<(), String> {
    let (text, mut is_top) = (format!("{text}\n"), false);
    let mut parser = Parser::new();
    parser.set_input(text.as_bytes());
    for event in parser {
        let event = event.map_err(|error| match error.problem_mark() {
            Some(mark) => format!("line {}: {}", mark.line + 1, error.problem()),
            None => error.problem().into(),
        })?;
        if let EventData::Scalar { value, .. } = &event.data
            && arcus_contract::secret_name(value).is_some()
        {
            return Err(format!(
                "line {}: only `values` and `secrets` in the cluster file can have `<secret:NAME>`",
                event.start_mark.line + 1
            ));
        }
        let is_mapping = match &event.data {
            EventData::Scalar { value, .. } => ["", "~", "null"].contains(&value.as_str()),
            other => !matches!(other, EventData::SequenceStart { .. }),
        };
        if is_top && !is_mapping {
            return Err(format!(
                "line {}: expected keys with values",
                event.start_mark.line + 1
            ));
        }
        is_top = matches!(event.data, EventData::DocumentStart { .. });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAP: &str = "apiVersion: v1\nkind: ConfigMap\n";

    fn read_files(files: &[(&str, &str)]) -> Result<String, String> {
        let top = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(top.path().join("app/b")).unwrap();
        for (name, text) in files {
            std::fs::write(top.path().join("app").join(name), text).unwrap();
        }
        let file = MarkedFile {
            artifact: String::new(),
            path: "app".into(),
            pointer: String::new(),
            content: FileContent::Objects,
            digest: false,
        };
        let folder = Dir::open_ambient_dir(top.path(), cap_std::ambient_authority()).unwrap();
        match read(&folder, &file) {
            Ok(bytes) => Ok(String::from_utf8(bytes).unwrap()),
            Err(it) => Err(format!("{}: {}", it.path.display(), it.why)),
        }
    }

    #[test]
    fn a_folder_gives_its_manifests_in_order() {
        let files = [
            ("c.yml", "\u{feff}kind: C"),
            ("b/1.JSON", "{\n\t\"kind\": \"B\"\n}"),
            ("a.yaml", "kind: A # last"),
            (".a.yaml", "["),
            ("README.md", "["),
        ];
        let all = "kind: A # last\n---\n{\n\t\"kind\": \"B\"\n}\n---\nkind: C";
        assert_eq!(read_files(&files).unwrap(), all);
        assert!(
            read_files(&files[3..])
                .unwrap_err()
                .starts_with("app: it has no file")
        );
        let refused = read_files(&[("b/kustomization.yaml", MAP)]).unwrap_err();
        assert!(refused.ends_with("Arcus does not run Kustomize"));
    }

    #[test]
    fn only_what_helm_cannot_read_is_refused_and_has_its_line() {
        for good in [
            "args: [\n\"a\"\n]",
            "a: \"one\ntwo\"",
            "a: |\n  x\n  \ty",
            "---\n---\n# none",
            "a: 1\r\na: 2",
        ] {
            assert_eq!(
                read_files(&[("a.yaml", &format!("{MAP}{good}"))]).err(),
                None,
                "{good}"
            );
        }
        for (bad, line) in [
            ("a:\n\tb: hunter2", 4),
            ("a: hunter2: b", 3),
            ("---\n- hunter2", 4),
            ("a: b\npassword: <secret:hunter2>", 4),
            ("---\nword：hunter2", 4),
        ] {
            let said =
                read_files(&[("a.yaml", MAP), ("b/c.yaml", &format!("{MAP}{bad}"))]).unwrap_err();
            assert!(
                said.starts_with(&format!("app/b/c.yaml: line {line}: ")),
                "{said}"
            );
            assert!(!said.contains("hunter2"), "{said}");
        }
    }
}
