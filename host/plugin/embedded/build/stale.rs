//! Finds results of earlier builds that do not belong to the present sources.

use std::fs;
use std::path::Path;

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
