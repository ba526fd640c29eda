//! What the manifests of all plugins in this repository tell operators.

use std::path::Path;

use arcus_plan::manifest::Manifest;
use serde_json::Value;

pub fn manifests() -> Vec<Manifest> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let folders =
        ["plugins", "examples/plugins"].map(|folder| root.join(folder).read_dir().unwrap());
    let all: Vec<Manifest> = folders
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.join("manifest.toml").exists())
        .map(|path| Manifest::read(path).unwrap())
        .collect();
    assert!(all.len() > 15);
    all
}

#[test]
fn every_check_has_a_remedy() {
    for manifest in manifests() {
        for (id, title) in &manifest.checks {
            assert!(title.remedy.is_some(), "{}: {id}", manifest.name);
        }
    }
}

#[test]
fn every_pattern_is_described_in_words() {
    fn check(plugin: &str, schema: &Value) {
        assert!(
            !schema["pattern"].is_string() || schema["x-expected"].is_string(),
            "{plugin}: {schema}"
        );
        let keys = schema
            .as_object()
            .into_iter()
            .flat_map(|keys| keys.values());
        keys.chain(schema.as_array().into_iter().flatten())
            .for_each(|part| check(plugin, part));
    }
    for manifest in manifests() {
        check(&manifest.name, &manifest.schema);
    }
}
