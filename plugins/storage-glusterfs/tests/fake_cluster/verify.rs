//! Each check fails when the state that it covers is broken, and its advice works.

use crate::common::{self, bad, converged, note, peers_of, put_volume, volume_of};
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::fake::{Lab, World};
use arcus_storage_glusterfs::Gluster;

const SERVERS: [&str; 3] = ["storage01", "storage02", "storage03"];
const INDEX: &str = "/data/brick/.glusterfs/indices/xattrop";

fn damaged(damage: impl FnOnce(&mut World)) -> Lab<Gluster> {
    let lab = converged();
    wait_for_healing(&mut lab.world(), &[]);
    damage(&mut lab.world());
    lab
}

fn breaks(damage: impl FnOnce(&mut World)) -> Vec<String> {
    bad(&damaged(damage))
}

/// Exactly these checks notice the damage. The first one says this, and its advice needs no manual step.
#[track_caller]
fn assert_applied(names: &[&str], says: &str, damage: impl Fn(&mut World)) {
    assert_eq!(breaks(&damage), names);
    converged().advice(names[0], says, damage).follow();
}

/// The quick checks that do not pass, as `ID OUTCOME: DETAIL`.
fn unhealthy(lab: &Lab<Gluster>) -> Vec<String> {
    let all = lab.health().unwrap().into_iter();
    let others = all.filter(|it| it.outcome != Outcome::Passed);
    Vec::from_iter(others.map(|it| format!("{} {}: {}", it.id, it.outcome.word(), it.detail)))
}

fn forget(lab: &mut Lab<Gluster>, key: &str) {
    let mut world = lab.world();
    world.memory.remove(key);
    for machine in world.machines.values_mut() {
        machine.memory.remove(key);
    }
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
    assert_applied(&["glusterd@storage02"], "not enabled", |world| {
        world.machine("storage02").unit("glusterd.service").enabled = false;
    });
    let stop =
        |world: &mut World| world.machine("storage02").unit("glusterd.service").active = false;
    for (name, says) in [
        ("glusterd@storage02", "not running"),
        ("peers@storage01", "Disconnected"),
        ("bricks", "not online: storage02"),
    ] {
        converged().advice(name, says, stop).follow();
    }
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
    let add = |world: &mut World| {
        for node in SERVERS {
            let peers = format!("{} stranger", world.at(node).memory["peers"]);
            note(world, node, "peers", &peers);
        }
    };
    assert_eq!(breaks(add), ["members"]);
    converged()
        .advice("members", "stranger", add)
        .by_hand("`gluster peer detach stranger`", |lab| {
            common::pool(&mut lab.world(), &SERVERS)
        })
        .follow();
}

#[test]
fn changed_or_missing_volume_fails() {
    let reshape = |world: &mut World| volume(world, |it| it.shape = "Replicate/1 x 3 = 3".into());
    assert_eq!(breaks(reshape), ["volume"]);
    converged()
        .advice("volume", "1 x 3 = 3", reshape)
        .by_hand("change the cluster file to match", |lab| {
            lab.fixture().config = r#"{"volume": "data", "brick": "/data/brick"}"#.into();
        })
        .follow();
    assert_applied(&["volume", "bricks"], "data is stopped", |world| {
        volume(world, |it| it.status = "Stopped".into());
    });
    let clear = |world: &mut World| volume(world, |it| it.options.clear());
    assert_applied(&["options", "reserve"], "", clear);
    converged()
        .advice("reserve", "lacks its reserve", clear)
        .follow();
    let gone = breaks(|world| {
        for node in ["storage01", "storage02", "storage03"] {
            world.machine(node).memory.remove("volume data");
        }
    });
    assert_eq!(gone, ["volume"]);
}

#[test]
fn healing_that_was_switched_off_fails_until_the_next_apply() {
    for value in ["off", "disable"] {
        let set = |world: &mut World| {
            volume(world, |it| {
                (it.options).push(("cluster.self-heal-daemon".into(), value.into()))
            });
        };
        let bad = Vec::from_iter(damaged(set).bad_checks().into_iter().map(|it| it.1.outcome));
        assert_eq!(bad, [Outcome::Failed]);
        converged()
            .advice("options", "healing is switched off", set)
            .follow();
    }
}

