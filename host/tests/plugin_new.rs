//! `arcus plugin new` without the sources of Arcus. `tests/tests/plugins/author.rs` builds the crate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::common::Folder;

const NEW: [&str; 5] = ["plugin", "new", "--concern", "storage", "shelf"];

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found
}

#[test]
fn new_crate_uses_no_path_outside_its_folder() {
    let folder = Folder::new();
    let ran = folder.run(&NEW);
    assert_eq!(ran.code, 0, "{ran:?}");
    // The crate must also work in another place.
    let moved = folder.path().canonicalize().unwrap().join("moved");
    fs::rename(folder.path().join("storage-shelf"), &moved).unwrap();
    let sdk = repository().join("sdk").display().to_string();
    for path in files(&moved) {
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains(&format!("\"{sdk}")), "{}", path.display());
    }
    let tree = Command::new(env!("CARGO"))
        .current_dir(&moved)
        .args(["tree", "--offline", "--prefix", "none"])
        .output()
        .unwrap();
    assert!(tree.status.success(), "{tree:?}");
    let tree = String::from_utf8(tree.stdout).unwrap();
    for name in [
        "arcus-sdk ",
        "arcus-contract ",
        "arcus-plan ",
        "arcus-settings ",
        "arcus-kubernetes ",
        "arcus-network ",
    ] {
        let line = tree.lines().find(|line| line.starts_with(name));
        let inside = format!("({}/arcus-sdk/", moved.display());
        assert!(line.is_some_and(|line| line.contains(&inside)), "{tree}");
    }
    for path in [
        "wit/worlds.wit",
        "sdk/src/fake/lab.rs",
        "sdk/kubernetes/src/test_app.yaml",
        "sdk/network/src/daemon_set/reset.sh",
    ] {
        assert_eq!(
            fs::read(moved.join("arcus-sdk").join(path)).unwrap(),
            fs::read(repository().join(path)).unwrap()
        );
    }
}

#[test]
fn given_sdk_is_not_copied() {
    let sdk = repository().join("sdk").canonicalize().unwrap();
    for (given, key) in [
        (sdk.to_str().unwrap(), "path"),
        ("https://example.org/arcus", "git"),
    ] {
        let folder = Folder::new();
        let ran = folder.run(&[&NEW[..], &["--sdk", given]].concat());
        assert_eq!(ran.code, 0, "{ran:?}");
        let manifest = folder.read("storage-shelf/Cargo.toml");
        assert!(
            manifest.contains(&format!("{key} = {given:?}")),
            "{manifest}"
        );
        assert!(!folder.path().join("storage-shelf/arcus-sdk").exists());
    }
}
