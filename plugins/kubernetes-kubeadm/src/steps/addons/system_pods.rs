//! Waits for the pods that kubeadm starts for applications, and checks them: the name servers and kube-proxy.

use crate::config::{Config, layout};
use crate::facts::state::State;
use crate::steps::addons::coredns;
use arcus_kubernetes::api::{self, Listed};
use arcus_kubernetes::pods;
use arcus_sdk::prelude::*;

/// Time in seconds until they are ready. Nodes download their images first.
const READY_S: u32 = 600;
/// The queries for [`state`].
pub const QUERIES: [&str; 3] = ["nodes", "system-pods", "name-servers"];

/// Adds the last step, after all those that start or replace such pods.
pub fn wait(cluster: &Cluster<Config>, state: &State<'_>, after: &[Planned], plan: &mut Plan) {
    plan.wait(
        "system-pods",
        state.leader,
        QUERIES.map(|id| probe::query(id, []).on(state.leader)),
        "the name servers and kube-proxy are ready",
        READY_S,
    )
    .after(after)
    .needs(milestone::KUBERNETES_JOINED, layout::all(cluster));
}

/// Evaluates `system-pods`.
pub fn are_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let nodes = api::nodes_of(case, 0)?;
    state(cluster, &nodes, case.get(1)?, case.get(2)?)?;
    met()
}

/// The number of ready pods. `Err`: what is not ready.
pub fn state(
    cluster: &Cluster<Config>,
    nodes: &[Listed],
    listed: &Output,
    name_servers: &Output,
) -> Result<usize, String> {
    // A node that is not Ready has its own check. Without a network, no node is, and the name servers cannot start.
    let works = |name: &str| {
        let is_ready = api::find(nodes, name).is_some_and(|node| node.not_ready.is_none());
        is_ready && cluster.node(name).is_some()
    };
    if !nodes.iter().any(|node| works(&node.name)) {
        return Ok(0);
    }
    let mut pods = pods::current(listed)?;
    let serves = |pod: &pods::Pod| pod.is_ready && pod.name.starts_with("coredns-");
    let has_name_server = pods.iter().any(serves);
    pods.retain(|pod| works(&pod.node) || pod.node.is_empty() && !has_name_server);
    pods::are_ready(&pods)?;
    match has_name_server || coredns::replicas(&name_servers.text()) == 0 {
        true => Ok(pods.len()),
        false => Err("no name server is ready".into()),
    }
}
