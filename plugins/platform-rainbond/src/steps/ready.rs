//! Waits until the components run with their current settings.

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, provisioner};
use crate::facts::components::{self, CONSOLE, Component, Components, GATEWAY, OPERATOR, Workload};
use crate::facts::running::{self, NAMESPACES};
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::prelude::*;

/// Time in seconds for an answer of the API. Restarts of pods make the nodes busy.
pub const ANSWERS_S: u32 = 120;
/// Time in seconds until all components run. Their images have several GB.
pub const READY_S: u32 = 3600;
/// Deployments that steps of this plugin start. They are no components.
const DEPLOYMENTS: [&str; 2] = [OPERATOR, provisioner::NAMESPACE];

/// The requests of the goal `ready`.
pub fn requests(kubernetes: Kubernetes<'_>) -> Vec<Request> {
    let leader = kubernetes.leader;
    let pods = |namespace| running::list(namespace).on(leader);
    let mut requests = Components::on(leader);
    requests.extend(NAMESPACES.map(pods));
    requests
}

/// Waits until Rainbond runs. A node that must still join could not do so during this wait.
pub fn wait(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let expect = "all components of Rainbond run";
    plan.wait(
        "ready",
        kubernetes.leader,
        requests(kubernetes),
        expect,
        READY_S,
    )
    .after(before)
    .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster))
}

/// Evaluates `started`.
pub fn has_started(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let listed = Components::of(case)?;
    match listed.get(CONSOLE).zip(listed.workload(CONSOLE)) {
        Some((wanted, found))
            if found.image == wanted.image && found.is_current() && found.ready > 0 =>
        {
            met()
        }
        _ if listed.lacks_console() => met(),
        _ => unmet(format!(
            "waiting for {CONSOLE}; see `kubectl -n {} get pods`",
            layout::NAMESPACE
        )),
    }
}

/// Evaluates `ready`.
pub fn are_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let active = pods::active(components::all_lists(case)?);
    for deployment in DEPLOYMENTS {
        let own = active.iter().filter(|pod| pod.name.starts_with(deployment));
        pods::are_ready(&Vec::from_iter(own.cloned()))?;
    }
    let listed = Components::of(case)?;
    if listed.all.is_empty() {
        return unmet("Rainbond has no components yet");
    }
    if let Some(names) = listed.waiting(&cluster.config) {
        return unmet(format!("waiting for {names}"));
    }
    gateways_run(cluster, active)?;
    operator_has_acted(cluster, &listed)
}

/// Until Rainbond's operator has read new settings, the workloads look ready with the old ones.
fn operator_has_acted(cluster: &Cluster<Config>, listed: &Components) -> GoalResult {
    for wanted in &listed.all {
        let Some(found) = listed.workload(&wanted.name) else {
            continue;
        };
        let lacks_rule = !wanted.placement.is_empty()
            && wanted.anti_affinity.values().any(|rules| !rules.is_empty())
            && found.anti_affinity.values().all(Vec::is_empty);
        let is_old = wanted.minio != found.minio
            || (wanted.name == CONSOLE && is_old_console(cluster, wanted, found));
        if lacks_rule || is_old {
            return unmet(format!(
                "Rainbond's operator has not updated {} yet",
                wanted.name
            ));
        }
    }
    met()
}

/// Whether the console's workload has older settings than its component.
fn is_old_console(cluster: &Cluster<Config>, wanted: &Component, found: &Workload) -> bool {
    let count = |names: &[String], name| names.iter().filter(|it| *it == name).count();
    let gets_address = (!cluster.config.existing || cluster.offers.gateway.is_some())
        && count(&wanted.variables, "REGION_TCP_DOMAIN") == 0;
    if gets_address && !["", layout::address(cluster)].contains(&found.address.as_str()) {
        return true;
    }
    // The operator sets this variable twice until its first restart, which then restarts the console.
    let will_restart = count(&found.variables, "ENTERPRISE_ID") > 1;
    !wanted.placement.is_empty() && (found.wanted < wanted.wanted || will_restart)
}

fn gateways_run(cluster: &Cluster<Config>, mut pods: Vec<Pod>) -> GoalResult {
    pods.retain(|pod| pod.name.starts_with(GATEWAY) && pod.is_ready);
    let mut lacking = layout::gateways(cluster);
    lacking.retain(|node| pods.iter().all(|pod| pod.node != node.name));
    match layout::names(&lacking).as_str() {
        "" => met(),
        names => unmet(format!("waiting for {GATEWAY} on {names}")),
    }
}
