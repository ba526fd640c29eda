//! Disks, the space of volumes, and further addresses.

use crate::common::{VOLUMES, installed, only, volume, with, world};
use arcus_agent_plugin::Agent;
use arcus_sdk::contract::inputs::AgentOffer;
use arcus_sdk::fake::{Lab, Trouble, World};
use arcus_sdk::prelude::*;
use serde_json::json;

/// The claims `a/db`, with this mode and size, and `a/web`.
fn has(world: &mut World, mode: &str, disk_mib: Option<u64>, space: &str) {
    world.put_object(VOLUMES, volume("db", mode, disk_mib));
    world.put_object(VOLUMES, volume("web", "ReadWriteMany", None));
    world.memory.insert("folders".into(), "db\nweb\n".into());
    world.memory.insert("space".into(), space.into());
}

#[test]
fn a_node_gets_the_programs_for_disks_and_needs_their_devices() {
    let lacking = |what| {
        let mut world = world(4);
        arcus_kubernetes::fake::remember(&mut world, "w1", "lacks", what);
        world.offers(arcus_sdk::fake::Package::new("tar", "1.34"));
        Lab::<Agent>::new(with(r#"{"volumes": true, "disks": true}"#, world))
    };
    assert!(lacking("tar\n").apply().performed().contains(&"tar:w1"));
    let refusal = lacking("tar\n/dev/fuse\n").refusal();
    assert_eq!(refusal[0].message, "disks need /dev/fuse on w1");
}

#[test]
fn verify_warns_of_folders_without_a_limit_and_of_disks_without_space() {
    only(
        &mut installed(3),
        "disks",
        "such as a/db are folders",
        |world| has(world, "ReadWriteOnce", None, ""),
    )
    .by_hand("write `disks: true`", |lab| {
        lab.fixture().config = r#"{"volumes": true, "load-balancer": true, "disks": true}"#.into();
    })
    .follow();
    let says = "can still grow by 3.0 GiB, but only 1.9 GiB of 3.8 GiB are free; largest claims: a/db at least 1.0 GiB, a/web at least 2.0 MiB";
    only(&mut installed(3), "space", says, |world| {
        let space = "claims 2048 web\nclaims 1048576 db\nunfinished claims\n";
        has(world, "", Some(4096), space);
    })
    .by_hand("enlarge the storage", |lab| {
        lab.world()
            .memory
            .insert("space".into(), "storage 4096 4000000 3500000\n".into());
    })
    .follow();
}

fn fails_on_k2(world: &mut World, damaged: bool) {
    has(world, "", Some(256), "");
    let failed = json!({ "db": { "cause": "why; what to do", "damaged": damaged } });
    world
        .machine("k2")
        .memory
        .insert("failed".into(), failed.to_string());
}

#[test]
fn status_names_failed_volumes_and_silent_agents_while_the_first_node_is_off() {
    let lab = installed(3);
    let details = || Vec::from_iter(lab.health().unwrap().into_iter().map(|it| it.detail));
    assert_eq!(details(), ["no lost node", "no failed volume"]);
    fails_on_k2(&mut lab.world(), true);
    lab.world().machine("k1").reachable = false;
    assert_eq!(details()[1], "a/db on k2: why; what to do");
    assert!(details()[2].starts_with("no report"));
}

#[test]
fn a_disk_that_is_almost_full_is_named_with_the_command_that_enlarges_it() {
    let lab = installed(3);
    has(&mut lab.world(), "", Some(256), "");
    let full = json!({ "db": { "percent": 91, "inodes": true } }).to_string();
    lab.world().machine("k2").memory.insert("full".into(), full);
    let (_, check) = lab
        .checks()
        .into_iter()
        .find(|it| it.0 == "volumes")
        .unwrap();
    let said = format!("{check:?}").replace('\\', "");
    assert_eq!(check.outcome.word(), "warned");
    assert!(
        said.contains("the disk of a/db has used 91 % of its inodes"),
        "{said}"
    );
    let command =
        r#"kubectl -n a patch pvc db -p '{"spec":{"resources":{"requests":{"storage":"512Mi"}}}}'"#;
    assert!(said.contains(command), "{said}");
    assert!(
        lab.health().unwrap()[1]
            .detail
            .contains("a/db has used 91 %")
    );
}

#[test]
fn a_failed_mount_is_named_and_only_damage_is_repaired_with_consent() {
    let says = "a/db on k2: why; what to do";
    only(&mut installed(3), "volumes", says, |world| {
        fails_on_k2(world, false)
    })
    .by_hand("take the step that the check names", |lab| {
        lab.repairing();
        assert!(lab.steps().is_empty());
        lab.world().machine("k2").memory.remove("failed");
    })
    .follow();

    let mut lab = installed(3);
    only(&mut lab, "volumes", says, |world| fails_on_k2(world, true)).follow();
    fails_on_k2(&mut lab.world(), true);
    lab.repairing();
    let steps = lab.steps();
    assert_eq!(steps.len(), 1);
    assert_eq!([&steps[0].id, &steps[0].node], ["repair-disk:a_db", "k2"]);
    assert_eq!(steps[0].disrupts, [Disruption::Data]);
}

#[test]
fn a_damaged_disk_does_not_block_the_repair_of_a_failed_join() {
    let mut lab = installed(4);
    fails_on_k2(&mut lab.world(), true);
    lab.world().machine("w1").reachable = false;
    lab.repairing();
    let plan = lab.plan().unwrap();
    assert!(plan.steps.is_empty());
    assert_eq!(plan.warnings[0].code, "agent.repair-waits");
}

/// A running cluster whose storage now offers a place for disks.
fn with_new_place() -> Lab<Agent> {
    let config = r#"{"volumes": true, "disks": true, "trim": true, "fence-without-storage": true}"#;
    let world = installed(3).world().clone();
    Lab::new(with(config, world).given(|it| it.offers.disks = it.offers.storage.clone()))
}

#[test]
fn a_running_agent_learns_of_the_place_only_when_it_is_mounted() {
    let mut lab = with_new_place();
    let waits = |lab: &Lab<Agent>| {
        let mut steps = lab.plan().unwrap().steps.into_iter();
        !steps
            .find(|it| it.id == "settings:k2")
            .unwrap()
            .needs
            .is_empty()
    };
    assert!(waits(&lab));
    lab.apply();
    // A fenced node needs its agent to mount.
    assert!(!waits(&lab));
    let text = lab
        .world()
        .text("k2", "/etc/arcus-agent/config.json")
        .unwrap();
    let settings: serde_json::Value = text.parse().unwrap();
    assert_eq!(settings["disk-directory"], "/srv/arcus-disks");
    assert!(settings["trim"] == true && settings["fence-without-storage"] == true);
}

#[test]
fn a_file_that_hides_a_mounted_place_is_refused() {
    let lab = installed(3);
    let mut place = lab.world().machine("k1").mounts[0].clone();
    place.target = arcus_sdk::DISK_DIRECTORY.into();
    lab.world().machine("k1").mounts.push(place);
    assert_eq!(lab.refusal()[0].code, "agent.hidden-disks");
}

#[test]
fn verify_covers_the_place_for_disks() {
    let mut lab = with_new_place();
    lab.apply();
    lab.world().put_object(VOLUMES, volume("db", "", Some(256)));
    for (folders, place, check, says) in [
        ("", "disk 268435456 db", "folders", "1 of 1"),
        ("", "disk 268435456 db", "leftovers", "none"),
        ("", "", "folders", "missing: claims/db of a/db"),
        ("", "bare", "folders", "is not mounted"),
        ("", "claims 2048 db", "space", "a/db 2.0 MiB"),
        (
            "",
            "disk 67108864 db",
            "volumes",
            "a/db has 64.0 MiB instead of 256.0 MiB",
        ),
        ("", "leftover /a/db.new", "leftovers", "/a/db.new"),
        ("", "disk 1 gone", "leftovers", "claims/gone (it has no"),
        ("db", "disk 1 db", "leftovers", "the folder claims/db"),
    ] {
        for (key, text) in [("folders", folders), ("place", place)] {
            lab.world().memory.insert(key.into(), text.into());
        }
        let checks = lab.verify().unwrap().checks;
        let found = checks.iter().find(|it| it.id == check).unwrap();
        assert!(found.detail.contains(says), "{place}: {found:?}");
    }
    let place = |world: &mut World, more: &str| {
        world.memory.insert("folders".into(), String::new());
        world
            .memory
            .insert("place".into(), format!("disk 268435456 db\n{more}"));
    };
    place(&mut lab.world(), "");
    only(&mut lab, "leftovers", "/a/db.new", |world| {
        place(world, "leftover /a/db.new")
    })
    .by_hand("remove those", |lab| place(&mut lab.world(), ""))
    .follow();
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
    let add = |world: &mut World, last: u8| {
        (world.machine("k1").interfaces[1].addresses).push(format!("10.99.0.{last}/32"));
    };
    add(&mut lab.world(), 101);
    add(&mut lab.world(), 102);
    only(&mut lab, "addresses", "but not 10.99.0.102", |world| {
        world.machine("k1").interfaces[1].addresses.pop();
    })
    // In the same run, the plugin of the gateway adds the address.
    .by_hand("run `arcus apply`", |lab| add(&mut lab.world(), 102))
    .follow();
}
