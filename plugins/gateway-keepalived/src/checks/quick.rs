//! Quick checks for `arcus status`: keepalived runs, and one node has each address.

use crate::checks::verify::one_holder;
use crate::config::vrrp::VrrpInstance;
use crate::config::{Config, paths};
use arcus_sdk::prelude::*;

probes! {
    struct Machine() {
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        service: Observed<Option<ServiceFact>> = probe::service(paths::UNIT),
    }
}

pub fn check(cluster: &Cluster<Config>, instances: &[VrrpInstance], checks: &mut Checks) {
    let nodes = instances.iter().flat_map(VrrpInstance::nodes);
    let machines = cluster.ask_each(nodes, Machine::ask());
    for instance in instances {
        let (address, mut holders, mut silent) = (instance.address(), Vec::new(), Vec::new());
        for node in instance.nodes() {
            let machine = machines.of(node);
            checks
                .on(node, "keepalived")
                .evaluate(&machine.service, |unit| match unit {
                    Some(unit) if unit.active => passed("running"),
                    _ => failed("not running"),
                });
            match &machine.interfaces {
                Known(all) => holders.extend(all.with_address(&address).map(|_| node)),
                Unknown(_) => silent.push(node.name.as_str()),
            }
        }
        // Names the holder also while a gateway is off. That gateway has its own check without a result.
        let silent = if holders.is_empty() { &silent[..] } else { &[] };
        let check = checks.of_cluster(instance.id("one-holder"));
        check.is(one_holder(&address, &holders, silent));
    }
}
