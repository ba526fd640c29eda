//! Checks that the manifest has a title for every check.

use std::collections::BTreeSet;

use arcus_contract::checks::{Check, Witness};

use super::Denial;
use crate::manifest::Manifest;

/// Checks that the manifest has a title for the results of `verify` or `inspect`.
///
/// # Errors
/// A denial for each id without a title.
pub fn checks(
    manifest: &Manifest,
    checks: &[Check],
    witnesses: &[Witness],
) -> Result<(), Vec<Denial>> {
    let ids = checks
        .iter()
        .map(|check| &check.id)
        .chain(witnesses.iter().map(|witness| &witness.id));
    let untitled: BTreeSet<&String> = ids
        .filter(|id| !manifest.checks.contains_key(*id))
        .collect();
    // Plugins of release 1 return the titles with their checks.
    if untitled.is_empty() || manifest.release_1.is_some() {
        return Ok(());
    }
    let denial = |id: &String| Denial {
        plugin: manifest.name.clone(),
        step: String::new(),
        permission: None,
        reason: format!("`[checks]` in its manifest has no title for the check `{id}`"),
    };
    Err(untitled.into_iter().map(denial).collect())
}

#[cfg(test)]
mod tests {
    use arcus_contract::checks::Outcome;

    use super::*;

    const MANIFEST: &str = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.2\"\nsummary = \"x\"\n\
        [checks]\nmounted = { en = \"mount of the share\", zh = \"共享目录的挂载\" }\n";

    #[test]
    fn every_check_needs_a_title() {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let check = |id: &str| Check {
            id: id.into(),
            node: None,
            outcome: Outcome::Passed,
            detail: String::new(),
        };
        let witness = |id: &str| Witness {
            id: id.into(),
            ..Witness::default()
        };
        assert_eq!(
            checks(&manifest, &[check("mounted")], &[witness("mounted")]),
            Ok(())
        );
        let denials = checks(
            &manifest,
            &[check("mounted"), check("fstab"), check("fstab")],
            &[witness("shared")],
        );
        let messages: Vec<String> = denials
            .unwrap_err()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(
            messages,
            ["fstab", "shared"].map(|id| format!(
                "storage-x: `[checks]` in its manifest has no title for the check `{id}`"
            ))
        );
    }
}
