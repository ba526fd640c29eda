//! Rainbond that others have installed: Arcus points it to the virtual address, and keeps its other settings. Helm
//! would need their chart and all their values.

use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::{Config, paths, values};
use crate::facts::Existing;
use crate::facts::setup::{self, Operator, Settings};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::json;

/// The operator accepts the adoption by this name.
pub const ADOPTION: &str = "rainbond";

/// Adds the steps, and returns the last one. `None`: without a virtual address, nothing changes.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Existing,
    folder: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    cluster.offers.gateway.as_ref()?;
    let leader = kubernetes.leader;
    let written = plan
        .file(
            "address",
            leader,
            file(paths::EXISTING).content(objects(cluster)),
        )
        .title("write the address and nodes of Rainbond")
        .after([folder]);
    let requests = [setup::settings().on(leader), setup::operator().on(leader)];
    let mut pointed = plan
        .command("point", leader, kubernetes.apply(paths::EXISTING))
        .until(requests, "Rainbond has the address and nodes", 10)
        .title(format!("point Rainbond to {}", layout::address(cluster)))
        .after([&written])
        .needs(milestone::KUBERNETES_JOINED, [leader])
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster));
    let is_new = !matches!(&observed.operator, Known(Some(it)) if !it.changed.is_empty());
    pointed = ask(leader, is_new, pointed);
    // Rainbond restarts all gateways at the same time.
    if !matches!(&observed.settings, Known(Some(it)) if it.has_gateways_of(cluster)) {
        pointed = pointed.disrupts(Disruption::Outage);
    }
    Some(pointed)
}

/// Names the step after the adoption. `is_new`: Arcus makes this change for the first time, so it needs consent.
pub fn ask(node: &Node, is_new: bool, step: Planned) -> Planned {
    let step = step.of(format!("{ADOPTION}@{}", node.name));
    match is_new {
        true => step.disrupts(Disruption::Adopt),
        false => step,
    }
}

/// Parts of two objects. The operator updates all components only when it starts: a new id of the settings restarts it.
fn objects(cluster: &Cluster<Config>) -> String {
    let settings = json!({
        "apiVersion": "rainbond.io/v1alpha1",
        "kind": "RainbondCluster",
        "metadata": { "name": "rainbondcluster", "namespace": NAMESPACE },
        "spec": {
            "gatewayIngressIPs": [layout::address(cluster)],
            "nodesForGateway": values::gateways(cluster),
            "nodesForChaos": values::builders(cluster),
        },
    });
    let annotations = json!({ "arcus": id(cluster) });
    let operator = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": { "name": "rainbond-operator", "namespace": NAMESPACE },
        "spec": { "template": { "metadata": { "annotations": annotations } } },
    });
    yaml::documents(&[settings, operator])
}

/// One address for users, and one for each gateway.
fn addresses(cluster: &Cluster<Config>) -> Vec<&str> {
    vec![layout::address(cluster); layout::gateways(cluster).len() + 1]
}

fn id(cluster: &Cluster<Config>) -> String {
    let gateways = layout::names(&layout::gateways(cluster));
    let addresses = addresses(cluster).join(" ");
    let builders = layout::names(&layout::builders(cluster));
    cluster.stable_uuid(&format!("{gateways}|{addresses}|{builders}"))
}

/// Evaluates `point`.
pub fn is_pointed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let is_changed = case.objects::<Settings>()?.iter().any(|it| {
        it.has_gateways_of(cluster)
            && it.addresses() == addresses(cluster)
            && it.builders.join(" ") == layout::names(&layout::builders(cluster))
    });
    let operator = case.objects::<Operator>()?.pop();
    match is_changed && operator.is_some_and(|it| it.changed == id(cluster)) {
        true => met(),
        false => unmet("Rainbond has another address or other nodes"),
    }
}
