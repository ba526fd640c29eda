//! `arcus plugin new`: creates a plugin's crate that builds, passes its tests and plans one step.

use std::path::{Path, PathBuf};

use arcus_engine::{Error, Kind};
use arcus_plan::manifest::{Concern, Manifest};

use super::{add, sdk};
use crate::cli::Context;
use crate::cli::args::{NewConcern, PluginNew};
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Templates of files that are the same for all concerns.
const COMMON: [(&str, &str); 3] = [
    (
        "Cargo.toml",
        include_str!("../../../../../sdk/templates/crate/Cargo.toml.in"),
    ),
    (
        "README.md",
        include_str!("../../../../../sdk/templates/crate/README.md.in"),
    ),
    (
        ".gitignore",
        include_str!("../../../../../sdk/templates/crate/gitignore.in"),
    ),
];

macro_rules! template {
    ($concern:literal) => {
        [
            (
                "manifest.toml",
                include_str!(concat!(
                    "../../../../../sdk/templates/",
                    $concern,
                    "/manifest.toml.in"
                )),
            ),
            (
                "src/lib.rs",
                include_str!(concat!(
                    "../../../../../sdk/templates/",
                    $concern,
                    "/lib.rs.in"
                )),
            ),
            (
                "tests/properties.rs",
                include_str!(concat!(
                    "../../../../../sdk/templates/",
                    $concern,
                    "/properties.rs.in"
                )),
            ),
            (
                "world.toml",
                include_str!(concat!(
                    "../../../../../sdk/templates/",
                    $concern,
                    "/world.toml.in"
                )),
            ),
        ]
    };
}

/// Name of each preflight plugin. A cluster has only one, so it needs no name of its own.
const PREFLIGHT: &str = "preflight";

pub fn run(context: &Context, args: &PluginNew) -> Result<(), Error> {
    let (concern, files) = match args.concern {
        NewConcern::Storage => (Concern::Storage, template!("storage")),
        NewConcern::Network => (Concern::Network, template!("network")),
        NewConcern::Gateway => (Concern::Gateway, template!("gateway")),
        NewConcern::Kubernetes => (Concern::Kubernetes, template!("kubernetes")),
        NewConcern::Ingress => (Concern::Ingress, template!("ingress")),
        NewConcern::Backup => (Concern::Backup, template!("backup")),
        NewConcern::Platform => (Concern::Platform, template!("platform")),
        NewConcern::Preflight => (Concern::Preflight, template!("preflight")),
    };
    let names = Names::of(concern, &args.name);
    let sdk = args.sdk.as_deref().map_or(Ok(Sdk::Copy), given_sdk)?;
    let manifest = files
        .iter()
        .find(|(path, _)| *path == "manifest.toml")
        .map(|(_, text)| *text)
        .unwrap_or_default();
    let manifest = Manifest::from_toml(&names.fill(manifest, &sdk, "")).map_err(|error| {
        Error::new(
            Kind::Input,
            "plugin.name",
            format!("`{}` is not a valid plugin name: {error}", args.name),
        )
        .help("use lower-case letters, digits and dashes, e.g. `moosefs`")
    })?;
    let usage = names.usage(&manifest);
    let mut filled: Vec<(String, String)> = COMMON
        .iter()
        .chain(&files)
        .map(|(path, text)| ((*path).to_owned(), names.fill(text, &sdk, &usage)))
        .collect();
    if matches!(sdk, Sdk::Copy) {
        filled.extend(sdk::files());
    }
    let folder = PathBuf::from(&names.krate);
    let failed = |path: &Path, error: &std::io::Error| {
        Error::new(
            Kind::Input,
            "plugin.not-written",
            format!("cannot write {}: {error}", path.display()),
        )
        .help("choose another name or folder")
    };
    // `create_dir` fails if the folder exists, so no file is overwritten.
    std::fs::create_dir(&folder).map_err(|error| failed(&folder, &error))?;
    for (path, text) in &filled {
        let path = folder.join(path);
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent).map_err(|error| failed(parent, &error))?;
        }
        std::fs::write(&path, text).map_err(|error| failed(&path, &error))?;
    }
    // Use the dependency versions that the SDK was tested with. Cargo removes those that this crate does not need.
    if let Sdk::Path(sdk) = &sdk
        && let Some(lock) = sdk
            .parent()
            .map(|root| root.join("Cargo.lock"))
            .filter(|lock| lock.is_file())
    {
        let to = folder.join("Cargo.lock");
        std::fs::copy(&lock, &to).map_err(|error| failed(&to, &error))?;
    }
    let console = &context.console;
    console.report("written", &folder.display().to_string());
    console.report("plugin", &names.name);
    console.data(safe!(
        "{}: a plugin for {}, in {}",
        Untrusted::word(&names.name),
        concern.as_str(),
        Untrusted::word(&folder.display().to_string())
    ));
    console.data(safe!(
        "next: cd {}, cargo test, arcus plugin build",
        Untrusted::word(&folder.display().to_string())
    ));
    Ok(())
}

