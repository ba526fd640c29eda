//! The further addresses for Services. They move with the address of the users.

use crate::config::Config;
use crate::config::vip_kind::VipKind;
use crate::config::vrrp::{InterfaceNames, VrrpInstance};
use crate::facts::gateways::GatewayStates;
use arcus_sdk::prelude::*;
use std::net::{IpAddr, Ipv4Addr};

pub fn addresses(cluster: &Cluster<Config>, instance: &VrrpInstance) -> Vec<Ipv4Addr> {
    match instance.kind {
        VipKind::Users => net::service_addresses(cluster),
        VipKind::ControlPlane => Vec::new(),
    }
}

/// Refuses those outside the network of the first address, and new ones that another machine has.
pub fn check(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    named: &[Observed<InterfaceNames>],
    plan: &mut Plan,
) {
    let mut known = instance.nodes().zip(named);
    let Some((node, names)) = known.find_map(|(node, it)| Some((node, it.known()?))) else {
        return;
    };
    let network = format!("{}/{}", instance.vip, names.prefix_len).parse::<net::IpNet>();
    let (all, help) = (
        addresses(cluster, instance),
        "choose other `addresses` below `agent`",
    );
    if let Ok(network) = network.map(|it| it.trunc())
        && network.prefix_len() < network.max_prefix_len()
        && let Some(outside) = all.iter().find(|it| !network.contains(&IpAddr::V4(**it)))
    {
        let message = format!("{outside} is not in {network}, the network of the virtual address");
        return plan.problem(problem("vip.other-network", message).help(help));
    }
    let own = gateways.addresses(instance);
    let mut new = Vec::from_iter(all.iter().map(ToString::to_string));
    new.retain(|it| !own.contains(it));
    let seen = cluster.ask_each([node], Vec::from_iter(new.iter().map(probe::neighbour)));
    for (address, answer) in new.iter().zip(seen.of(node)) {
        if let Known(Some(mac)) = answer
            && !gateways.macs().contains(&mac.to_lowercase())
        {
            let message = format!(
                "another machine already has {address}: {mac}, seen from {}",
                node.name
            );
            plan.problem(problem("vip.taken", message).on(node).help(help));
        }
    }
}
