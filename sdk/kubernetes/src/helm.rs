//! For plugins that run Helm on a node. Their manifest has the artifact `helm`, the query `helm` that prints its version, and
//! the goal `helm-version` with [`is_supported`].

use crate::api;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Name of the artifact.
pub const ARTIFACT: &str = "helm";
/// Helm 3 lacks `--force-conflicts`.
const OLDEST: u32 = 4;
const GIVE: &str = "give Helm 4 for Linux and the node's processor with `--artifact helm=PATH`";

/// Copies Helm to `path` if the node lacks it or the operator gives one, and checks its version. This needs no Kubernetes,
/// so it happens at the start of a run. `found`: the file at that path.
pub fn install<C>(
    cluster: &Cluster<C>,
    node: &Node,
    (path, found): (&str, &Observed<Option<FileFact>>),
    folder: &Planned,
    plan: &mut Plan,
) -> Vec<Planned> {
    let is_given = cluster.artifacts.iter().any(|it| it == ARTIFACT);
    let copied = (is_given || !found.is_known_and(Option::is_some)).then(|| {
        let program = file(path).artifact(ARTIFACT).mode(0o755);
        let copied = plan.file("helm", node, program).timeout_s(600);
        copied.title("copy Helm to the node").after([folder])
    });
    let version = [probe::query("helm", []).on(node)];
    let checked = plan.wait(
        "helm-version",
        node,
        version,
        "Helm has version 4 or later",
        5,
    );
    [checked.after(&copied)].into_iter().chain(copied).collect()
}

/// Evaluates `helm-version`.
pub fn is_supported<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let output = case.get::<Output>(0)?;
    if !output.is_ok() {
        return unmet(format!(
            "Helm does not run: {}; {GIVE}",
            api::reason(output)
        ));
    }
    let text = output.text();
    let version = text.trim();
    let major = version.trim_start_matches('v').split('.').next();
    match major.and_then(|major| major.parse::<u32>().ok()) {
        Some(major) if major >= OLDEST => met(),
        _ => unmet(format!("Helm has the version `{version}`; {GIVE}")),
    }
}

object! {
    /// A revision of a release. Helm stores each in a Secret.
    pub struct Revision in "v1/secrets" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.labels.name",
        pub status: String = "metadata.labels.status",
        pub labels: BTreeMap<String, String> = "metadata.labels",
    }
}

impl Revision {
    pub fn number(&self) -> u32 {
        self.label("version").parse().unwrap_or(0)
    }

    /// Empty: it has no such label.
    pub fn label(&self, key: &str) -> &str {
        self.labels.get(key).map_or("", String::as_str)
    }
}

/// The revisions of all releases. The manifest needs `kubernetes-secrets`.
pub fn revisions() -> List<Revision> {
    probe::list::<Revision>().labels("owner=helm")
}

/// The last revision of a release: its number, and the rest of its line. Each line begins with a number.
pub fn last<'a>(revisions: impl Iterator<Item = &'a str>) -> Option<(u32, &'a str)> {
    let split = |line: &'a str| {
        let (number, rest) = line.split_once(' ')?;
        Some((number.parse().ok()?, rest))
    };
    revisions.filter_map(split).max()
}

/// Why a job with Helm has failed.
pub fn failure(job: &JobFact) -> String {
    let text = job.text();
    let reason = text.lines().rev().find(|line| line.starts_with("Error:"));
    match (job.status, reason) {
        (None, _) => "Helm was interrupted".into(),
        (Some(_), Some(reason)) => format!("Helm failed: {}", reason.trim_start_matches("Error: ")),
        (Some(status), None) => format!("Helm ended with status {status}"),
    }
}
