//! Checks ports from another node: a port that only the node itself can use is no use.

use crate::config::addresses::Addresses;
use crate::config::{Config, member};
use arcus_sdk::prelude::*;

/// A port that is checked from another node.
pub struct PortCheck<'a> {
    id: &'static str,
    node: Option<&'a Node>,
    from: &'a Node,
    address: String,
    port: u16,
}

impl PortCheck<'_> {
    pub fn ask(&self) -> Survey<Observed<Reachability>> {
        survey::one(self.from, probe::reach(self.address.as_str(), self.port))
    }

    pub fn evaluate(&self, answer: &Observed<Reachability>, checks: &mut Checks) {
        let check = match self.node {
            Some(node) => checks.on(node, self.id),
            None => checks.of_cluster(self.id),
        };
        let place = format!("{}:{} from {}", self.address, self.port, self.from.name);
        check.evaluate(answer, |reach| match reach {
            Reachability::Open => passed(format!("connected to {place}")),
            Reachability::Refused => failed(format!("connection refused: {place}")),
            Reachability::Silent => failed(format!(
                "no answer: {place}; check that the node runs, and that no firewall drops the packets"
            )),
        });
    }
}

pub fn port_checks<'a>(cluster: &'a Cluster<Config>, bootstrap: &'a Node) -> Vec<PortCheck<'a>> {
    let all = member::all(cluster);
    // Prefer a compute node, which uses all of these ports.
    let from = |node: &Node| {
        let others = || all.iter().copied().filter(|other| other.name != node.name);
        others()
            .find(|other| !member::is_manager(other))
            .or_else(|| others().next())
    };
    let mut ports = Vec::new();
    let mut check = |id, node: &'a Node, port| {
        if let Some(from) = from(node) {
            ports.push(PortCheck {
                id,
                node: Some(node),
                from,
                address: node.address.clone(),
                port,
            });
        }
    };
    for node in member::managers(cluster) {
        check("api-reached", node, 8443);
        check("etcd-reached", node, 2379);
    }
    for node in member::gateways(cluster) {
        check("gateway-reached", node, 80);
    }
    check("console-reached", bootstrap, 7070);
    let gateways = member::gateways(cluster);
    let outside_gateways = all.iter().copied().find(|node| {
        !gateways.iter().any(|gateway| gateway.name == node.name) && !member::is_manager(node)
    });
    let outside_gateways = outside_gateways.or_else(|| {
        all.iter()
            .copied()
            .find(|node| !gateways.iter().any(|gateway| gateway.name == node.name))
    });
    if let Some(addresses) = Addresses::of(cluster)
        && let Some(from) = outside_gateways
    {
        let mut check = |id, address: &str, port| {
            ports.push(PortCheck {
                id,
                node: None,
                from,
                address: address.to_owned(),
                port,
            })
        };
        check("traffic-by-vip", addresses.gateways, 80);
        check("images-by-vip", addresses.gateways, 443);
        check("kubernetes-by-vip", addresses.gateways, 6443);
        check("api-by-vip", addresses.managers, 8443);
    }
    ports
}
