//! Rainbond that others have installed: Arcus points it to the virtual address, and keeps its other settings. Helm
//! would need their chart and all their values.

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, paths, values};
use crate::steps::release::{NAMESPACE, Observations};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::json;

/// The operator accepts the adoption by this name.
const ADOPTION: &str = "rainbond";

/// Adds the steps, and returns the last one. `None`: without a virtual address, nothing changes.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    plan: &mut Plan,
) -> Option<Planned> {
    cluster.offers.gateway.as_ref()?;
    let leader = kubernetes.leader;
    let folder = plan.directory("folder", leader, paths::FOLDER, 0o700);
    let written = plan
        .file(
            "address",
            leader,
            file(paths::EXISTING).content(objects(cluster)),
        )
        .title("write the address and nodes of Rainbond")
        .after([&folder]);
    let requests = ["settings", "operator"].map(|id| kubernetes.query(id).on(leader));
    let mut pointed = plan
        .command("point", leader, kubernetes.apply(paths::EXISTING))
        .until(requests, "Rainbond has the address and nodes", 10)
        .of(format!("{ADOPTION}@{}", leader.name))
        .title(format!("point Rainbond to {}", layout::address(cluster)))
        .after([&written])
        .needs(milestone::KUBERNETES_JOINED, [leader])
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster));
    if !observed
        .operator
        .is_known_and(|found| !id(found).is_empty())
    {
        pointed = pointed.disrupts(Disruption::Adopt);
    }
    let gateways = format!("|{}|", layout::names(&layout::gateways(cluster)));
    // Rainbond restarts all gateways at the same time.
    if !observed
        .settings
        .is_known_and(|found| found.text().contains(&gateways))
    {
        pointed = pointed.disrupts(Disruption::Outage);
    }
    Some(pointed)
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
    let annotations = json!({ "arcus": cluster.stable_uuid(&wanted(cluster)) });
    let operator = json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": { "name": "rainbond-operator", "namespace": NAMESPACE },
        "spec": { "template": { "metadata": { "annotations": annotations } } },
    });
    yaml::documents(&[settings, operator])
}

/// These settings, as the query `settings` prints them behind the repository of images.
fn wanted(cluster: &Cluster<Config>) -> String {
    let gateways = layout::gateways(cluster);
    // One address for users, and one for each gateway.
    let addresses = vec![layout::address(cluster); gateways.len() + 1];
    let builders = layout::names(&layout::builders(cluster));
    format!(
        "{}|{}|{builders}",
        layout::names(&gateways),
        addresses.join(" ")
    )
}

/// The id of the settings that Arcus has changed, from the query `operator`.
fn id(operator: &Output) -> String {
    let text = operator.text();
    text.trim()
        .rsplit('|')
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// Evaluates `point`. The requests are the queries `settings` and `operator`.
pub fn is_pointed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let wanted = wanted(cluster);
    let found = case.get::<Output>(0)?.text();
    let is_changed = found
        .trim()
        .split_once('|')
        .is_some_and(|(_, found)| found == wanted);
    match is_changed && id(case.get::<Output>(1)?) == cluster.stable_uuid(&wanted) {
        true => met(),
        false => unmet("Rainbond has another address or other nodes"),
    }
}

/// Whether Rainbond's operator runs without settings of Arcus. Its line has the name, and the ids of installed and of
/// changed settings.
pub fn is_of_others(operator: &Output) -> bool {
    let text = operator.text();
    text.trim().split('|').nth(1) == Some("")
}