#[test]
fn the_quorum_of_earlier_releases_is_only_a_warning() {
    let set = |world: &mut World| {
        volume(world, |volume| {
            let mut options = volume.options.iter_mut();
            let quorum = options.find(|it| it.0 == "cluster.server-quorum-type");
            quorum.unwrap().1 = "server".into();
        });
    };
    let bad = Vec::from_iter(damaged(set).bad_checks().into_iter().map(|it| it.1.outcome));
    assert_eq!(bad, [Outcome::Warned]);
    converged()
        .advice("options", "can stop all bricks", set)
        .follow();
}

#[test]
fn offline_bricks_and_unhealed_files_fail() {
    assert_applied(
        &["bricks", "heal", "split-brain"],
        "not online: storage03",
        |world| {
            note(world, "storage03", "brick-dead", "");
        },
    );
    // Files that heal within the time limit pass; the others stay pending.
    assert!(breaks(|world| drop(world.memory.insert("heal".into(), "5".into()))).is_empty());
    // Another command that holds the pool's lock does not mean a broken brick.
    for (key, check, says, step) in [
        (
            "heal",
            "heal",
            "files",
            "`gluster volume heal data` on storage01",
        ),
        (
            "locked",
            "bricks",
            "Another transaction",
            "wait until the other command",
        ),
    ] {
        let damage = |world: &mut World| drop(world.memory.insert(key.into(), "100000".into()));
        let left = damaged(damage).bad_checks();
        assert!(
            matches!(left.as_slice(), [(name, Check { outcome: Outcome::Pending(_), .. })] if name == check),
            "{left:?}"
        );
        converged()
            .advice(check, says, damage)
            .by_hand(step, |lab| forget(lab, key))
            .follow();
    }
}

const MOUNTED: &str = "mounted@compute01";
const FSTAB: &str = "fstab@compute01";

fn at_grdata(change: fn(&mut Mounted)) -> impl Fn(&mut World) + Copy {
    move |world| {
        let mounts = world.machine("compute01").mounts.iter_mut();
        mounts.filter(|it| it.target == "/grdata").for_each(change);
    }
}

fn unmount(world: &mut World) {
    (world.machine("compute01").mounts).retain(|it| it.target != "/grdata");
}

#[test]
fn missing_or_changed_mounts_fail() {
    assert_applied(&[MOUNTED, FSTAB], "nothing is mounted", unmount);
    assert_applied(
        &[MOUNTED],
        "nothing is mounted",
        at_grdata(|it| it.live = false),
    );
    assert_applied(&[FSTAB], "no entry", at_grdata(|it| it.fstab = None));
    assert_applied(
        &[FSTAB],
        "options are",
        at_grdata(|it| it.fstab = Some(vec!["_netdev".into()])),
    );
    // A unit of the operator mounts the volume at boot; its options are the operator's.
    let with_unit = at_grdata(|mounted| {
        mounted.fstab = Some(vec!["_netdev".into()]);
        mounted.boot_file = Some("/etc/systemd/system/grdata.mount".into());
    });
    assert!(breaks(with_unit).is_empty());
}

