//! Each check fails when the state that it covers is broken, and its advice works.

use crate::common::{converged, nas, nfs, served_by_a_node, shared};
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::Mounted;
use arcus_sdk::fake::{Fixture, World};

fn breaks(fixture: Fixture, change: impl FnOnce(&mut World)) -> Vec<String> {
    let lab = converged(fixture);
    assert!(
        lab.bad_checks()
            .iter()
            .all(|(_, check)| check.outcome == Outcome::Warned),
        "{:#?}",
        lab.bad_checks()
    );
    change(&mut lab.world());
    lab.bad_checks().into_iter().map(|(name, _)| name).collect()
}

const ALL: [&str; 3] = ["compute01", "manage01", "manage02"];

fn on_all(check: &str) -> Vec<String> {
    ALL.map(|node| format!("{check}@{node}")).to_vec()
}

#[test]
fn healthy_cluster_passes_and_every_node_writes() {
    for fixture in [nfs(), nas()] {
        let lab = converged(fixture);
        assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
        let witnesses = lab.verify().unwrap().witnesses;
        let mut writers: Vec<&str> = witnesses
            .iter()
            .map(|witness| witness.writer.as_str())
            .collect();
        writers.sort_unstable();
        assert_eq!(writers, ALL);
        assert!(
            witnesses
                .iter()
                .all(|witness| witness.directory == "/grdata")
        );
        assert_eq!(
            witnesses
                .iter()
                .find(|witness| witness.id == "shared")
                .unwrap()
                .readers
                .len(),
            2
        );
    }
}

#[test]
fn unreachable_server_fails() {
    // The mounted directory is not read, because that would hang.
    let both = |checks: Vec<String>| {
        ALL.iter()
            .flat_map(|node| [format!("server@{node}"), format!("mounted@{node}")])
            .eq(checks)
    };
    let switch_off = |world: &mut World| world.machine("nas").reachable = false;
    assert!(both(breaks(nfs(), switch_off)));
    assert!(both(breaks(nas(), |world| world
        .machine("nas")
        .sockets
        .clear())));
    for (name, says) in [
        ("server@compute01", "no answer"),
        (MOUNTED, "every access waits"),
    ] {
        converged(nfs())
            .advice(name, says, switch_off)
            .by_hand("start the NFS server", |lab| {
                lab.world().machine("nas").reachable = true
            })
            .follow();
    }
    let close = |world: &mut World| world.machine("nas").sockets.retain(|it| it.port != 111);
    assert_eq!(breaks(nas(), close), on_all("server"));
    converged(nas())
        .advice("server@compute01", "port 111", close)
        .by_hand("open its ports", |lab| {
            lab.world().machine("nas").listen(111, "rpcbind")
        })
        .follow();
}

const MOUNTED: &str = "mounted@compute01";
const FSTAB: &str = "fstab@compute01";

fn unmount(world: &mut World) {
    (world.machine("compute01").mounts).retain(|it| it.target != "/grdata");
}

#[test]
fn missing_or_changed_mount_fails() {
    // The checks that fail, what the first one says, whether the operator must unmount, and the damage.
    type Case = (
        &'static [&'static str],
        &'static str,
        bool,
        fn(&mut Mounted),
    );
    let cases: [Case; 7] = [
        (&[MOUNTED, FSTAB], "nothing is mounted", false, |it| {
            it.target = "/elsewhere".into()
        }),
        (&[MOUNTED], "nothing is mounted", false, |it| {
            it.live = false
        }),
        (&[FSTAB], "no entry", false, |it| it.fstab = None),
        (&[FSTAB], "options are", false, |it| {
            it.fstab = Some(vec!["defaults".into()])
        }),
        (&[MOUNTED], "instead", true, |it| {
            it.fstype = "fuse.glusterfs".into()
        }),
        (&[MOUNTED, FSTAB], "instead", true, |it| {
            it.source = "10.99.0.9:/other".into()
        }),
        (&[MOUNTED], "wrong options", true, |it| {
            it.options = ["rw", "vers=3", "nolock"].map(str::to_owned).to_vec()
        }),
    ];
    for (names, says, must_unmount, change) in cases {
        let damage = |world: &mut World| change(shared(world, "compute01"));
        assert_eq!(breaks(nfs(), damage), names);
        let mut lab = converged(nfs());
        let mut advice = lab.advice(names[0], says, damage);
        if must_unmount {
            advice = advice.by_hand("`umount /grdata`", |lab| unmount(&mut lab.world()));
        }
        advice.follow();
    }
}

#[test]
fn the_entry_of_another_storage_is_removed_by_hand() {
    let old_line = |world: &mut World| {
        shared(world, "compute01").fstab = None;
        world.machine("compute01").mounts.push(Mounted {
            source: "10.99.0.8:/old".into(),
            target: "/grdata".into(),
            fstype: "nfs".into(),
            fstab: Some(vec!["rw".into()]),
            ..Default::default()
        });
    };
    converged(nfs())
        .advice(FSTAB, "source is 10.99.0.8:/old", old_line)
        .by_hand(
            "remove the entry for /grdata from /etc/fstab on compute01",
            |lab| {
                lab.world().machine("compute01").mounts.pop();
            },
        )
        .follow();
}

