//! Bricks that have gone back in time. The crate of the guard tests how they are noticed.

use crate::common::{self, bad, note, sharded, with_agent};
use arcus_sdk::fake::{Lab, World};
use arcus_storage_glusterfs::Gluster;

/// `newer`: for each node. storage03 is the arbiter.
fn reverted(newer: [&str; 3]) -> Lab<Gluster> {
    let mut lab = Lab::<Gluster>::new(sharded());
    lab.apply();
    for (number, newer) in (1..).zip(newer) {
        note(
            &mut lab.world(),
            &format!("storage0{number}"),
            "newer",
            newer,
        );
    }
    lab.repairing();
    lab
}

#[test]
fn the_newest_brick_with_data_stays() {
    for (newer, moved) in [
        (["", "13", ""], &["storage02"][..]),
        (["", "", "12"], &["storage03"]),
        (["23", "", "2"], &["storage01", "storage03"]),
        (["23", "3", ""], &["storage01", "storage03"]),
        (["3", "13", ""], &["storage02", "storage03"]),
    ] {
        let lab = reverted(newer);
        assert_eq!(bad(&lab), ["reverted"], "{newer:?}");
        let steps = lab.steps();
        assert!(steps.iter().all(|it| !it.disrupts.is_empty()));
        let verbs = |node| {
            [
                format!("disks-move-aside:{node}"),
                format!("move-aside:{node}"),
            ]
        };
        let ids = Vec::from_iter(steps.into_iter().map(|it| it.id));
        assert_eq!(
            ids,
            Vec::from_iter(moved.iter().flat_map(verbs)),
            "{newer:?}"
        );
    }
}

#[test]
fn an_old_brick_is_deleted_only_beside_two_current_ones() {
    let fill = |lab: &Lab<Gluster>| {
        for mounted in &mut lab.world().machine("storage01").mounts {
            mounted.free_bytes = mounted.size_bytes / 3;
        }
    };
    let one = reverted(["23", "", ""]);
    fill(&one);
    assert!(one.step("discard:storage01").title.starts_with("delete"));
    note(&mut one.world(), "storage03", "no counter", "");
    assert_eq!(one.refusal()[0].code, "gluster.no-room");
    let two = reverted(["23", "", "2"]);
    fill(&two);
    assert_eq!(two.refusal()[0].code, "gluster.no-room");
    two.world().machine("storage02").reachable = false;
    assert_eq!(two.refusal()[0].code, "gluster.no-copy");
}

#[test]
fn an_old_brick_does_not_replace_one_whose_disk_is_not_mounted() {
    let lab = reverted(["3", "", ""]);
    note(&mut lab.world(), "storage02", "no counter", "");
    let warnings = lab.plan().unwrap().warnings;
    assert!(warnings.iter().any(|it| it.code == "gluster.data-loss"));
    for mounted in &mut lab.world().machine("storage02").mounts {
        mounted.live &= mounted.target != "/data";
    }
    let refusal = lab.refusal().remove(0);
    assert!(refusal.help.unwrap().contains("`mount /data` on storage02"));
}

#[test]
fn verify_names_a_guard_that_does_not_run() {
    let options = r#", "options": {"cluster.post-op-delay-secs": 0}}"#;
    let mut lab = Lab::<Gluster>::new(with_agent(common::fixture(
        3,
        &common::HA.replace('}', options),
    )));
    lab.apply();
    let stop = |world: &mut World| {
        world
            .machine("storage02")
            .unit("arcus-brick-guard.service")
            .active = false
    };
    lab.advice("guard@storage02", "does not run", stop).follow();
}
