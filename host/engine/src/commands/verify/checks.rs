//! Turns the checks of plugins into reports.

use arcus_cluster::Concern;
use arcus_contract::checks::{Check, Outcome as CheckOutcome, Witness};
use arcus_plan::vet;

use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::verified::CheckReport;

/// Refuses checks without a title in the manifest.
pub fn deny_untitled(
    instance: &PluginInstance,
    checks: &[Check],
    witnesses: &[Witness],
    error: &mut Error,
) {
    if let Err(denials) = vet::checks(instance.plugin.manifest(), checks, witnesses) {
        error.kind = Kind::Step;
        error
            .troubles
            .extend(denials.into_iter().map(ErrorDetail::from));
    }
}

/// The warning for a Kubernetes without backups. `machines` keeps the daily copies.
pub fn no_backup(site: &Site, instance: &PluginInstance) -> Option<Check> {
    let is_missing = site.cluster.kubernetes.is_some() && site.cluster.backup.is_none();
    (is_missing && instance.plugin.manifest().concern == Concern::Machines).then(|| Check {
        id: "backup".into(),
        node: None,
        outcome: CheckOutcome::Warned,
        detail: "no copy of Kubernetes leaves the cluster, and nothing saves its volumes".into(),
        remedy: None,
    })
}

/// A report with the titles from the manifest.
pub fn titled(
    instance: &PluginInstance,
    id: &str,
    node: Option<String>,
    result: &str,
    detail: String,
) -> CheckReport {
    let title = instance.plugin.manifest().checks.get(id).cloned();
    let remedy = title
        .as_ref()
        .and_then(|title| title.advice(None, node.as_deref()));
    let (title, title_zh) = title.map(|title| (title.en, title.zh)).unwrap_or_default();
    CheckReport {
        id: id.to_owned(),
        plugin: instance.plugin.name().to_owned(),
        node,
        title,
        title_zh,
        result: result.to_owned(),
        detail,
        remedy: remedy.filter(|_| matches!(result, "failed" | "pending" | "warned")),
        ..CheckReport::default()
    }
}

/// Converts a check into a report. A failed check only warns if the cluster file relaxes its id.
pub fn report(instance: &PluginInstance, check: Check, relaxed: &[&str]) -> CheckReport {
    let is_relaxed = relaxed.contains(&check.id.as_str());
    let result = match check.outcome {
        CheckOutcome::Passed => "passed",
        CheckOutcome::Warned => "warned",
        CheckOutcome::Failed if is_relaxed => "warned",
        CheckOutcome::Failed => "failed",
        CheckOutcome::Pending(_) => "pending",
        CheckOutcome::Unknown => "unknown",
    };
    let detail = if is_relaxed && result == "warned" {
        format!("{} (relaxed in the file)", check.detail)
    } else {
        check.detail
    };
    let mut report = titled(instance, &check.id, check.node, result, detail);
    if result != "passed" && check.remedy.is_some() {
        report.remedy = check.remedy;
    }
    report
}
