//! Makes the name of a node in Kubernetes independent of its host name. A new node gets that from kubeadm.

use crate::config::{Config, paths};
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::shared::programs;
use arcus_sdk::prelude::*;

pub fn is_lost(state: &State<'_>, node: &Node) -> bool {
    state
        .report(node)
        .named_after
        .evidence()
        .is_some_and(|it| !it.eq_ignore_ascii_case(&node.name))
}

/// The kubelet restarts only if the host name has already changed.
pub fn plan(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Option<Planned> {
    state.report(node).named_after.evidence()?;
    let program = programs::repair("name-program", node, after, plan);
    let named = plan
        .job(
            "node-name",
            node,
            [paths::REPAIR, "name", &node.name, &node.address],
        )
        .until(
            [probe::query("node-report", []).on(node)],
            "the kubelet has its own name",
            10,
        );
    Some(
        named
            .title("keep the name in Kubernetes if the host name changes")
            .after([&program]),
    )
}

/// Evaluates `node-name`.
pub fn is_fixed(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    NodeReport::of(case.get(0)?)
        .named_after
        .first()?
        .map_or(met(), |name| {
            unmet(format!("it uses the host name, {name}"))
        })
}