#[test]
fn another_storage_at_the_mount_point_is_removed_by_hand() {
    for (names, damage) in [
        (&[MOUNTED][..], at_grdata(|it| it.fstype = "nfs4".into())),
        (
            &[MOUNTED, FSTAB],
            at_grdata(|it| it.source = "10.99.0.31:/other".into()),
        ),
    ] {
        assert_eq!(breaks(damage), names);
        converged()
            .advice(MOUNTED, "is mounted instead", damage)
            .by_hand("`umount /grdata` on compute01", |lab| {
                unmount(&mut lab.world())
            })
            .follow();
    }
    // An old line comes first, so the next boot mounts the old storage.
    let old_line = |world: &mut World| {
        at_grdata(|it| it.fstab = None)(world);
        world.machine("compute01").mounts.push(Mounted {
            source: "10.99.0.9:/old".into(),
            target: "/grdata".into(),
            fstype: "nfs".into(),
            fstab: Some(vec!["rw".into()]),
            ..Default::default()
        });
    };
    assert_eq!(breaks(old_line), [FSTAB]);
    converged()
        .advice(FSTAB, "source is 10.99.0.9:/old", old_line)
        .by_hand(
            "remove the entry for /grdata from /etc/fstab on compute01",
            |lab| {
                lab.world().machine("compute01").mounts.pop();
            },
        )
        .follow();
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
    let leave = |world: &mut World, free_gib: u64| {
        let disk = world.machine("storage02").mounts.last_mut().unwrap();
        disk.free_bytes = free_gib << 30;
    };
    let place = "/dev/vdb1 at /data on storage02";
    for (free_gib, outcome) in [
        (51, Outcome::Passed),
        (50, Outcome::Warned),
        (15, Outcome::Failed),
        (4, Outcome::Failed),
    ] {
        let fill = |world: &mut World| leave(world, free_gib);
        let mut checks = damaged(fill).checks().into_iter();
        let (_, check) = checks.find(|it| it.0 == "space@storage02").unwrap();
        assert_eq!(check.outcome, outcome);
        if outcome == Outcome::Passed {
            assert!(!check.detail.contains(place));
            continue;
        }
        converged()
            .advice("space@storage02", place, fill)
            .by_hand("first run `arcus repair`", |lab| {
                lab.repairing();
                lab.apply();
            })
            .by_hand("enlarge the disk", |lab| leave(&mut lab.world(), 200))
            .follow();
    }
}

#[test]
fn quick_checks_name_a_stopped_brick_a_lost_mount_and_healing() {
    let lab = damaged(|_| ());
    assert_eq!(unhealthy(&lab), [""; 0]);
    wait_for_healing(&mut lab.world(), &["a", "b"]);
    assert_eq!(unhealthy(&lab), ["heal warned: 2 files need healing"]);
    note(&mut lab.world(), "storage01", "brick-dead", "");
    unmount(&mut lab.world());
    assert_eq!(
        unhealthy(&lab),
        [
            "bricks failed: 2 of 3 bricks run: /data/brick on storage01 is stopped",
            "heal warned: 2 files need healing",
            "mounted failed: nothing is mounted at /grdata"
        ]
    );
}

/// Two bricks list these files for healing. The first entry of each list is GlusterFS's own.
fn wait_for_healing(world: &mut World, files: &[&str]) {
    for node in SERVERS {
        world.write(node, &format!("{INDEX}/xattrop-1"), "");
        for name in files.iter().filter(|_| node != "storage01") {
            world.write(node, &format!("{INDEX}/{name}"), "");
        }
    }
}

#[test]
fn a_file_in_split_brain_fails_the_quick_checks_and_is_named() {
    for (listed, named, argument) in [
        ("/db/rows\n", "/db/rows", "'/db/rows'"),
        ("/it's\n/other\n", "/it's and others", r"'/it'\''s'"),
        ("<gfid:0a-1b>\n", "<gfid:0a-1b>", "'gfid:0a-1b'"),
    ] {
        let damage = |world: &mut World| {
            wait_for_healing(world, &["a"]);
            let count = listed.lines().count().to_string();
            world.memory.insert("split-brain".into(), count);
            world
                .memory
                .insert("split-brain files".into(), listed.into());
        };
        let says =
            format!("{named} in the volume data cannot be read: the copies contradict each other");
        let failure = format!("split-brain failed: {says}");
        assert_eq!(
            unhealthy(&damaged(damage)),
            ["heal warned: 1 file needs healing", &failure]
        );
        assert_eq!(breaks(damage), ["split-brain"]);
        let command = format!(
            "`gluster volume heal data split-brain source-brick 10.99.0.31:/data/brick {argument}`"
        );
        converged()
            .advice("split-brain", &says, damage)
            .by_hand(&command, |lab| forget(lab, "split-brain"))
            .follow();
    }
}

