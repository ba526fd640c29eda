//! Finds results of earlier builds that do not belong to the present sources.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest as _, Sha256};

/// How the plugins in `target/plugins/` differ from their sources.
#[derive(Default)]
pub struct State {
    /// Names of plugins that have a crate, but no component.
    pub missing: Vec<String>,
    /// Names of plugins whose sources have changed.
    pub outdated: Vec<String>,
    /// The files that were compared.
    pub sources: BTreeSet<PathBuf>,
}

/// Compares the repository `root` with the files `NAME.sources` in `built`. Each line there has a digest and a path.
pub fn compare(root: &Path, built: &Path) -> State {
    let mut state = State::default();
    for name in names(root) {
        let component = built.join(&name).with_extension("wasm");
        if !component.is_file() {
            state.missing.push(name);
            continue;
        }
        let list = fs::read_to_string(component.with_extension("sources")).unwrap_or_default();
        let mut same = !list.is_empty();
        for (digest, path) in list.lines().filter_map(|line| line.split_once("  ")) {
            let path = root.join(path);
            same &= fs::read(&path).is_ok_and(|now| format!("{:x}", Sha256::digest(now)) == digest);
            state.sources.insert(path);
        }
        if !same {
            state.outdated.push(name);
        }
    }
    state
}

/// Refuses to build a checkout of `cargo install --git` in a folder where other sources were built. Cargo assumes that
/// its checkouts never change, so it would keep crates and plugins of the earlier commit.
///
/// # Errors
/// If `out` was used for another `root`.
pub fn require_same_checkout(root: &Path, out: &Path) -> Result<(), String> {
    let (record, now) = (out.join("root"), root.display().to_string());
    if root.join(".cargo-ok").exists()
        && let Ok(earlier) = fs::read_to_string(&record)
        && earlier != now
    {
        return Err(format!(
            "the target folder has a build of {earlier}, and cargo would reuse parts of it\n\
             add `--target-dir \"$(mktemp -d)\"` to `cargo install`"
        ));
    }
    fs::write(record, now).expect("OUT_DIR can be written");
    Ok(())
}

fn names(root: &Path) -> BTreeSet<String> {
    fs::read_dir(root.join("plugins"))
        .expect("plugins/ is part of the sources")
        .map(|entry| entry.expect("plugins/ can be read"))
        .filter(|entry| entry.path().join("manifest.toml").is_file())
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}
