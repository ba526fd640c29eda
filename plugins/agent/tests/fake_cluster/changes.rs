//! Changes of volumes and addresses on a running cluster.

use crate::common::{CLASSES, VOLUMES, class, volume, with, world};
use arcus_agent_plugin::Agent;
use arcus_changes::*;
use arcus_sdk::contract::inputs::AgentOffer;
use arcus_sdk::fake::{Fixture, Lab, World};

const ONE: &str = "10.99.0.101";
const OTHER: &str = "10.99.0.102";

/// With what the host derives from these settings.
fn fixture(config: &str) -> Fixture {
    let settings: Value = config.parse().unwrap();
    with(config, world(3)).given(|given| {
        let path = settings["shared-directory"].as_str();
        given.requirements.shared.as_mut().unwrap().path = path.unwrap_or("/srv/shared").into();
        given.offers.agent = Some(AgentOffer {
            disks: settings["disks"] == true,
            addresses: serde_json::from_value(settings["addresses"].clone()).unwrap_or_default(),
        });
    })
}

fn add_volume(world: &mut World) {
    world.put_object(VOLUMES, volume("uploads", "ReadWriteMany", None));
}

fn add_service(world: &mut World, address: &str) {
    let status = json!({ "loadBalancer": { "ingress": [{ "ip": address }] } });
    let metadata = json!({ "namespace": "shop", "name": "web" });
    world.put_object(
        "v1/services",
        json!({ "metadata": metadata, "status": status }),
    );
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let balancer = |row: Row| row.seen_as("true", "arcus-reserved-ports");
    let is_default = |row: Row| row.seen_as("false", "is-default-class: \"false\"");
    let addresses = |outcome| each("/addresses", json!([ONE]), json!([OTHER]), outcome);
    Table::<Agent>::new(json!({ "volumes": true, "load-balancer": true }), fixture)
        .harmless(&["/drill-image", "/fence-without-storage", "/trim"])
        .check([
            add("/volumes", true, Applied).seen_as("true", "provisioner: volumes.arcus"),
            delete("/volumes", true, Refused("agent.volumes-in-use")),
            each("/disks", true, false, Applied)
                .running(add_volume)
                .seen_as("true", "\"disks\": true"),
            is_default(each("/default-class", false, true, Applied)),
            delete("/default-class", false, Refused("agent.default-class"))
                .running(|world| world.put_object(CLASSES, class("storageclass", "nas", true))),
            each("/shared-directory", "/srv/one", "/srv/two", Applied),
            each(
                "/shared-directory",
                "/srv/one",
                "/srv/two",
                Refused("agent.fixed"),
            )
            .running(add_volume),
            balancer(add("/load-balancer", true, Applied)),
            balancer(delete("/load-balancer", true, Applied)),
            balancer(delete("/load-balancer", true, Consent("outage")))
                .running(|world| add_service(world, "10.99.0.100")),
            addresses(Applied).running(|world| add_service(world, "10.99.0.100")),
            change(
                "/addresses",
                json!([ONE]),
                json!([OTHER]),
                Consent("outage"),
            )
            .running(|world| add_service(world, ONE)),
            delete("/addresses", json!([ONE]), Consent("outage"))
                .running(|world| add_service(world, ONE)),
            delete("/addresses", json!([ONE]), Consent("outage"))
                .running(|world| world.refuse_resource("v1/services", "it is slow")),
        ]);
}

#[test]
fn settings_of_an_agent_that_never_ran_can_change_without_the_api() {
    let mut before = Lab::<Agent>::new(fixture(r#"{"volumes": true, "load-balancer": true}"#));
    before.apply();
    let mut world = before.world().clone();
    for resource in [CLASSES, VOLUMES, "v1/services"] {
        world.refuse_resource(resource, "there is no kubeconfig");
    }
    let plan = |config: &str, world: &World| {
        let mut fixture = fixture(config);
        fixture.world = world.clone();
        Lab::<Agent>::new(fixture).plan()
    };
    let is_quiet = |world: &World| {
        let warnings = plan(r#"{"volumes": true}"#, world).unwrap().warnings;
        let moved = r#"{"volumes": true, "shared-directory": "/srv/two"}"#;
        [
            warnings
                .iter()
                .all(|it| it.code != "agent.addresses-in-use"),
            plan(moved, world).is_ok(),
        ]
    };
    assert_eq!(is_quiet(&world), [false, false]);
    for machine in world.machines.values_mut() {
        let unit = machine.unit("arcus-agent.service");
        (unit.enabled, unit.active) = (false, false);
    }
    assert_eq!(is_quiet(&world), [true, true]);
}