enum Sdk {
    /// The SDK of this binary, in a folder of the new crate.
    Copy,
    Path(PathBuf),
    Git(String),
}

fn given_sdk(given: &str) -> Result<Sdk, Error> {
    if given.contains("://") {
        return Ok(Sdk::Git(given.to_owned()));
    }
    let not_found = |message: String| {
        Error::new(Kind::Input, "plugin.no-sdk", message).help(
            "leave out --sdk, or give the folder `sdk` of Arcus's sources, or the URL of their git repository",
        )
    };
    let path = Path::new(given)
        .canonicalize()
        .map_err(|error| not_found(format!("cannot read the SDK in {given}: {error}")))?;
    let cargo = std::fs::read(path.join("Cargo.toml"))
        .map(arcus_plan::text::decode)
        .map_err(|error| not_found(format!("{given} is not the SDK: Cargo.toml: {error}")))?;
    if cargo.contains("name = \"arcus-sdk\"") {
        Ok(Sdk::Path(path))
    } else {
        Err(not_found(format!(
            "{given} is not the SDK: its Cargo.toml describes another crate"
        )))
    }
}

struct Names {
    concern: &'static str,
    /// Name of the plugin: `storage-shelf`.
    name: String,
    /// Name of its crate and folder: `storage-shelf`.
    krate: String,
    /// Name without the concern: `shelf`.
    own: String,
}

impl Names {
    fn of(concern: Concern, given: &str) -> Self {
        let prefix = format!("{}-", concern.as_str());
        let own = given.strip_prefix(&prefix).unwrap_or(given).to_owned();
        let krate = format!("{prefix}{own}");
        let name = if concern == Concern::Preflight {
            PREFLIGHT.to_owned()
        } else {
            krate.clone()
        };
        Self {
            concern: concern.as_str(),
            name,
            krate,
            own,
        }
    }

    /// How to use the plugin in a cluster file, for its README.
    fn usage(&self, manifest: &Manifest) -> String {
        let line = add::example(manifest)
            .unwrap_or_else(|| format!("plugins: {{ {PREFLIGHT}: ./plugins/{PREFLIGHT}.wasm }}"));
        format!("`{line}` in the cluster file")
    }

    /// Replaces the `@…@` marks of a template.
    fn fill(&self, text: &str, sdk: &Sdk, usage: &str) -> String {
        let source = |below: &str| match sdk {
            Sdk::Copy => format!("path = \"{}/sdk{below}\"", sdk::FOLDER),
            Sdk::Path(path) => format!("path = {:?}", format!("{}{below}", path.display())),
            Sdk::Git(url) => format!("git = {url:?}"),
        };
        let lib = self.krate.replace('-', "_");
        let words: [(&str, &str); 9] = [
            ("@name@", &self.name),
            ("@crate@", &self.krate),
            ("@lib@", &lib),
            ("@own@", &self.own),
            ("@concern@", self.concern),
            ("@sdk@", &source("")),
            ("@sdk-kubernetes@", &source("/kubernetes")),
            ("@sdk-network@", &source("/network")),
            ("@use@", usage),
        ];
        words.iter().fold(text.to_owned(), |text, (mark, word)| {
            text.replace(mark, word)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_have_no_marks_left_and_a_valid_manifest() {
        let templates = [
            (Concern::Storage, template!("storage")),
            (Concern::Network, template!("network")),
            (Concern::Gateway, template!("gateway")),
            (Concern::Kubernetes, template!("kubernetes")),
            (Concern::Ingress, template!("ingress")),
            (Concern::Backup, template!("backup")),
            (Concern::Platform, template!("platform")),
            (Concern::Preflight, template!("preflight")),
        ];
        for (concern, files) in templates {
            let names = Names::of(concern, "shelf");
            for (path, text) in COMMON.iter().chain(&files) {
                let filled = names.fill(text, &Sdk::Git("https://example.org/arcus".into()), "so");
                assert!(!filled.contains('@'), "{concern:?} {path}: {filled}");
                if *path == "manifest.toml" {
                    let manifest = Manifest::from_toml(&filled).unwrap();
                    assert_eq!(manifest.concern, concern);
                    // The line in the README must contain all required settings.
                    let usage = names.usage(&manifest);
                    let required = manifest.schema["required"]
                        .as_array()
                        .cloned()
                        .unwrap_or_default();
                    assert!(
                        required
                            .iter()
                            .all(|key| usage.contains(&format!("{}: …", key.as_str().unwrap()))),
                        "{usage}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_name_may_be_given_with_or_without_its_concern() {
        for given in ["shelf", "storage-shelf"] {
            let names = Names::of(Concern::Storage, given);
            assert_eq!(
                (
                    names.name.as_str(),
                    names.krate.as_str(),
                    names.own.as_str()
                ),
                ("storage-shelf", "storage-shelf", "shelf")
            );
        }
        assert_eq!(Names::of(Concern::Preflight, "site").name, "preflight");
    }
}
