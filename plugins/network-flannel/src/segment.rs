//! Checks that all nodes are in one network segment: flannel's routes use the other node as next hop, without a gateway
//! in between.

use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use std::net::IpAddr;

const HELP: &str = "put all nodes with pods into one subnet and segment, or use calico, which works across gateways";

/// Observations on a node.
pub struct Place<'a> {
    /// The node.
    pub node: &'a Node,
    pub interfaces: &'a [NetworkInterface],
    pub routes: &'a [Route],
    /// MAC addresses that answered for other nodes in this node's segment.
    pub heard: Vec<(&'a Node, Option<&'a str>)>,
}

/// Reports everything that separates nodes. Nodes that did not answer are ignored.
pub fn mistakes(places: &[Place<'_>], members: &[&Node]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for place in places {
        problems.extend(subnet(place, members));
        problems.extend(next_hops(place, members));
        problems.extend(proxy_arp(place, places));
    }
    problems
}

/// The node must have its address, and the address's subnet must contain all nodes.
fn subnet(place: &Place<'_>, members: &[&Node]) -> Option<Problem> {
    let (node, interfaces) = (place.node, place.interfaces);
    if !matches!(node.address.parse(), Ok(IpAddr::V4(_))) {
        let message = format!("{} of {} is not an IPv4 address", node.address, node.name);
        return Some(
            problem("flannel.address", message)
                .on(node)
                .help("flannel needs IPv4 addresses"),
        );
    }
    let Some(interface) = interfaces.with_address(&node.address) else {
        let message = format!(
            "no interface of {} has its address {}",
            node.name, node.address
        );
        return Some(
            problem("flannel.address", message)
                .on(node)
                .help("flannel uses that address: choose one that the node itself has"),
        );
    };
    let own = interface
        .addresses
        .iter()
        .find(|cidr| cidr.split('/').next() == Some(node.address.as_str()))?;
    let net = own.parse::<IpNet>().ok()?.trunc();
    let outside = |other: &&&Node| {
        !other
            .address
            .parse::<IpAddr>()
            .is_ok_and(|address| net.contains(&address))
    };
    let outside: Vec<&str> = members
        .iter()
        .filter(outside)
        .map(|other| other.name.as_str())
        .collect();
    let message = || {
        format!(
            "{} is in {net}, but {} {} not",
            node.name,
            outside.join(", "),
            if outside.len() == 1 { "is" } else { "are" }
        )
    };
    (!outside.is_empty()).then(|| {
        problem("flannel.not-one-segment", message())
            .on(node)
            .help(HELP)
    })
}

/// No route to another node may lead through a gateway.
fn next_hops(place: &Place<'_>, members: &[&Node]) -> Option<Problem> {
    let (node, routes) = (place.node, place.routes);
    let routes: Vec<(IpNet, &Route)> = routes
        .iter()
        .filter_map(|route| Some((route.to.parse().ok()?, route)))
        .collect();
    let gateway = |other: &Node| {
        let address: IpAddr = other.address.parse().ok()?;
        let matching = || routes.iter().filter(|(net, _)| net.contains(&address));
        let longest = matching().map(|(net, _)| net.prefix_len()).max()?;
        let via = matching()
            .filter(|(net, _)| net.prefix_len() == longest)
            .find_map(|(_, route)| route.via.as_deref())?;
        Some(format!("{} through {via}", other.name))
    };
    let ways: Vec<String> = members
        .iter()
        .filter(|other| other.name != node.name)
        .filter_map(|other| gateway(other))
        .collect();
    let message = || format!("{} reaches {}, not directly", node.name, ways.join(", "));
    (!ways.is_empty()).then(|| {
        problem("flannel.not-one-segment", message())
            .on(node)
            .help(HELP)
    })
}

/// The MAC address that answers for a node must be its own. In some clouds, a router answers for all machines.
fn proxy_arp(place: &Place<'_>, places: &[Place<'_>]) -> Option<Problem> {
    let same = |one: &str, other: &str| one.eq_ignore_ascii_case(other);
    let found = place.heard.iter().find_map(|(other, mac)| {
        let (mac, them) = (
            (*mac)?,
            places.iter().find(|place| place.node.name == other.name)?,
        );
        // A machine with two interfaces in one segment can answer with either.
        let theirs = them
            .interfaces
            .iter()
            .any(|interface| same(&interface.mac, mac));
        (!theirs).then(|| {
            format!(
                "{mac} answers for {} of {}, but is not one of its interfaces",
                other.address, other.name
            )
        })
    });
    let help = "a router answers for the machines and would drop packets of pods: use calico, or a network without such a router";
    found.map(|found| {
        problem(
            "flannel.not-one-segment",
            format!("in the segment of {}, {found}", place.node.name),
        )
        .on(place.node)
        .help(help)
    })
}
