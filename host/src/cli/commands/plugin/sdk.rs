//! The copy of the SDK that `arcus plugin new` puts into a crate, so that the crate needs no sources of Arcus.

use arcus_embedded::sdk_files;
use toml::{Table, Value};

/// Folder of the copy, in the new crate.
pub const FOLDER: &str = "arcus-sdk";

/// The files of the copy, with their paths in the new crate.
pub fn files() -> Vec<(String, String)> {
    let copy = |&(path, text): &(&str, &str)| match path {
        // The versions that the SDK was tested with. Cargo removes those that the crate does not need.
        "Cargo.lock" => (path.to_owned(), text.to_owned()),
        "Cargo.toml" => (format!("{FOLDER}/{path}"), workspace(text)),
        _ if path.ends_with("/Cargo.toml") => (format!("{FOLDER}/{path}"), package(text)),
        _ => (format!("{FOLDER}/{path}"), text.to_owned()),
    };
    sdk_files().iter().map(copy).collect()
}

/// The repository's workspace without the crates that are not copied. The SDK inherits versions from it.
fn workspace(text: &str) -> String {
    let mut manifest = parse(text);
    manifest.retain(|key, _| key == "workspace");
    if let Some(Value::Table(workspace)) = manifest.get_mut("workspace") {
        workspace.insert(
            "members".into(),
            vec!["sdk", "sdk/kubernetes", "sdk/network"].into(),
        );
        if let Some(Value::Table(dependencies)) = workspace.get_mut("dependencies") {
            dependencies.retain(|_, dependency| {
                let path = dependency.get("path").and_then(Value::as_str);
                path.is_none_or(|path| path.starts_with("sdk"))
            });
        }
    }
    manifest.to_string()
}

/// A crate of the SDK without what only its own tests need.
fn package(text: &str) -> String {
    let mut manifest = parse(text);
    manifest.remove("dev-dependencies");
    manifest.to_string()
}

fn parse(text: &str) -> Table {
    text.parse().expect("cargo has built Arcus with this file")
}