#[test]
fn missing_root_access_and_locks_fail() {
    let squash = |world: &mut World| {
        world.memory.insert("squashes".into(), String::new());
        world.memory.insert("made by".into(), "nobody".into());
    };
    assert_eq!(breaks(nfs(), squash), on_all("root"));
    converged(nfs())
        .advice("root@compute01", "maps root to another user", squash)
        .by_hand("`no_root_squash`", |lab| {
            drop(lab.world().memory.remove("squashes"))
        })
        .by_hand("remove the directory .arcus", |lab| {
            lab.world()
                .memory
                .retain(|key, _| key != "made by" && key != "lock");
        })
        .follow();

    let remove = |world: &mut World| drop(world.memory.remove("made by"));
    assert_eq!(breaks(nas(), remove), on_all("root"));
    converged(nas())
        .advice("root@compute01", "does not exist", remove)
        .follow();

    let stop = |world: &mut World| drop(world.memory.insert("no locks".into(), String::new()));
    assert_eq!(breaks(nfs(), stop), on_all("locks"));
    converged(nfs())
        .advice("locks@compute01", "No locks available", stop)
        .by_hand("start the lock service", |lab| {
            drop(lab.world().memory.remove("no locks"))
        })
        .follow();
}

#[test]
fn few_request_slots_only_warn() {
    let set = |world: &mut World, slots: &str| {
        (world.machine("compute01").memory).insert("slots".into(), slots.into());
    };
    converged(nas())
        .advice("slots@compute01", "2, should be 128", |world| {
            set(world, "2")
        })
        .by_hand("run `arcus apply`, then reboot the node", |lab| {
            let found = lab.bad_checks();
            assert!(
                matches!(
                    found.as_slice(),
                    [(
                        _,
                        Check {
                            outcome: Outcome::Warned,
                            ..
                        }
                    )]
                ),
                "{found:?}"
            );
            set(&mut lab.world(), "128");
        })
        .follow();
}

#[test]
fn node_that_is_the_server_is_checked() {
    let stopped = breaks(served_by_a_node(), |world| {
        world.machine("manage01").sockets.clear()
    });
    assert_eq!(
        stopped,
        [
            "server@compute01",
            "mounted@compute01",
            "server@manage02",
            "mounted@manage02",
            "serves@manage01"
        ]
    );
    converged(served_by_a_node())
        .advice("serves@manage01", "no NFS server", |world| {
            world.machine("manage01").sockets.clear()
        })
        .by_hand("`systemctl enable --now nfs-server`", |lab| {
            assert_eq!(lab.bad_checks().pop().unwrap().1.outcome, Outcome::Failed);
            let witnesses = lab.verify().unwrap().witnesses;
            assert!(witnesses.iter().any(|it| it.writer == "manage01"));
            lab.world().machine("manage01").listen(2049, "nfsd");
        })
        .follow();
}

#[test]
fn unreachable_nodes_are_unknown() {
    let lab = converged(nfs());
    for node in ALL {
        lab.world().machine(node).reachable = false;
    }
    let found = lab.bad_checks();
    assert!(!found.is_empty());
    for (name, check) in found {
        assert!(
            matches!(check.outcome, Outcome::Unknown),
            "{name}: {check:?}"
        );
    }
}

#[test]
fn the_health_fails_only_for_a_client_without_an_answer() {
    for fixture in [nfs(), nas(), served_by_a_node()] {
        let lab = converged(fixture);
        shared(&mut lab.world(), "compute01").size_bytes = 0;
        let mut checks = lab.health().unwrap();
        checks.retain(|it| it.outcome != Outcome::Passed);
        let nodes = Vec::from_iter(checks.iter().map(|it| it.node.as_deref()));
        assert_eq!(nodes, [Some("compute01")]);
    }
}

#[test]
fn few_free_inodes_warn_and_none_fail() {
    for (counts, outcome, says) in [
        (
            "1000 0\n",
            Some("failed"),
            "no file can be created in /grdata",
        ),
        ("1000 99\n", Some("warned"), "99 of 1000 inodes are free"),
        ("1000 100\n", Some("passed"), ""),
        ("0 0\n", None, ""),
    ] {
        let damage = |world: &mut World| drop(world.memory.insert("inodes".into(), counts.into()));
        let lab = converged(nfs());
        damage(&mut lab.world());
        for checks in [lab.health().unwrap(), lab.verify().unwrap().checks] {
            let found = checks.iter().find(|it| it.id == "inodes");
            assert_eq!(found.map(|it| it.outcome.word()), outcome, "{counts}");
        }
        if !says.is_empty() {
            converged(nfs())
                .advice("inodes", says, damage)
                .by_hand("delete files", |lab| {
                    drop(lab.world().memory.remove("inodes"))
                })
                .follow();
        }
    }
}
