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
    let is_untitled = |id: &&String| !manifest.checks.contains_key(*id);
    deny(manifest, "title", ids.filter(is_untitled).collect())
}

/// Checks that the manifest names a line of `arcus status` for the results of `health`.
///
/// # Errors
/// A denial for each id without a line.
pub fn quick_checks(manifest: &Manifest, checks: &[Check]) -> Result<(), Vec<Denial>> {
    let ids = checks.iter().map(|check| &check.id);
    let unmarked = ids.filter(|id| manifest.health_line(id).is_none());
    deny(manifest, "`health`", unmarked.collect())
}

fn deny(manifest: &Manifest, missing: &str, ids: BTreeSet<&String>) -> Result<(), Vec<Denial>> {
    let denial = |id: &String| Denial {
        plugin: manifest.name.clone(),
        step: String::new(),
        permission: None,
        reason: format!("`[checks]` in its manifest has no {missing} for the check `{id}`"),
    };
    match ids.is_empty() {
        true => Ok(()),
        false => Err(ids.into_iter().map(denial).collect()),
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::checks::Outcome;

    use super::*;

    const MANIFEST: &str = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n\
        [checks]\nmounted = { en = \"mount of the share\", zh = \"共享目录的挂载\" }\n";

    #[test]
    fn a_quick_check_needs_a_line_and_a_remedy() {
        let with = |keys: &str| Manifest::from_toml(&MANIFEST.replace(" }", &format!("{keys} }}")));
        let checks = [Check {
            id: "mounted".into(),
            node: None,
            outcome: Outcome::Passed,
            detail: String::new(),
            remedy: None,
        }];
        assert!(quick_checks(&with("").unwrap(), &checks).is_err());
        assert!(with(", health = 'storage'").is_err());
        assert!(with(", health = 'My Storage', remedy = 'mount it'").is_err());
        let marked = with(", health = 'storage', remedy = 'mount it'").unwrap();
        assert_eq!(quick_checks(&marked, &checks), Ok(()));
    }

    #[test]
    fn a_check_depends_on_checks_that_can_exist() {
        let with = |name: &str| {
            let keys = format!(", depends-on = ['{name}'] }}");
            Manifest::from_toml(&MANIFEST.replace(" }", &keys)).is_ok()
        };
        assert!(with("kubernetes/ready"));
        for wrong in ["mounted", "fstab", "kubernets/ready", "kubernetes/"] {
            assert!(!with(wrong), "{wrong}");
        }
    }

    #[test]
    fn every_check_needs_a_title() {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let check = |id: &str| Check {
            id: id.into(),
            node: None,
            outcome: Outcome::Passed,
            detail: String::new(),
            remedy: None,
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
