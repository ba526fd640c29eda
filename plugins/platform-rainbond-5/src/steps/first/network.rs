//! The pod network that the installer set up. Without a message, the installer replaces unknown networks with Calico, and keeps an
//! existing network if the cluster file selects another one.

use crate::config::{Config, member};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::installed::InstalledSettings;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Refuses the plan if the nodes have another network than the cluster file selects. Nodes that did not answer are ignored.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    settings: &InstalledSettings,
    plan: &mut Plan,
) {
    let Some(offer) = &cluster.offers.network else {
        return;
    };
    let mut found: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    // Before the end of the installation the file may still have its default.
    if bootstrap.stage == Stage::Done
        && let Known(Some(text)) = &settings.of(bootstrap.node).network_choice
        && let Some(network) = chosen(text)
    {
        found
            .entry(network)
            .or_default()
            .insert(&bootstrap.node.name);
    }
    for node in member::all(cluster) {
        if let Known(Some(text)) = &settings.of(node).network_services {
            for network in service_names(text) {
                found.entry(network).or_default().insert(&node.name);
            }
        }
    }
    found.remove(&offer.kind);
    for (other, nodes) in found {
        let nodes: Vec<&str> = nodes.into_iter().collect();
        let message = format!(
            "Rainbond set up {other} on {}, but the cluster file selects {}",
            nodes.join(", "),
            offer.kind
        );
        plan.problem(problem("rainbond.other-network", message).help(format!(
            "set `network: {{ use: {other} }}`, or change the network with Rainbond's scripts/op/network.sh (5.1.4 and later), which disconnects all pods"
        )));
    }
}

/// The installer's name for the network that it chose.
pub fn chosen(text: &str) -> Option<String> {
    parse::assignments(text, "CLUSTER_NETWORK")
        .last()
        .map(str::to_owned)
}

/// Names of the services in a service file of the node's agent.
pub fn service_names(yaml: &str) -> Vec<String> {
    // Services are items of the top-level list. Deeper names belong to health checks.
    let name = |line: &str| {
        let item = line.strip_prefix("  ").unwrap_or(line);
        let name = item.strip_prefix("- name:")?;
        Some(name.trim().trim_matches(['"', '\'']).to_owned())
    };
    yaml.lines().filter_map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::service_names;

    #[test]
    fn finds_services_but_not_health_checks() {
        let yaml = "version: '2.1'\nservices:\n- name: flannel\n  health:\n    name: flannel-health\n  start: >-\n    - name: no\n- name: \"x\"\n";
        assert_eq!(service_names(yaml), ["flannel", "x"]);
        assert!(service_names("").is_empty());
    }
}
