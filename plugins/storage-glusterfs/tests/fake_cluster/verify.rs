//! Each check fails when the state that it covers is broken.

use crate::common::{self, converged, peers_of, put_volume, volume_of};
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::fake::World;

fn breaks(change: impl FnOnce(&mut World)) -> Vec<String> {
    let lab = converged();
    change(&mut lab.world());
    lab.bad_checks().into_iter().map(|(name, _)| name).collect()
}

fn volume(world: &mut World, change: impl FnOnce(&mut common::Volume)) {
    let mut volume = volume_of(world, "storage01", "data").unwrap();
    change(&mut volume);
    put_volume(world, "storage01", "data", &volume);
}

#[test]
fn healthy_cluster_passes_all_checks() {
    let lab = converged();
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    let witnesses = lab.verify().unwrap().witnesses;
    let [witness] = witnesses.as_slice() else {
        panic!("{witnesses:?}")
    };
    assert_eq!(
        (witness.writer.as_str(), witness.directory.as_str()),
        ("manage01", "/grdata")
    );
    assert_eq!(witness.readers, ["compute01"]);
}

#[test]
fn stopped_or_disabled_daemon_fails() {
    assert_eq!(
        breaks(|world| world.machine("storage02").unit("glusterd.service").enabled = false),
        ["glusterd@storage02"]
    );
    let stopped =
        breaks(|world| world.machine("storage02").unit("glusterd.service").active = false);
    assert!(
        stopped.contains(&"glusterd@storage02".into()) && stopped.contains(&"bricks".into()),
        "{stopped:?}"
    );
}

#[test]
fn missing_and_unknown_peers_fail() {
    let lonely = breaks(|world| {
        world
            .machine("storage03")
            .memory
            .insert("peers".into(), String::new());
        for node in ["storage01", "storage02"] {
            let others: Vec<String> = peers_of(world, node)
                .into_iter()
                .filter(|peer| peer != "storage03")
                .collect();
            world
                .machine(node)
                .memory
                .insert("peers".into(), others.join(" "));
        }
    });
    assert_eq!(
        lonely,
        ["peers@storage01", "peers@storage02", "peers@storage03"]
    );
    let more = breaks(|world| {
        for node in ["storage01", "storage02", "storage03"] {
            let peers = format!("{} stranger", world.at(node).memory["peers"]);
            world.machine(node).memory.insert("peers".into(), peers);
        }
    });
    assert_eq!(more, ["members"]);
}

#[test]
fn changed_or_missing_volume_fails() {
    assert_eq!(
        breaks(|world| volume(world, |volume| volume.shape = "Replicate/1 x 3 = 3".into())),
        ["volume"]
    );
    let stopped = breaks(|world| volume(world, |volume| volume.status = "Stopped".into()));
    assert_eq!(stopped, ["volume", "bricks"]);
    assert_eq!(
        breaks(|world| volume(world, |volume| volume.options.clear())),
        ["options", "reserve"]
    );
    let gone = breaks(|world| {
        for node in ["storage01", "storage02", "storage03"] {
            world.machine(node).memory.remove("volume data");
        }
    });
    assert_eq!(gone, ["volume"]);
}

#[test]
fn the_quorum_of_earlier_releases_is_only_a_warning() {
    let lab = converged();
    volume(&mut lab.world(), |volume| {
        let mut options = volume.options.iter_mut();
        let quorum = options.find(|it| it.0 == "cluster.server-quorum-type");
        quorum.unwrap().1 = "server".into();
    });
    let bad = Vec::from_iter(lab.bad_checks().into_iter().map(|it| it.1.outcome));
    assert_eq!(bad, [Outcome::Warned]);
}

#[test]
fn offline_bricks_and_unhealed_files_fail() {
    let dead = breaks(|world| {
        drop(
            world
                .machine("storage03")
                .memory
                .insert("brick-dead".into(), String::new()),
        )
    });
    assert_eq!(dead, ["bricks", "heal", "split-brain"]);
    assert_eq!(
        breaks(|world| drop(world.memory.insert("split-brain".into(), "2".into()))),
        ["split-brain"]
    );
    // Files that heal within the time limit pass; the others stay pending.
    assert!(breaks(|world| drop(world.memory.insert("heal".into(), "5".into()))).is_empty());
    let lab = converged();
    lab.world().memory.insert("heal".into(), "100000".into());
    let left = lab.bad_checks();
    assert!(
        matches!(left.as_slice(), [(name, Check { outcome: Outcome::Pending(_), .. })] if name == "heal"),
        "{left:?}"
    );
    // Another command that holds the pool's lock does not mean a broken brick.
    let lab = converged();
    lab.world().memory.insert("locked".into(), String::new());
    let left = lab.bad_checks();
    assert!(
        matches!(left.as_slice(), [(name, Check { outcome: Outcome::Pending(_), .. })] if name == "bricks"),
        "{left:?}"
    );
}

