//! The custom resource definitions of the chart, which Helm never upgrades.

use crate::config::layout::Kubernetes;
use crate::config::{Config, paths};
use arcus_sdk::prelude::*;

/// Applies the custom resource definitions of a new chart. `is_copied` compares the chart with the operator's.
pub fn define(
    kubernetes: Kubernetes<'_>,
    is_copied: Option<Request>,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    let program = file(paths::APPLY_DEFINITIONS).content(include_str!("apply-definitions.sh"));
    let written = plan
        .file("definitions-program", leader, program.mode(0o755))
        .after(after);
    let charts = [paths::CHART, paths::DEFINED].map(|path| probe::file(path).on(leader));
    plan.command(
        "definitions",
        leader,
        [paths::APPLY_DEFINITIONS, kubernetes.kubeconfig],
    )
    .until(
        charts.into_iter().chain(is_copied),
        "Kubernetes has the definitions of this chart",
        10,
    )
    .title("apply the custom resource definitions of the chart")
    .after([&written])
    .after(after)
}

/// Evaluates `definitions`.
pub fn is_defined(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let is_copied = case.files_match()?;
    match (case.file(paths::CHART)?, case.file(paths::DEFINED)?) {
        (Some(chart), Some(defined)) if is_copied && chart.sha256 == defined.sha256 => met(),
        _ => unmet("the chart is new"),
    }
}
