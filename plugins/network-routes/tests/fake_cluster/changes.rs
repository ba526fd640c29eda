//! Changes of the ranges and the tunnels of a network that runs.

use crate::common::{bare_world, with};
use arcus_changes::*;
use arcus_network_routes::Routes;
use arcus_sdk::contract::facts::NetworkInterface;
use arcus_sdk::fake::World;

const OUTAGE: Outcome = Consent("outage");

/// What the kernels have.
fn kernels(world: &World) -> String {
    let all = world.machines.values();
    all.map(|it| format!("{:?} {:?}", it.memory, it.routes))
        .collect()
}

/// The first pod of compute01 creates the bridge, with the block that the node has.
fn start_pod(world: &mut World) {
    let settings = world
        .text("compute01", "/etc/cni/net.d/10-arcus-vxlan.conflist")
        .unwrap();
    let block = [7, 21]
        .into_iter()
        .find(|it| settings.contains(&format!("10.244.{it}.0/24")));
    world
        .machine("compute01")
        .interfaces
        .push(NetworkInterface {
            name: "cni0".into(),
            addresses: vec![format!("10.244.{}.1/24", block.unwrap())],
            ..NetworkInterface::default()
        });
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let masquerade = |row: Row| row.seen_as("null", "POSTROUTING");
    Table::<Routes>::new(json!({}), |config| with(config, bare_world()))
        .harmless(&["/mtu", "/policies", "/policies-image"])
        .view(kernels)
        .check([
            each(
                "/pods",
                "10.77.0.0/16",
                "10.78.0.0/16",
                Refused("routes.pods-changed"),
            ),
            each("/blocks/compute01", 7, 8, Applied)
                .seen_as("7", "10.244.7.0")
                .seen_as("8", "10.244.8.0"),
            each("/blocks/compute01", 7, 8, Refused("routes.other-bridge")).running(start_pod),
            each("/vni", 7701, 7702, OUTAGE),
            each("/port", 8472, 8473, OUTAGE),
            each("/direct", true, false, Applied)
                .seen_as("false", "onlink")
                .seen_as("null", "onlink"),
            masquerade(add("/masquerade", false, OUTAGE)),
            masquerade(delete("/masquerade", false, Applied)),
        ]);
}