#[test]
fn a_node_whose_bricks_are_hidden_is_named() {
    let quick = damaged(|_| ()).health().unwrap();
    assert!(
        quick
            .iter()
            .any(|it| it.id == "copies" && it.detail == "2 copies")
    );
    for (clients, says) in [
        (
            "manage01 compute01",
            "no other node reaches the bricks of storage02",
        ),
        (
            "compute01",
            "the bricks of storage02 are not reached from compute01",
        ),
    ] {
        let hide = |world: &mut World| note(world, "storage02", "hidden", clients);
        // The host reports a check as failed if it stays pending.
        let failure = format!("copies pending: new files lack a copy: {says}");
        assert_eq!(unhealthy(&damaged(hide)), [failure]);
        assert_eq!(breaks(hide), ["copies"]);
        converged()
            .advice("copies", says, hide)
            .by_hand("allow the TCP ports", |lab| forget(lab, "hidden"))
            .follow();
    }
}

#[test]
fn a_stopped_brick_is_no_hidden_one() {
    let lab = damaged(|world| note(world, "storage02", "brick-dead", ""));
    let stopped = "bricks failed: 2 of 3 bricks run: /data/brick on storage02 is stopped";
    assert_eq!(unhealthy(&lab), [stopped]);
    let all = [lab.health().unwrap(), lab.verify().unwrap().checks].concat();
    assert!(all.iter().all(|it| it.id != "copies"), "{all:#?}");
    // A second fault is still shown.
    note(
        &mut lab.world(),
        "storage03",
        "hidden",
        "manage01 compute01",
    );
    let hidden =
        "copies pending: new files lack a copy: no other node reaches the bricks of storage03";
    assert_eq!(unhealthy(&lab), [hidden, stopped]);
}

#[test]
fn a_brick_warns_with_few_free_inodes_and_fails_without() {
    for (counts, outcome, says) in [
        (
            "1000 0\n",
            Some("failed"),
            "no file can be created in /data/brick",
        ),
        ("1000 99\n", Some("warned"), "99 of 1000 inodes are free"),
        ("1000 100\n", Some("passed"), ""),
        ("0 0\n", None, ""),
    ] {
        let damage = |world: &mut World| note(world, "storage02", "inodes", counts);
        let lab = damaged(damage);
        for checks in [lab.health().unwrap(), lab.verify().unwrap().checks] {
            let mut own = checks
                .iter()
                .filter(|it| it.node.as_deref() == Some("storage02"));
            let found = own.find(|it| it.id == "inodes");
            assert_eq!(found.map(|it| it.outcome.word()), outcome, "{counts}");
        }
        if !says.is_empty() {
            converged()
                .advice("inodes@storage02", says, damage)
                .by_hand("delete files", |lab| forget(lab, "inodes"))
                .follow();
        }
    }
}

#[test]
fn bricks_and_mounts_are_protected_from_the_oom_killer_where_the_kernel_allows_it() {
    let prints = |node: &'static str, text: &'static str| {
        move |world: &mut World| drop(world.machine(node).memory.insert("oom".into(), text.into()))
    };
    assert_applied(
        &["oom@storage01"],
        "glusterfsd (7)",
        prints("storage01", "glusterfsd (7)\n"),
    );
    assert_applied(
        &["oom@compute01"],
        "glusterfs (7)",
        prints("compute01", "glusterfs (7)\n"),
    );
    let mut refusing = damaged(prints("storage01", "refused\n"));
    assert!(bad(&refusing).is_empty() && refusing.apply().performed().is_empty());
    let drop_in = refusing.world().text(
        "compute01",
        "/etc/systemd/system/grdata.mount.d/oom-arcus-no-restart.conf",
    );
    assert!(
        drop_in
            .unwrap()
            .ends_with("[Mount]\nOOMScoreAdjust=-1000\n")
    );
}
