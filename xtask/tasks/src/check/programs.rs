//! Finds tests that cargo would not build, because a crate has fewer test programs than usual.

use std::fs;
use std::path::Path;

use anyhow::Result;

/// With `autotests = false`, each file in `tests/` must be a module of `tests/main.rs`. With `test = false`, no file in
/// `src/` may have a test.
pub fn check(root: &Path) -> Result<Vec<String>> {
    let sources = super::files(root, &["*.rs"])?;
    let read = |path: &str| fs::read_to_string(root.join(path));
    let mut findings = Vec::new();
    for manifest in super::files(root, &["*/Cargo.toml"])? {
        let (folder, text) = (manifest.trim_end_matches("Cargo.toml"), read(&manifest)?);
        let has = |setting: &str| text.lines().any(|line| line == setting);
        for path in &sources {
            let own = path.strip_prefix(folder).unwrap_or_default();
            if has("test = false")
                && own.starts_with("src/")
                && read(path)?.contains("#[cfg(test)]")
            {
                findings.push(format!(
                    "{path}: its tests never run; remove `test = false` from {manifest}"
                ));
            }
            let module = own
                .strip_prefix("tests/")
                .map(|it| it.trim_end_matches(".rs"));
            if let Some(module) = module.filter(|it| !it.contains('/') && *it != "main")
                && has("autotests = false")
                && !read(&format!("{folder}tests/main.rs"))?.contains(&format!("\nmod {module};"))
            {
                findings.push(format!(
                    "{path}: its tests never run; add `mod {module};` to main.rs beside it"
                ));
            }
        }
    }
    Ok(findings)
}
