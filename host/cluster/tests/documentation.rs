//! `docs/reference/cluster-file.md` names every role and every plugin.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use arcus_plan::manifest::Manifest;

const PAGE: &str = include_str!("../../../docs/reference/cluster-file.md");

/// Names and manifests of all plugins.
pub fn plugins() -> Vec<(String, Manifest)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../plugins");
    let entries = fs::read_dir(folder).expect("the plugins");
    entries
        .map(|entry| entry.expect("an entry"))
        .filter_map(|entry| {
            let name = entry.file_name().into_string().expect("a plain name");
            let is_plugin = entry.path().join("manifest.toml").exists();
            is_plugin.then(|| (name, Manifest::read(entry.path()).expect("a manifest")))
        })
        .collect()
}

#[test]
fn every_role_is_documented() {
    let plugins = plugins();
    let mut expected = BTreeSet::new();
    for (_, manifest) in &plugins {
        expected.extend(manifest.roles.keys().map(String::as_str));
    }
    assert!(expected.contains("storage"));
    let documented: BTreeSet<&str> = PAGE
        .split('`')
        .skip(1)
        .step_by(2)
        .flat_map(|code| code.split(|c: char| !c.is_ascii_alphanumeric() && c != '-'))
        .collect();
    let missing: Vec<_> = expected.difference(&documented).collect();
    assert!(
        missing.is_empty(),
        "add to docs/reference/cluster-file.md: {missing:?}"
    );
}

#[test]
fn every_plugin_with_a_section_is_linked() {
    let names: Vec<String> = plugins()
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| !name.starts_with("migrate-"))
        .collect();
    assert!(names.len() > 5, "{names:?}");
    for name in names {
        let link = format!("](../../plugins/{name}/README.md)");
        assert!(
            PAGE.contains(&link),
            "add {name} to docs/reference/cluster-file.md"
        );
    }
}
