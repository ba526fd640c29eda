//! Changes of the addresses, the router id and the password of gateways that run.

use crate::plans::separate_managers;
use arcus_changes::*;
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::inputs::AgentOffer;
use arcus_sdk::fake::{Fixture, World};

const OUTAGE: Outcome = Consent("outage");

/// The files that keepalived has read.
fn loaded(world: &World) -> String {
    let units = world.machines.values().flat_map(|it| it.units.values());
    let files = units
        .filter(|it| it.active)
        .flat_map(|it| it.loaded.values());
    files.map(|it| String::from_utf8_lossy(it)).collect()
}

fn offer_addresses(fixture: &mut Fixture, address: &Value) {
    fixture.given.offers.agent = Some(AgentOffer {
        disks: false,
        addresses: Vec::from_iter(address.as_str().map(String::from)),
    });
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let id = |row: Row| {
        row.seen_as("7", "virtual_router_id 7\n")
            .seen_as("9", "virtual_router_id 9\n")
    };
    let version = |row: Row| row.seen_as("2", "auth_pass").seen_as("3", "vrrp_version 3");
    Table::<Keepalived>::new(json!({ "vip": "10.99.0.100/24" }), separate_managers)
        .harmless(&["/advert", "/health", "/port", "/priority"])
        .view(loaded)
        .check([
            change("/vip", "10.99.0.100/24", "10.99.0.102/24", OUTAGE),
            change(
                "/vip",
                "10.99.0.100/24",
                "10.99.0.21/24",
                Refused("vip.is-a-node"),
            ),
            add("/control-plane", "10.99.0.101/24", Applied),
            change("/control-plane", "10.99.0.101/24", "10.99.0.103/24", OUTAGE),
            delete("/control-plane", "10.99.0.101/24", Refused("vip.removed")),
            id(add("/vrid", 7, OUTAGE)),
            id(change("/vrid", 7, 9, OUTAGE)),
            delete(
                "/vrid",
                7,
                Unchanged("the cluster keeps the id that it has"),
            ),
            version(each("/version", 2, 3, OUTAGE)),
            add("/interface", "eth0", Unchanged("the address is there")),
            change("/interface", "eth0", "eth1", Refused("vip.no-interface")),
            delete("/interface", "eth0", Unchanged("the address is there")),
            each("/unicast", false, true, Applied)
                .seen_as("true", "unicast_peer")
                .seen_as("null", "unicast_peer"),
            each(
                "`addresses` of the agent",
                "10.99.0.111",
                "10.99.0.112",
                Applied,
            )
            .also(offer_addresses),
        ]);
}
