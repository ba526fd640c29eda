//! Address ranges that plugins use, compared with the networks of each node.

use crate::Config;
use crate::observations::{KUBELET, Observations};
use arcus_sdk::net::{IpNet, overlaps};
use arcus_sdk::prelude::*;

/// Interfaces of containers and pod networks. They are in these ranges rightly.
const OWN: [&str; 11] = [
    "arcus-",
    "docker",
    "cali",
    "vxlan.calico",
    "tunl",
    "cilium",
    "cni",
    "flannel",
    "veth",
    "kube-",
    "br-",
];

/// The check `cidr-overlap`.
pub fn check(cluster: &Cluster<Config>, observed: &Observations<'_>, checks: &mut Checks) {
    let ranges = &cluster.requirements.ranges;
    let pods = cluster.requirements.pods.as_ref();
    if ranges.is_empty() || !pods.is_some_and(|pods| pods.nodes.contains(&observed.node.name)) {
        return;
    }
    let used = match (&observed.facts.interfaces, &observed.facts.routes) {
        (Known(interfaces), Known(routes)) => Known(used(cluster, interfaces, routes)),
        (Unknown(problem), _) | (_, Unknown(problem)) => Unknown(problem.clone()),
    };
    checks
        .on(observed.node, "cidr-overlap")
        .evaluate(&used, |used| {
            let found: Vec<String> = ranges
                .iter()
                .filter_map(|range| overlap(range, used))
                .collect();
            if found.is_empty() {
                let ranges: Vec<&str> = ranges.iter().map(|range| range.range.as_str()).collect();
                return passed(ranges.join(", "));
            }
            let found = found.join("; ");
            // The installed software may use them in a way that is not known here.
            match runs_pods(cluster, observed) {
                true => warned(found),
                false => failed(format!("{found}: move one of them to another range")),
            }
        });
}

/// Whether the software that uses the ranges is installed on the node. Other software, such as storage, does not count.
fn runs_pods(cluster: &Cluster<Config>, observed: &Observations<'_>) -> bool {
    let machines = cluster.requirements.machines.iter();
    let mut kubelets = machines
        .filter(|machine| machine.ports.contains(&KUBELET))
        .peekable();
    match kubelets.peek() {
        Some(_) => kubelets.any(|machine| observed.has(machine)),
        None => observed
            .requirements
            .iter()
            .any(|machine| observed.has(machine)),
    }
}

/// Networks that the node uses, each with the interface or route.
fn used(
    cluster: &Cluster<Config>,
    interfaces: &[NetworkInterface],
    routes: &[Route],
) -> Vec<(IpNet, String)> {
    let own = |device: &str| OWN.iter().any(|prefix| device.starts_with(prefix));
    let mut used: Vec<(IpNet, String)> = Vec::new();
    for interface in interfaces.iter().filter(|interface| !own(&interface.name)) {
        for address in &interface.addresses {
            if let Ok(net) = address.parse::<IpNet>() {
                used.push((net.trunc(), format!("{} has {address}", interface.name)));
            }
        }
    }
    // Pods of other nodes are reached through these nodes.
    let through_node = |route: &Route| {
        route
            .via
            .as_ref()
            .is_some_and(|via| cluster.nodes.iter().any(|node| node.address == *via))
    };
    for route in routes
        .iter()
        .filter(|route| !own(&route.dev) && route.proto != "bird" && !through_node(route))
    {
        if let Ok(net) = route.to.parse::<IpNet>()
            && net.prefix_len() > 0
            && !used.iter().any(|(known, _)| *known == net.trunc())
        {
            used.push((
                net.trunc(),
                format!("a route to {} on {}", route.to, route.dev),
            ));
        }
    }
    used
}

fn overlap(range: &AddressRange, used: &[(IpNet, String)]) -> Option<String> {
    let net: IpNet = range.range.parse().ok()?;
    let (_, how) = used.iter().find(|(other, _)| overlaps(&net, other))?;
    Some(format!(
        "{} for {} overlaps: {how}",
        range.range, range.purpose
    ))
}
