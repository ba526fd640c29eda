//! Closes the ports of the gateway that need no login, or only a constant key.

use crate::config::private_ports::{self, PROGRAM, UNIT, UNIT_FILE};
use crate::config::{Config, layout};
use arcus_sdk::prelude::*;

/// Adds the steps, and returns the last one of each gateway.
pub fn plan(
    cluster: &Cluster<Config>,
    units: &PerNode<Observed<Option<ServiceFact>>>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let gateways = layout::gateways(cluster);
    let mut last = Vec::new();
    for node in layout::all(cluster) {
        if gateways.iter().any(|gateway| gateway.name == node.name) {
            let [program, unit] = private_ports::files();
            let before = [
                plan.package("curl", node, "curl"),
                plan.package("iptables", node, "iptables"),
                plan.file("ports-program", node, program),
                plan.file("ports-unit", node, unit),
            ];
            let closed = plan
                .service("close-ports", node, UNIT)
                .newer_than([PROGRAM]);
            let title = "close the private ports of Rainbond's gateway";
            last.push(closed.title(title).after(&before));
        } else if units.of(node).is_known_and(Option::is_some) {
            let stopped = plan.service("open-ports", node, UNIT).stopped().disabled();
            for (verb, path) in [("forget-unit", UNIT_FILE), ("forget-program", PROGRAM)] {
                plan.absent(verb, node, path).after([&stopped]);
            }
        }
    }
    last
}
