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

pub const HELP: &str = "choose other `addresses` below `agent`";

/// Those that no gateway has yet. Refuses those outside the network of the first address.
pub fn new_addresses(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    gateways: &GatewayStates,
    named: &[Observed<InterfaceNames>],
    plan: &mut Plan,
) -> Vec<String> {
    let Some(names) = named.iter().find_map(Observed::known) else {
        return Vec::new();
    };
    let network = format!("{}/{}", instance.vip, names.prefix_len).parse::<net::IpNet>();
    let all = addresses(cluster, instance);
    if let Ok(network) = network.map(|it| it.trunc())
        && network.prefix_len() < network.max_prefix_len()
        && let Some(outside) = all.iter().find(|it| !network.contains(&IpAddr::V4(**it)))
    {
        let message = format!("{outside} is not in {network}, the network of the virtual address");
        plan.problem(problem("vip.other-network", message).help(HELP));
        return Vec::new();
    }
    let own = gateways.addresses(instance);
    let mut new = Vec::from_iter(all.iter().map(ToString::to_string));
    new.retain(|it| !own.contains(it));
    new
}