#[test]
fn missing_or_changed_mounts_fail() {
    let gone = |world: &mut World| {
        world
            .machine("compute01")
            .mounts
            .retain(|mounted| mounted.target != "/grdata")
    };
    assert_eq!(breaks(gone), ["mounted@compute01", "fstab@compute01"]);
    let grdata = |world: &mut World, change: fn(&mut arcus_sdk::contract::facts::Mounted)| {
        world
            .machine("compute01")
            .mounts
            .iter_mut()
            .filter(|mounted| mounted.target == "/grdata")
            .for_each(change);
    };
    assert_eq!(
        breaks(|world| grdata(world, |mounted| mounted.live = false)),
        ["mounted@compute01"]
    );
    assert_eq!(
        breaks(|world| grdata(world, |mounted| mounted.fstype = "nfs4".into())),
        ["mounted@compute01"]
    );
    assert_eq!(
        breaks(|world| grdata(world, |mounted| mounted.source = "10.99.0.31:/other".into())),
        ["mounted@compute01", "fstab@compute01"]
    );
    assert_eq!(
        breaks(|world| grdata(world, |mounted| mounted.fstab = None)),
        ["fstab@compute01"]
    );
    assert_eq!(
        breaks(|world| grdata(world, |mounted| mounted.fstab =
            Some(vec!["_netdev".into()]))),
        ["fstab@compute01"]
    );
    // A unit of the operator mounts the volume at boot; its options are the operator's.
    let with_unit = |world: &mut World| {
        grdata(world, |mounted| {
            mounted.fstab = Some(vec!["_netdev".into()]);
            mounted.boot_file = Some("/etc/systemd/system/grdata.mount".into());
        })
    };
    assert!(breaks(with_unit).is_empty());
    // An old line comes first, so the next boot mounts the old storage.
    let old_line = |world: &mut World| {
        grdata(world, |mounted| mounted.fstab = None);
        let mounts = &mut world.machine("compute01").mounts;
        mounts.push(arcus_sdk::contract::facts::Mounted {
            source: "10.99.0.9:/old".into(),
            target: "/grdata".into(),
            fstype: "nfs".into(),
            fstab: Some(vec!["rw".into()]),
            ..Default::default()
        });
    };
    assert_eq!(breaks(old_line), ["fstab@compute01"]);
}

#[test]
fn unreachable_nodes_are_unknown() {
    let lab = converged();
    for node in ["storage01", "storage02", "storage03"] {
        lab.world().machine(node).reachable = false;
    }
    for (name, check) in lab.bad_checks() {
        assert!(
            matches!(check.outcome, Outcome::Unknown),
            "{name}: {check:?}"
        );
    }
    assert!(lab.bad_checks().iter().any(|(name, _)| name == "volume"));
}

#[test]
fn disk_of_a_brick_warns_from_90_percent_and_fails_when_full() {
    for (free_gib, outcome) in [
        (51, None),
        (50, Some(Outcome::Warned)),
        (4, Some(Outcome::Failed)),
    ] {
        let lab = converged();
        lab.world()
            .machine("storage02")
            .mounts
            .last_mut()
            .unwrap()
            .free_bytes = free_gib << 30;
        let (_, check) = lab
            .checks()
            .into_iter()
            .find(|(name, _)| name == "space@storage02")
            .unwrap();
        assert_eq!(
            check.detail.contains("/dev/vdb1 at /data on storage02"),
            outcome.is_some()
        );
        assert_eq!(check.outcome, outcome.unwrap_or(Outcome::Passed));
    }
}

#[test]
fn quick_checks_name_a_stopped_brick_a_lost_mount_and_healing() {
    const INDEX: &str = "/data/brick/.glusterfs/indices/xattrop";
    let lab = converged();
    let index = |node, name| lab.world().write(node, &format!("{INDEX}/{name}"), "");
    let bad = || {
        let all = lab.health().unwrap().into_iter();
        Vec::from_iter(
            all.filter(|it| it.outcome != Outcome::Passed)
                .map(|it| it.detail),
        )
    };
    for node in ["storage01", "storage02", "storage03"] {
        index(node, "xattrop-1");
    }
    assert_eq!(bad(), [""; 0]);
    for name in ["a", "b"] {
        index("storage02", name);
        index("storage03", name);
    }
    (lab.world().machine("storage01").memory).insert("brick-dead".into(), String::new());
    (lab.world().machine("compute01").mounts).retain(|it| it.target != "/grdata");
    assert_eq!(
        bad(),
        [
            "2 of 3 bricks run: /data/brick on storage01 is stopped",
            "2 files need healing",
            "nothing is mounted at /grdata"
        ]
    );
}
