//! Rebuilds containerd on a node where its database is damaged.

use crate::config::{Config, layout, paths};
use crate::facts::api_objects;
use crate::facts::node_report::NodeReport;
use crate::facts::state::State;
use crate::steps::machine::containerd;
use crate::steps::shared::{membership, programs};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Time in seconds until the node has its images again.
const START_S: u32 = 900;

pub fn damaged<'a>(cluster: &'a Cluster<Config>, state: &State<'_>) -> Vec<&'a Node> {
    let mut nodes = layout::all(cluster);
    nodes.retain(|it| state.report(it).damaged_runtime.evidence().is_some());
    nodes
}

/// `can_start`: the cluster needs no rebuild after these steps.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    nodes: &[&Node],
    can_start: bool,
    plan: &mut Plan,
) {
    let rebuilt = Vec::from_iter(nodes.iter().map(|node| {
        plan.warn(loss(cluster, node));
        let program = programs::repair("runtime-program", node, &[], plan);
        let mirrors = containerd::mirrors(cluster, state, node, &program, plan);
        plan.job("runtime", node, [paths::REPAIR, "runtime"])
            .until(
                [probe::query("node-report", []).on(node)],
                "containerd works",
                30,
            )
            .of(format!("{}:containerd", node.name))
            .title("end all containers, and move the data of containerd aside")
            .disrupts(Disruption::Data)
            .disrupts(Disruption::Outage)
            .after(mirrors.iter().chain([&program]))
    }));
    // All nodes get the bundle, also if the cluster was built without one.
    if cluster.preparation.bundle.is_some() {
        let others = layout::all(cluster).into_iter();
        for node in others.filter(|it| state.has_joined(it) && !nodes.contains(it)) {
            let folder = plan.directory("containerd-folder", node, paths::CONTAINERD_FOLDER, 0o755);
            containerd::mirrors(cluster, state, node, &folder, plan);
        }
    }
    for node in nodes
        .iter()
        .filter(|it| can_start && !state.report(it).has_expired())
    {
        let asked = [api_objects::node(node).on(state.leader)];
        plan.wait(
            "ready",
            node,
            asked,
            &format!("{} is Ready", node.name),
            START_S,
        )
        .after(&rebuilt);
        if layout::is_control_plane(node) {
            membership::wait(node, node, START_S, plan).after(&rebuilt);
        }
    }
}

/// Only the damaged database knows all that others have there.
fn loss(cluster: &Cluster<Config>, node: &Node) -> Problem {
    let running = cluster.ask_one(node, probe::query("runtime-users", []));
    let paths = running.known().map(OutputText::text).unwrap_or_default();
    let others = BTreeSet::from_iter(
        paths
            .lines()
            .filter_map(|it| it.rsplit('/').nth(1))
            .filter(|it| *it != "k8s.io"),
    );
    let mut message = format!(
        "{} loses all containers and images of containerd, also those of other programs",
        node.name
    );
    if !others.is_empty() {
        message += &format!(
            "; containers run in these namespaces: {}",
            Vec::from_iter(others).join(", ")
        );
    }
    problem("kubernetes.damaged-runtime", message)
        .help("volumes and etcd stay; the node downloads its images again, so add `--bundle FILE` if it is offline")
}

/// Evaluates `runtime`.
pub fn works(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    NodeReport::of(case.get(0)?)
        .damaged_runtime
        .first()?
        .map_or(met(), unmet)
}
