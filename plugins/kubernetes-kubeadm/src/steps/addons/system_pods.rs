//! Waits for the pods that kubeadm starts for applications: the name servers and kube-proxy.

use crate::config::{Config, layout};
use crate::facts::api_objects::{self, Workload};
use crate::facts::state::State;
use crate::steps::addons::coredns;
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Time in seconds until they are ready. Nodes download their images first.
const READY_S: u32 = 600;

/// Adds the last step, after all those that start or replace such pods.
pub fn wait(cluster: &Cluster<Config>, state: &State<'_>, after: &[Planned], plan: &mut Plan) {
    plan.wait(
        "system-pods",
        state.leader,
        [
            probe::list::<Listed>().on(state.leader),
            api_objects::system_pods().on(state.leader),
            api_objects::dns::<Workload>().on(state.leader),
        ],
        "the name servers and kube-proxy are ready",
        READY_S,
    )
    .after(after)
    .needs(milestone::KUBERNETES_JOINED, layout::all(cluster));
}

/// Evaluates `system-pods`.
pub fn are_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    count_ready(cluster, &case.objects()?, case.objects()?, &case.objects()?)?;
    met()
}

/// The number of ready pods. `Err`: what is not ready.
pub fn count_ready(
    cluster: &Cluster<Config>,
    nodes: &[Listed],
    pods: Vec<Pod>,
    deployments: &[Workload],
) -> Result<usize, String> {
    // A node that is not Ready has its own check. Without a network, no node is, and the name servers cannot start.
    let ready = nodes.iter().filter(|it| it.not_ready.is_none());
    let ready = BTreeSet::from_iter(ready.map(|it| &it.name));
    let working = &ready & &BTreeSet::from_iter(cluster.nodes.iter().map(|it| &it.name));
    if working.is_empty() {
        return Ok(0);
    }
    let mut pods = pods::active(pods);
    let serves = |pod: &Pod| pod.is_ready && pod.name.starts_with("coredns-");
    let has_name_server = pods.iter().any(serves);
    pods.retain(|pod| working.contains(&pod.node) || pod.node.is_empty() && !has_name_server);
    pods::are_ready(&pods)?;
    match has_name_server || coredns::replicas(deployments) == 0 {
        true => Ok(pods.len()),
        false => Err("no name server is ready".into()),
    }
}
