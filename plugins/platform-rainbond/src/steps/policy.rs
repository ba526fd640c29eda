//! Lets only Rainbond's own pods and the nodes into its namespace.

use crate::config::layout::{self, Kubernetes};
use crate::config::{Config, policy};
use crate::facts::access::Facts;
use crate::steps::existing;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// No connection to a pod of another node comes from these: bridges of pods and containers, and addresses of Services.
const LOCAL: [&str; 5] = ["lo", "cni0", "docker0", "kube-ipvs0", "nodelocaldns"];

/// Adds the steps, and returns the last one. `folder` creates Arcus's folder on the leader.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    facts: &Facts,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    let present = facts.policy.known().and_then(Option::as_ref);
    let present = BTreeSet::from_iter(present.into_iter().flat_map(|it| it.nodes.clone()));
    let mut sources = BTreeSet::new();
    let mut has_network = true;
    for node in layout::all(cluster) {
        let own = format!("{}/32", node.address);
        match facts.interfaces.of(node) {
            Known(interfaces) => {
                has_network &= present.contains(&own) || is_ready(facts, node);
                sources.extend(others(node, interfaces));
            }
            // It must find its addresses when it returns.
            Unknown(_) => sources.extend(present.clone()),
        }
        sources.insert(own);
    }
    let mut interfaces = facts.interfaces.known().flat_map(|(_, all)| all);
    let has_cilium = interfaces.any(|it| it.name == "cilium_host");
    let objects = file(policy::FILE).content(policy::objects(&sources, has_cilium));
    let written = plan
        .file("policy-objects", leader, objects.clone())
        .later_unless(has_network, "all nodes have their pod network")
        .after([folder]);
    let requests = [
        probe::file_is(objects).on(leader),
        kubernetes.query("policy").on(leader),
    ];
    let applied = plan
        .command("policy", leader, kubernetes.apply(policy::FILE))
        .until(requests, "Kubernetes has the network policies", 30)
        .later_unless(has_network, "all nodes have their pod network")
        .title("keep applications and builds away from Rainbond's own pods")
        .after([&written])
        .needs(milestone::KUBERNETES_JOINED, [leader]);
    match cluster.config.existing {
        true => existing::ask(leader, present.is_empty(), applied),
        false => applied,
    }
}

fn is_ready(facts: &Facts, node: &Node) -> bool {
    let mut listed = facts.nodes.known().into_iter().flatten();
    listed.any(|it| it.name == node.name && it.ready == "True")
}

/// The addresses of a node's tunnels and further network cards. Virtual addresses move, and are never a source.
fn others(node: &Node, interfaces: &[NetworkInterface]) -> Vec<String> {
    let main = interfaces.with_address(&node.address).map(|it| &it.name);
    let counts = |it: &&NetworkInterface| Some(&it.name) != main && !LOCAL.contains(&&*it.name);
    let first = |it: &NetworkInterface| {
        let mut addresses = it.addresses.iter().filter_map(|it| it.split('/').next());
        addresses.find_map(|it| it.parse::<Ipv4Addr>().ok())
    };
    let addresses = interfaces.iter().filter(counts).filter_map(first);
    addresses.map(|it| format!("{it}/32")).collect()
}
