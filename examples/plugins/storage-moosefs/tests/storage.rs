//! Tests the creation of metadata, the detection of conflicts, and the detection of failures.

mod common;

use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};
use common::{CLIENTS, METADATA, SERVERS, SOURCE, bare, bare_world, fixture, with};
use storage_moosefs::Moose;

fn converged_world() -> World {
    let mut lab = Lab::<Moose>::new(bare());
    lab.apply();
    let mut world = lab.world().clone();
    world.pass(1_000);
    world
}

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Moose>::new(fixture).refusal()
}

#[test]
fn the_offer_names_the_master_and_the_mount_options() {
    let offer = Lab::<Moose>::new(bare())
        .storage_offer()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(
        (offer.source.as_str(), offer.fstype.as_str()),
        (SOURCE, "moosefs")
    );
    assert_eq!(
        offer.options,
        [
            "_netdev",
            "mfsdelayedinit",
            "fsname=10.99.0.31:9421:/",
            "subtype=moosefs"
        ]
    );
    let other = Lab::<Moose>::new(with(r#"{"master": "storage02"}"#, bare_world()))
        .storage_offer()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(other.source, "10.99.0.32:9421:/");
}

#[test]
fn mistakes_in_the_cluster_file_are_reported_with_their_place() {
    for (config, code, pointer) in [
        (r#"{"copies": 4}"#, "moosefs.too-few", "/copies"),
        (r#"{"master": "manage01"}"#, "moosefs.master", "/master"),
        (r#"{"master": "nobody"}"#, "moosefs.master", "/master"),
    ] {
        let Err(Trouble::Refused(problems)) =
            Lab::<Moose>::new(with(config, bare_world())).storage_offer()
        else {
            panic!("{config} was accepted")
        };
        assert!(
            problems[0].code == code
                && problems[0].pointer.as_deref() == Some(pointer)
                && problems[0].help.is_some(),
            "{config}: {problems:?}"
        );
    }
    let mut six = bare_world();
    six.node("storage04", "fd00::9", &["storage"]);
    assert!(
        matches!(Lab::<Moose>::new(fixture(six)).storage_offer(), Err(Trouble::Refused(problems)) if problems[0].code == "moosefs.address")
    );
}

#[test]
fn bare_nodes_get_their_services_and_mounts() {
    let world = converged_world();
    for node in CLIENTS {
        assert!(
            world.at(node).mounts.iter().any(|mounted| mounted.live
                && mounted.target == "/grdata"
                && mounted.source == SOURCE),
            "{node}"
        );
        assert!(!world.at(node).packages.contains_key("moosefs-chunkserver"));
    }
    for node in SERVERS {
        assert!(world.at(node).runs("moosefs-chunkserver.service"), "{node}");
        assert_eq!(
            world.at(node).runs("moosefs-metalogger.service"),
            node != "storage01"
        );
        let (mode, owner, _) = &world.at(node).directories["/data/moosefs"];
        assert_eq!((*mode, owner.as_str()), (0o750, "mfs"));
    }
    let exports = world.text("storage01", "/etc/mfs/mfsexports.cfg").unwrap();
    assert!(
        exports.contains("10.99.0.11 / rw")
            && exports.contains("10.99.0.21 / rw")
            && !exports.contains("10.99.0.31")
            && !exports.contains('*'),
        "{exports}"
    );
    // The chunk servers' password is the same on all nodes and readable only for root and the daemon.
    let settings = &world.at("storage01").files["/etc/mfs/mfsmaster.cfg"];
    assert_eq!((settings.mode, settings.group.as_str()), (0o640, "mfs"));
    let word = |node: &str, path: &str| {
        world
            .text(node, path)
            .unwrap()
            .lines()
            .find_map(|line| line.strip_prefix("AUTH_CODE = ").map(str::to_owned))
            .unwrap()
    };
    assert_eq!(
        word("storage01", "/etc/mfs/mfsmaster.cfg"),
        word("storage03", "/etc/mfs/mfschunkserver.cfg")
    );
}

#[test]
fn metadata_is_never_created_if_a_node_has_old_files() {
    type Leave = fn(&mut World);
    let cases: [(&str, &str, Leave); 4] = [
        (
            "moosefs.names-lost",
            "storage02 has a copy of a master's metadata",
            |world| {
                world.directory("storage02", "/var/lib/mfs");
                world.write("storage02", "/var/lib/mfs/metadata_ml.mfs.back", "names");
            },
        ),
        (
            "moosefs.names-lost",
            "storage03 has chunks of existing files",
            |world| {
                world.directory("storage03", "/data/moosefs/00");
                world.write("storage03", "/data/moosefs/00/chunk_1.mfs", "bytes");
            },
        ),
        (
            "moosefs.other-master",
            "storage02 has the metadata of a master, but the cluster file names storage01",
            |world| {
                world.directory("storage02", "/var/lib/mfs");
                world.write("storage02", "/var/lib/mfs/metadata.mfs.back", "names");
            },
        ),
        (
            "moosefs.disk-on-root",
            "/data/moosefs of storage02 is on the system disk",
            |world| {
                world
                    .machine("storage02")
                    .mounts
                    .retain(|mounted| mounted.target != "/data")
            },
        ),
    ];
    for (code, says, leave) in cases {
        let mut world = bare_world();
        leave(&mut world);
        let problems = refused(fixture(world));
        assert!(
            problems.len() == 1
                && problems[0].code == code
                && problems[0].message.contains(says)
                && problems[0].help.is_some(),
            "{says}: {problems:?}"
        );
    }
    // A node that does not answer may have metadata, so none is created.
    let mut world = bare_world();
    world.machine("storage03").reachable = false;
    let mut lab = Lab::<Moose>::new(fixture(world));
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(lab.world().read("storage01", METADATA).is_none());
    // Existing metadata is kept.
    let mut world = bare_world();
    world.directory("storage01", "/var/lib/mfs");
    world.write("storage01", "/var/lib/mfs/metadata.mfs.back", "names");
    let mut lab = Lab::<Moose>::new(fixture(world));
    let plan = lab.plan().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        plan.warnings
            .iter()
            .any(|warning| warning.code == "moosefs.one-master"),
        "every plan must warn about the single master"
    );
    lab.round().ok();
    assert!(
        lab.world().read("storage01", METADATA).is_none(),
        "no second metadata file may be created"
    );
}

#[test]
fn another_mount_is_reported_as_a_conflict() {
    let mut world = converged_world();
    let nfs = Mounted {
        source: "10.99.0.9:/srv".into(),
        target: "/grdata".into(),
        fstype: "nfs4".into(),
        options: vec![],
        size_bytes: 1,
        free_bytes: 1,
        live: true,
        fstab: None,
        boot_file: None,
    };
    let mounts = &mut world.machine("compute01").mounts;
    mounts.retain(|mounted| mounted.target != "/grdata");
    mounts.push(nfs);
    let problems = refused(fixture(world));
    assert!(
        problems[0].code == "moosefs.other-mounted"
            && problems[0].message.contains("10.99.0.9:/srv (nfs4)")
            && problems[0].help.as_ref().unwrap().contains("arcus migrate"),
        "{problems:?}"
    );
}

#[test]
fn nothing_is_mounted_during_a_migration() {
    let attached = |attach: bool, world: World| {
        fixture(world).given(|given| {
            if let Some(shared) = &mut given.requirements.shared {
                shared.attach = attach;
            }
        })
    };
    let mut lab = Lab::<Moose>::new(attached(false, bare_world()));
    assert!(
        lab.converge()
            .unwrap_or_else(|trouble| panic!("{trouble}"))
            .is_done()
    );
    for node in CLIENTS {
        assert!(
            lab.world().at(node).packages.contains_key("moosefs-client")
                && lab
                    .world()
                    .at(node)
                    .mounts
                    .iter()
                    .all(|mounted| mounted.target != "/grdata")
        );
    }
}

#[test]
fn the_storage_is_not_ready_before_the_master_knows_its_size() {
    let mut world = bare_world();
    world.memory.insert("space".into(), "0".into());
    let (_, why) = Lab::<Moose>::new(fixture(world)).failure();
    assert!(why.contains("have not reported their space"), "{why}");
}

#[test]
fn the_number_of_copies_is_set_after_the_mount() {
    let mut lab = Lab::<Moose>::new(with(r#"{"copies": 3}"#, bare_world()));
    assert!(
        lab.converge()
            .unwrap_or_else(|trouble| panic!("{trouble}"))
            .is_done()
    );
    assert_eq!(lab.world().memory["copies"], "3");
}

fn checks(world: World) -> Vec<Check> {
    Lab::<Moose>::new(fixture(world))
        .verify()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .checks
}

fn of<'a>(checks: &'a [Check], id: &str, node: Option<&str>) -> &'a Check {
    let found = checks
        .iter()
        .find(|check| check.id == id && check.node.as_deref() == node);
    found.unwrap_or_else(|| panic!("no check {id} on {node:?} in {checks:#?}"))
}

#[test]
fn every_failure_is_detected() {
    assert!(
        checks(converged_world())
            .iter()
            .all(|check| check.outcome == Outcome::Passed)
    );
    type Break = fn(&mut World);
    let cases: [(&str, Option<&str>, &str, Break); 9] = [
        ("master", Some("storage01"), "is stopped", |world| {
            world
                .machine("storage01")
                .unit("moosefs-master.service")
                .active = false
        }),
        (
            "connected",
            Some("storage02"),
            "Can't connect to MFS master",
            |world| {
                world
                    .machine("storage01")
                    .unit("moosefs-master.service")
                    .active = false
            },
        ),
        ("chunks", Some("storage02"), "is stopped", |world| {
            world
                .machine("storage02")
                .unit("moosefs-chunkserver.service")
                .active = false
        }),
        (
            "logger",
            Some("storage03"),
            "is not started at boot",
            |world| {
                world
                    .machine("storage03")
                    .unit("moosefs-metalogger.service")
                    .enabled = false
            },
        ),
        ("whole", None, "3 chunks have no readable copy", |world| {
            drop(world.memory.insert("none".into(), "3".into()))
        }),
        ("copies", None, "new files have 1 copies", |world| {
            drop(world.memory.insert("copies".into(), "1".into()))
        }),
        (
            "mounted",
            Some("compute01"),
            "nothing is mounted at /grdata",
            |world| {
                world
                    .machine("compute01")
                    .mounts
                    .iter_mut()
                    .for_each(|mounted| mounted.live &= mounted.target != "/grdata")
            },
        ),
        ("fstab", Some("compute01"), "fstab has no line", |world| {
            world
                .machine("compute01")
                .mounts
                .iter_mut()
                .for_each(|mounted| mounted.fstab = None)
        }),
        ("fstab", Some("compute01"), "fstab has rw", |world| {
            world
                .machine("compute01")
                .mounts
                .iter_mut()
                .filter(|mounted| mounted.target == "/grdata")
                .for_each(|mounted| mounted.fstab = Some(vec!["rw".into()]))
        }),
    ];
    for (id, node, says, breaks) in cases {
        let mut world = converged_world();
        breaks(&mut world);
        let checks = checks(world);
        let check = of(&checks, id, node);
        assert!(
            check.outcome == Outcome::Failed && check.detail.contains(says),
            "{says}: {check:?}"
        );
    }
    // A storage node can connect again and copies can be restored, so these checks are pending first.
    let mut world = converged_world();
    world
        .machine("storage02")
        .memory
        .insert("cut".into(), "off".into());
    world.memory.insert("few".into(), "2".into());
    let found = checks(world);
    assert!(
        matches!(
            of(&found, "connected", Some("storage02")).outcome,
            Outcome::Pending(_)
        ),
        "{found:?}"
    );
    assert!(
        matches!(of(&found, "whole", None).outcome, Outcome::Pending(_)),
        "{found:?}"
    );
}

#[test]
fn drills_never_use_the_master() {
    let lab = Lab::<Moose>::new(fixture(converged_world()));
    let drills = lab.drills().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(
        drills
            .iter()
            .map(|drill| drill.id.as_str())
            .collect::<Vec<_>>(),
        ["storage-isolate", "storage-power"]
    );
    assert!(
        drills.iter().all(|drill| drill.title.contains("storage02")
            && drill.monitors[0].observer == "compute01"
            && drill.monitors[0].others == ["manage01"]),
        "{drills:#?}"
    );
}

#[test]
fn only_nodes_without_files_can_be_removed() {
    let mut lab = Lab::<Moose>::new(fixture(converged_world()));
    lab.removing("compute01");
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert!(
        lab.world()
            .at("compute01")
            .mounts
            .iter()
            .all(|mounted| mounted.target != "/grdata")
    );
    for (node, says) in [("storage01", "is the master"), ("storage02", "has chunks")] {
        let mut lab = Lab::<Moose>::new(fixture(converged_world()));
        lab.removing(node);
        let Err(Trouble::Refused(problems)) = lab.plan() else {
            panic!("{node} may leave")
        };
        assert!(
            problems[0].code == "moosefs.storage-stays"
                && problems[0].message.contains(says)
                && problems[0].help.is_some(),
            "{problems:?}"
        );
    }
}
