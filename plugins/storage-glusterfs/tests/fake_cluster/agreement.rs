//! Rejected peers, and pools with two versions of GlusterFS.

use crate::common::{converged, ha, install, note};
use crate::repair::reinstall;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Lab, World};
use arcus_storage_glusterfs::Gluster;

fn set_version(world: &mut World, node: &str, version: &str) {
    let packages = &mut world.machine(node).packages;
    packages.insert("glusterfs-server".into(), version.into());
}

fn assert_only_warns_of_versions(lab: &mut Lab<Gluster>) {
    lab.planning();
    assert_eq!(lab.apply().performed(), [""; 0]);
    let bad = Vec::from_iter(lab.bad_checks().into_iter().map(|it| (it.0, it.1.outcome)));
    assert_eq!(bad, [("versions".into(), Outcome::Warned)]);
}

#[test]
fn a_rejected_peer_is_named_and_repaired_also_after_an_interruption() {
    for (node, steps) in [("storage01", 1), ("storage02", 2), ("storage03", 5)] {
        let mut lab = converged();
        let reject = |world: &mut World| note(world, node, "rejected", "");
        converged()
            .advice(&format!("rejected@{node}"), "the pool rejects it", reject)
            .follow();
        reject(&mut lab.world());
        let bad = Vec::from_iter(lab.bad_checks().into_iter().map(|it| it.0));
        assert_eq!(bad, [format!("rejected@{node}")]);
        assert_eq!(lab.refusal()[0].code, "gluster.rejected");
        lab.repairing();
        lab.crash_after(Some(steps));
        drop(lab.converge());
        lab.crash_after(None);
        lab.apply();
        assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    }
}

#[test]
fn a_rejected_peer_with_other_bricks_is_left_alone() {
    let mut lab = converged();
    let mut world = lab.world();
    let memory = &mut world.machine("storage02").memory;
    memory.insert("rejected".into(), String::new());
    memory.insert(
        "volume data".into(),
        memory["volume data"].replacen("/data/brick", "/data/new", 1),
    );
    drop(world);
    lab.repairing();
    assert!(lab.refusal()[0].message.contains("different bricks"));
}

#[test]
fn a_node_that_was_upgraded_in_place_is_accepted_after_a_repair() {
    let mut lab = converged();
    set_version(&mut lab.world(), "storage02", "11.1-6");
    lab.world()
        .machine("storage02")
        .memory
        .insert("upgraded".into(), String::new());
    assert_eq!(lab.refusal()[0].code, "gluster.rejected");
    lab.repairing();
    lab.apply();
    assert_only_warns_of_versions(&mut lab);
}

#[test]
fn the_warning_of_versions_ends_with_the_last_upgrade() {
    converged()
        .advice("versions", "11 on storage02", |world| {
            set_version(world, "storage02", "11.1-6")
        })
        .by_hand("move the other storage nodes", |lab| {
            for node in ["storage01", "storage03"] {
                set_version(&mut lab.world(), node, "11.1-6");
            }
        })
        .follow();
}

#[test]
fn a_new_pool_can_have_both_versions() {
    let mut fixture = ha();
    install(&mut fixture.world, &["storage02"]);
    set_version(&mut fixture.world, "storage02", "11.1-6");
    fixture.world.machine("storage02").os.version = "13".into();
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    assert_only_warns_of_versions(&mut lab);
}

/// storage02 is reinstalled with another system, whose GlusterFS has this version.
fn reinstalled(version: &str) -> Lab<Gluster> {
    let mut lab = converged();
    reinstall(&mut lab, "storage02");
    let mut world = lab.world();
    world.machine("storage02").os.version = "13".into();
    // It cannot receive the description by itself.
    note(&mut world, "storage02", "outdated", "");
    world.offers(
        arcus_sdk::fake::Package::new("glusterfs-server", version).unit("glusterd.service"),
    );
    drop(world);
    lab
}

#[test]
fn the_pool_changes_before_a_reinstalled_node_joins() {
    let mut lab = reinstalled("11.1-6");
    let done = lab.apply();
    let place = |id: &str| done.performed().iter().position(|it| *it == id).unwrap();
    assert!(place("pack:storage01") < place("drop-nfs:storage03"));
    assert!(place("drop-nfs:storage03") < place("glusterd:storage02"));
    assert!(place("take:storage02") < place("refill:storage02"));
    assert!(!done.performed().contains(&"take:storage03"));
    assert_only_warns_of_versions(&mut lab);

    lab.advice("outdated@storage02", "has missed a change", |world| {
        note(world, "storage02", "outdated", "")
    })
    .follow();
    assert_only_warns_of_versions(&mut lab);
}

#[test]
fn a_repair_continues_while_only_one_member_has_changed() {
    let mut lab = reinstalled("11.1-6");
    note(&mut lab.world(), "storage01", "no-nfs", "");
    lab.apply();
    assert_only_warns_of_versions(&mut lab);
}

#[test]
fn a_pool_in_which_only_one_member_has_changed_is_repaired() {
    let mut lab = converged();
    set_version(&mut lab.world(), "storage02", "11.1-6");
    note(&mut lab.world(), "storage01", "no-nfs", "");
    assert_eq!(lab.refusal()[0].code, "gluster.rejected");
    lab.repairing();
    lab.apply();
    assert_only_warns_of_versions(&mut lab);
}

#[test]
fn only_a_join_that_would_be_rejected_is_refused() {
    let mut lab = reinstalled("9.2-1");
    assert!(format!("{:?}", lab.converge()).contains("which has GlusterFS 9: it needs 10"));

    let mut lab = reinstalled("11.1-6");
    lab.world().memory.insert("used-nfs".into(), String::new());
    assert!(format!("{:?}", lab.converge()).contains("uses the NFS server"));
    assert!(crate::common::peers_of(&lab.world(), "storage02").is_empty());
}
