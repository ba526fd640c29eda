//! Finds other machines that use the cluster's virtual router id, such as a gateway that was removed from the cluster
//! file. Arcus changes nothing on them: plans that change keepalived warn, and verify fails.

use crate::config::Config;
use crate::config::vrrp::VrrpInstance;
use crate::facts::gateways::GatewayStates;
use crate::facts::vrid::HeardRouters;
use arcus_sdk::{Finding, prelude::*};
use std::collections::BTreeMap;

/// Machines that use the virtual router id and are not members of the instance. Each has its description and the node
/// that heard it first.
fn senders<'a>(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    vrid: u8,
    heard: &[HeardRouters<'a>],
) -> Vec<(String, &'a Node)> {
    let own = gateways.addresses(instance);
    let mut found: BTreeMap<&str, (u8, &'a Node)> = BTreeMap::new();
    for HeardRouters { node, routers } in heard {
        // Priority 0 announces that a router stops.
        for router in routers.iter().filter(|router| {
            router.router_id == vrid && router.priority > 0 && !own.contains(&router.source)
        }) {
            found
                .entry(&router.source)
                .or_insert((router.priority, node));
        }
    }
    let describe = |(source, (priority, node)): (&str, (u8, &'a Node))| {
        let name = cluster
            .nodes
            .iter()
            .find(|known| known.address == source)
            .map(|known| format!("{} at ", known.name))
            .unwrap_or_default();
        (format!("{name}{source} (priority {priority})"), node)
    };
    found.into_iter().map(describe).collect()
}

/// Adds a warning for each unknown machine.
pub fn plan(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    vrid: u8,
    heard: &[HeardRouters<'_>],
    plan: &mut Plan,
) {
    for (sender, node) in senders(cluster, instance, gateways, vrid, heard) {
        let message = format!(
            "{sender} uses the cluster's virtual router id {vrid}, but is not a {} in the cluster file",
            instance.member()
        );
        plan.warn(problem("vrrp.unlisted", message).on(node).help(format!(
            "if it belongs to this cluster, add it to the cluster file or stop keepalived on it; otherwise set another `vrid`, because two holders make {} unreachable",
            instance.address()
        )));
    }
}

/// Result for verify. It is enough that one node can listen.
pub fn finding(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    vrid: u8,
    listened: &PerNode<Observed<Vec<Vrrp>>>,
) -> Finding {
    let heard: Vec<HeardRouters<'_>> = instance
        .nodes()
        .filter_map(|node| {
            Some(HeardRouters {
                node,
                routers: listened.get(&node.name)?.known()?.clone(),
            })
        })
        .collect();
    let senders = senders(cluster, instance, gateways, vrid, &heard);
    if !senders.is_empty() {
        let descriptions: Vec<String> = senders
            .into_iter()
            .map(|(sender, node)| format!("{sender}, heard on {}", node.name))
            .collect();
        return failed(format!(
            "{vrid} is also used by {}",
            descriptions.join("; ")
        ));
    }
    match (heard.len(), instance.members.len()) {
        (0, _) => warned("cannot listen: no gateway has perl or python"),
        (some, all) if some < all => passed(format!("{vrid}, checked on {some} of {all} nodes")),
        _ => passed(vrid.to_string()),
    }
}
