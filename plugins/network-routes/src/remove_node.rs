//! Removes the tunnels from a node that leaves the cluster. The other nodes remove their routes with the next plan.

use crate::files::{CNI, FORWARDING, PEERS, UNIT, UNIT_FILE};
use crate::{Config, mtu, networkd};
use arcus_sdk::prelude::*;

/// Plans the steps.
pub fn plan(config: &Config, node: &Node, plan: &mut Plan) {
    let cni = plan
        .absent("forget-cni", node, CNI)
        .title("stop connecting new pods");
    let stopped = plan
        .service("stop", node, UNIT)
        .stopped()
        .disabled()
        .after([&cni]);
    for (verb, path) in [
        ("forget-unit", UNIT_FILE),
        ("forget-peers", PEERS),
        ("forget-forwarding", FORWARDING),
        ("forget-mtu", mtu::PROGRAM),
    ] {
        plan.absent(verb, node, path).after([&stopped]);
    }
    if config.direct {
        plan.absent("forget-networkd", node, networkd::FILE)
            .after([&stopped]);
    }
}
