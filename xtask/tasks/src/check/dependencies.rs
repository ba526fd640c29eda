//! Checks the licences of all crates from registries.

use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::build::{HOST, cargo};

pub fn check(root: &Path) -> Result<()> {
    let output = cargo(root)
        .args(["metadata", "--format-version", "1", "--locked"])
        .args(["--filter-platform", HOST])
        .output()
        .context("running cargo metadata")?;
    let metadata: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
    super::none(&super::licences::check(&metadata))
}
