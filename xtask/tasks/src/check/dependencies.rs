//! Limits the number of crates, because each one makes builds slower, and checks their licences.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::build::{HOST, cargo};

/// Maximum number of crates from registries in a Linux build with tests. Raise it only for a crate that is worth its
/// build time. 72 are only for the agent. `Cargo.lock` keeps textwrap at 0.16.2, because 0.16.4 needs 21 more.
const MAX_CRATES: usize = 415;
/// Maximum number of crates that are built in several versions.
const MAX_DUPLICATES: usize = 14;

pub fn check(root: &Path) -> Result<()> {
    let output = cargo(root)
        .args(["metadata", "--format-version", "1", "--locked"])
        .args(["--filter-platform", HOST])
        .output()
        .context("running cargo metadata")?;
    let metadata: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        if let (Some(name), Some(version), Some(_)) = (
            package["name"].as_str(),
            package["version"].as_str(),
            package["source"].as_str(),
        ) {
            versions.entry(name).or_default().push(version);
        }
    }
    let crates: usize = versions.values().map(Vec::len).sum();
    let duplicates: Vec<String> = versions
        .iter()
        .filter(|(_, versions)| versions.len() > 1)
        .map(|(name, versions)| format!("{name} {}", versions.join(", ")))
        .collect();
    eprintln!(
        "   {crates} crates (limit {MAX_CRATES}), {} in several versions (limit {MAX_DUPLICATES})",
        duplicates.len()
    );
    ensure!(
        crates <= MAX_CRATES,
        "more crates than the limit; see `cargo tree --workspace`, or raise MAX_CRATES in xtask/tasks/src/check/dependencies.rs"
    );
    ensure!(
        duplicates.len() <= MAX_DUPLICATES,
        "more crates in several versions than the limit:\n  {}",
        duplicates.join("\n  ")
    );
    super::none(&super::licences::check(&metadata))
}
