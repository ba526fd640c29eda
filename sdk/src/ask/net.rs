//! Parses addresses and networks with clear errors, and finds overlaps.

use crate::ask::cluster::Cluster;
use crate::problem;
use arcus_contract::types::Problem;
pub use ipnet::{IpNet, Ipv4Net, Ipv4Subnets, Ipv6Net};
use std::net::{IpAddr, Ipv4Addr};

/// Parses a CIDR such as `10.244.0.0/16`. `Err`: `net.cidr`, with a pointer to the setting.
pub fn cidr(text: &str, pointer: &str) -> Result<IpNet, Problem> {
    text.parse().map_err(|_| {
        problem(
            "net.cidr",
            format!("{text} is not a network in CIDR notation"),
        )
        .at(pointer)
        .help("write it like 10.244.0.0/16")
    })
}

/// As [`cidr`], but refuses host bits: `10.244.0.0/16`, not `10.244.1.2/16`.
pub fn network(text: &str, pointer: &str) -> Result<IpNet, Problem> {
    let net = cidr(text, pointer)?;
    if net.addr() == net.network() {
        return Ok(net);
    }
    let message = format!("{text} is an address inside a network, not a network");
    Err(problem("net.cidr", message)
        .at(pointer)
        .help(format!("write {}", net.trunc())))
}

/// Largest number of [`service_addresses`].
pub const MAX_SERVICE_ADDRESSES: usize = 64;

/// The addresses of an entry such as `10.0.0.5` or `10.0.0.5-10.0.0.9`. `None`: it is neither.
pub fn range(entry: &str) -> Option<std::ops::RangeInclusive<Ipv4Addr>> {
    let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
    let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
    (!range.is_empty()).then_some(range)
}

/// The further addresses for Services, which a gateway plugin moves with the address of the users. The agent's plugin
/// refuses wrong entries, and too many.
pub fn service_addresses<C>(cluster: &Cluster<C>) -> Vec<Ipv4Addr> {
    let entries = cluster.offers.agent.iter().flat_map(|it| &it.addresses);
    let all = entries.filter_map(|it| range(it)).flatten();
    all.take(MAX_SERVICE_ADDRESSES).collect()
}

/// True if the networks have an address in common.
pub fn overlaps(one: &IpNet, other: &IpNet) -> bool {
    one.contains(other) || other.contains(one)
}

/// Name and address of the nodes inside this network.
pub fn nodes_inside<'a, C>(cluster: &'a Cluster<C>, net: &IpNet) -> Vec<(&'a str, &'a str)> {
    let inside = |address: &str| {
        address
            .parse::<IpAddr>()
            .is_ok_and(|address| net.contains(&address))
    };
    let nodes = cluster.nodes.iter().filter(|node| inside(&node.address));
    nodes
        .map(|node| (node.name.as_str(), node.address.as_str()))
        .collect()
}
