//! Disks, the space of volumes, and further addresses.

use crate::common::{installed, with, world};
use arcus_agent_plugin::Agent;
use arcus_kubernetes::fake::finds;
use arcus_sdk::contract::inputs::AgentOffer;
use arcus_sdk::fake::{Lab, Trouble, World};

fn has(world: &mut World, volumes: &str, space: &str) {
    for (key, text) in [
        ("volumes", volumes),
        ("folders", "db\nweb\n"),
        ("space", space),
    ] {
        world.memory.insert(key.into(), text.into());
    }
}

#[test]
fn a_node_without_the_programs_for_disks_is_refused() {
    let mut world = world(4);
    world
        .machine("w1")
        .memory
        .insert("lacks".into(), "e2fsck\n".into());
    let refusal = Lab::<Agent>::new(with(r#"{"volumes": true, "disks": true}"#, world)).refusal();
    assert_eq!(refusal[0].message, "disks need e2fsck on w1");
}

#[test]
fn verify_warns_of_folders_without_a_limit_and_of_disks_without_space() {
    finds(
        &installed(3),
        ("disks", None),
        "such as a/db are folders",
        |world| {
            has(
                world,
                "Bound true a/web web|arcus ReadWriteMany|\nBound true a/db db|arcus ReadWriteOnce|\n",
                "",
            );
        },
    );
    let says = "can still grow by 3072 MiB, but only 1954 MiB of 3907 MiB are free; largest claims: a/db at least 1024 MiB, a/web at least 2 MiB";
    finds(&installed(3), ("space", None), says, |world| {
        let volumes = "Bound true a/web web||\nBound true a/db db||4294967296\n";
        has(
            world,
            volumes,
            "claims 2048 web\nclaims 1048576 db\nunfinished claims\n",
        );
    });
}

#[test]
fn further_addresses_are_few_free_and_on_the_gateway() {
    let lab = |addresses: &str| {
        let config =
            format!(r#"{{"volumes": true, "load-balancer": true, "addresses": ["{addresses}"]}}"#);
        let offer = AgentOffer {
            disks: false,
            addresses: vec![addresses.into()],
        };
        Lab::<Agent>::new(with(&config, world(3)).given(|it| it.offers.agent = Some(offer)))
    };
    for (addresses, says) in [
        ("10.99.0.9-10.99.0.8", "no range"),
        ("10.99.0.99-10.99.0.101", "already uses 10.99.0.100"),
        ("11.0.0.0-255.0.0.0", "more than 64"),
    ] {
        let found = lab(addresses).requirements();
        assert!(
            matches!(&found, Err(Trouble::Refused(all)) if all[0].message.contains(says)),
            "{found:?}"
        );
    }
    let mut lab = lab("10.99.0.101 - 10.99.0.102");
    lab.apply();
    lab.world().machine("k1").interfaces[1]
        .addresses
        .push("10.99.0.101/32".into());
    assert!(
        lab.bad_checks()[0]
            .1
            .detail
            .ends_with("but not 10.99.0.102")
    );
}
