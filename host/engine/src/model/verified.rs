//! Results of checks.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::error::{Error, ErrorDetail, Kind};

/// Results of all checks.
#[derive(Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Verified {
    /// All checks, in the order of the plugins.
    pub checks: Vec<CheckReport>,
    /// Nodes that were not reached, with the reason.
    pub missing: BTreeMap<String, ErrorDetail>,
    /// What else was found, for `arcus report`. Only `verify` sets this and the next field.
    pub assets: Vec<arcus_report::Asset>,
    /// Facts about the nodes that answered.
    pub nodes: BTreeMap<String, NodeFacts>,
    /// The checks fail because nothing is installed: Arcus has changed no node, and no plugin has found its software.
    #[serde(skip)]
    pub is_bare: bool,
}

/// What a report shows about a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct NodeFacts {
    /// Operating system and kernel.
    pub system: String,
    /// Virtual addresses that it holds.
    pub addresses: Vec<String>,
    /// Whether the shared directory is mounted.
    pub mounted: bool,
}

/// Result of one check.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CheckReport {
    /// Stable id.
    pub id: String,
    pub plugin: String,
    /// The node, if the check is about one.
    pub node: Option<String>,
    /// What was checked, from the plugin's manifest.
    pub title: String,
    /// The title in Chinese.
    pub title_zh: String,
    /// `passed`, `warned`, `failed`, `pending`, `unknown`.
    pub result: String,
    /// The value seen.
    pub detail: String,
    /// What to do about a failure or a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The last line of the program's log. Only JSON has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
    /// The line of that log that explains the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_error: Option<String>,
    /// A node that was not reached, if that explains the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// A check that this one depends on, if its failure explains the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows_from: Option<CheckName>,
}

/// Tells a check from all others.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct CheckName {
    pub plugin: String,
    pub id: String,
    pub node: Option<String>,
}

impl CheckReport {
    /// Whether a node that was not reached, or another check, explains the result.
    pub fn is_consequence(&self) -> bool {
        self.cause.is_some() || self.follows_from.is_some()
    }
}

impl Verified {
    /// Whether every check passed or only warned.
    pub fn passed(&self) -> bool {
        self.not_passed().next().is_none()
    }

    /// Checks that neither passed nor warned.
    pub(crate) fn not_passed(&self) -> impl Iterator<Item = &CheckReport> {
        let checks = self.checks.iter();
        checks.filter(|check| !matches!(check.result.as_str(), "passed" | "warned"))
    }

    /// Number of checks with this result.
    pub fn count(&self, result: &str) -> usize {
        self.checks
            .iter()
            .filter(|check| check.result == result)
            .count()
    }

    /// Why the cluster cannot be applied: failed checks of the preflight before an apply.
    pub fn refusal(&self) -> Option<Error> {
        let failed = self.checks.iter().filter(|check| check.result == "failed");
        let names: BTreeSet<&str> = failed.map(|check| check.id.as_str()).collect();
        if names.is_empty() {
            return None;
        }
        let names: Vec<&str> = names.into_iter().collect();
        let message = format!(
            "nothing was changed, because these checks failed: {}",
            names.join(", ")
        );
        let help = "correct the machines, or write these names below `preflight.relax` in the cluster file; to skip all checks, add --no-preflight";
        Some(Error::new(Kind::Input, "apply.preflight", message).help(help))
    }
}
