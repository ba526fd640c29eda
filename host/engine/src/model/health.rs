//! The health of a cluster: its quick checks, grouped into the lines of `arcus status`.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::model::error::ErrorDetail;
use crate::model::verified::CheckReport;

/// The line that also says how many nodes were reached.
pub const NODES: &str = "nodes";
/// The first lines. Others follow by name.
const ORDER: [&str; 7] = [
    NODES,
    "etcd",
    "address",
    "storage",
    "volumes",
    "backup",
    "certificates",
];

/// Result of the quick checks.
#[derive(Debug, Clone, Serialize)]
pub struct Health {
    /// The worst result of all lines.
    pub result: HealthResult,
    pub lines: Vec<HealthLine>,
    /// Nodes that were not reached, with the reason.
    pub missing: BTreeMap<String, ErrorDetail>,
    /// Plugins without quick checks.
    pub not_checked: Vec<String>,
}

/// The checks of one subject, such as the storage.
#[derive(Debug, Clone, Serialize)]
pub struct HealthLine {
    pub name: String,
    /// The worst result of its checks.
    pub result: HealthResult,
    /// Its problems, then what works.
    pub summary: String,
    pub checks: Vec<CheckReport>,
}

/// From best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum HealthResult {
    #[default]
    Passed,
    Warned,
    Unknown,
    Failed,
}

impl HealthResult {
    fn of(check: &CheckReport) -> Self {
        match check.result.as_str() {
            "passed" => Self::Passed,
            "warned" => Self::Warned,
            "unknown" => Self::Unknown,
            _ => Self::Failed,
        }
    }
}

impl Health {
    /// `checks` has the checks of each line. `nodes` is the number of all nodes.
    pub fn new(
        mut checks: BTreeMap<String, Vec<CheckReport>>,
        nodes: usize,
        missing: BTreeMap<String, ErrorDetail>,
        not_checked: Vec<String>,
    ) -> Self {
        checks.entry(NODES.into()).or_default();
        let line = |(name, checks): (String, Vec<CheckReport>)| {
            let mut result = checks.iter().map(HealthResult::of).max();
            let mut parts = summary(&checks);
            if name == NODES {
                parts.insert(0, format!("{} of {nodes} reached", nodes - missing.len()));
                result = result.max((!missing.is_empty()).then_some(HealthResult::Failed));
            }
            HealthLine {
                name,
                result: result.unwrap_or_default(),
                summary: parts.join("; "),
                checks,
            }
        };
        let mut lines = Vec::from_iter(checks.into_iter().map(line));
        lines.sort_by_key(|line| ORDER.iter().take_while(|it| **it != line.name).count());
        Self {
            result: lines.iter().map(|it| it.result).max().unwrap_or_default(),
            lines,
            missing,
            not_checked,
        }
    }
}

/// The problems of a line, then its passed checks of the whole cluster. Without both, its passed checks of nodes.
fn summary(checks: &[CheckReport]) -> Vec<String> {
    let mut groups = BTreeMap::<_, Vec<&CheckReport>>::new();
    for (place, check) in checks.iter().enumerate() {
        let kind = match check.node {
            Some(_) => (0, check.title.as_str()),
            None => (place + 1, ""),
        };
        let result = std::cmp::Reverse(HealthResult::of(check));
        groups.entry((result, kind)).or_default().push(check);
    }
    let (mut parts, mut passed) = (Vec::new(), Vec::new());
    for ((result, _), group) in groups {
        let (check, title) = (group[0], &group[0].title);
        let nodes = match group.len() {
            1 => check.node.clone(),
            many => Some(format!("{many} nodes")),
        };
        let part = match (result.0, nodes) {
            (HealthResult::Passed, Some(nodes)) => {
                passed.push(format!("{title} on {nodes}"));
                continue;
            }
            (HealthResult::Unknown, Some(nodes)) => format!("no result from {nodes}"),
            (HealthResult::Unknown, None) => format!("{title}: no result"),
            (_, Some(nodes)) => format!("{title}: {} on {nodes}", check.result),
            (_, None) => check.detail.lines().next().unwrap_or(title).to_owned(),
        };
        if !parts.contains(&part) {
            parts.push(part);
        }
    }
    if parts.is_empty() { passed } else { parts }
}
