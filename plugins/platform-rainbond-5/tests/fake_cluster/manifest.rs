//! What the manifest says about other plugins.

use std::path::Path;

use arcus_plan::manifest::Manifest;

#[test]
fn lines_of_the_acceptance_page_name_existing_checks() {
    let plugins = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let manifests: Vec<Manifest> = std::fs::read_dir(plugins)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.join("manifest.toml").exists())
        .map(|path| Manifest::read(path).unwrap())
        .collect();
    let own = manifests
        .iter()
        .find(|manifest| manifest.name == "platform-rainbond-5")
        .unwrap();
    assert!(!own.acceptance.is_empty());
    for listed in own.acceptance.iter().flat_map(|line| &line.checks) {
        let (concern, id) = listed.split_once('/').expect(listed);
        let exists = manifests.iter().any(|manifest| {
            manifest.concern.as_str() == concern && manifest.checks.contains_key(id)
        });
        assert!(exists, "no plugin has the check {listed}");
    }
}
