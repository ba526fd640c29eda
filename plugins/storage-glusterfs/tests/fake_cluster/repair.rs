//! `arcus repair` gives a reinstalled storage node its place back.

use crate::common::{converged, ha, sharded};
use arcus_sdk::contract::actions::{Action, Disruption};
use arcus_sdk::fake::{Lab, World};
use arcus_storage_glusterfs::Gluster;

fn wipe(world: &mut World, node: &str) {
    for file in [".glusterfs/health_check", "notes"] {
        world.remove(node, &format!("/data/brick/{file}"));
        world.remove(node, &format!("/data/brick-shards/{file}"));
    }
    *world.machine(node) = ha().world.machines[node].clone();
}

pub fn reinstall(lab: &mut Lab<Gluster>, node: &str) {
    wipe(&mut lab.world(), node);
    lab.repairing();
}

fn assert_healthy(lab: &mut Lab<Gluster>) {
    assert!(lab.steps().is_empty());
    lab.planning();
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

fn codes(lab: &Lab<Gluster>) -> Vec<String> {
    lab.refusal()
        .into_iter()
        .map(|problem| problem.code)
        .collect()
}

#[test]
fn nothing_is_repaired_during_an_installation_or_while_a_node_is_down() {
    for steps in 1..25 {
        let mut lab = Lab::<Gluster>::new(ha());
        lab.crash_after(Some(steps));
        drop(lab.converge());
        lab.repairing();
        assert!(lab.steps().is_empty());
    }
    let mut lab = converged();
    lab.repairing();
    lab.world().machine("storage02").reachable = false;
    assert!(lab.steps().is_empty());
}

#[test]
fn each_reinstalled_node_is_restored_with_consent() {
    for node in ["storage01", "storage02", "storage03"] {
        let mut lab = converged();
        reinstall(&mut lab, node);
        assert!(lab.steps().iter().all(|step| step.node == node));
        assert_eq!(
            lab.step(&format!("refill:{node}")).disrupts,
            [Disruption::Data]
        );
        lab.apply();
        assert_healthy(&mut lab);
    }
}

#[test]
fn the_checks_of_a_reinstalled_node_lead_to_the_repair() {
    for name in ["glusterd@storage02", "peers@storage01", "bricks"] {
        converged()
            .advice(name, "", |world| wipe(world, "storage02"))
            .by_hand("a reinstalled node", |_| ())
            .follow();
    }
}

#[test]
fn interrupted_repair_continues() {
    for steps in 1..14 {
        let mut lab = converged();
        reinstall(&mut lab, "storage01");
        lab.crash_after(Some(steps));
        drop(lab.converge());
        lab.crash_after(None);
        lab.apply();
        assert_healthy(&mut lab);
    }
}

#[test]
fn brick_that_survived_is_not_reset() {
    let mut lab = converged();
    reinstall(&mut lab, "storage02");
    lab.world()
        .write("storage02", "/data/brick/.glusterfs/health_check", "");
    assert!(matches!(lab.step("restore:storage02").action, Action::Wait));
    lab.apply();
    assert_healthy(&mut lab);
}

#[test]
fn storage_node_that_is_a_client_gets_its_mount() {
    let mut fixture = ha();
    fixture
        .given
        .requirements
        .shared
        .as_mut()
        .unwrap()
        .nodes
        .push("storage02".into());
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    reinstall(&mut lab, "storage02");
    assert!(lab.apply().performed().contains(&"mount:storage02"));
    assert_healthy(&mut lab);
}

#[test]
fn missing_disk_foreign_files_and_loss_of_all_copies_are_refused() {
    let mut lab = converged();
    reinstall(&mut lab, "storage02");
    lab.world()
        .machine("storage02")
        .mounts
        .retain(|mounted| mounted.target != "/data");
    assert_eq!(codes(&lab), ["gluster.brick-on-root"]);

    reinstall(&mut lab, "storage02");
    lab.world().write("storage02", "/data/brick/notes", "");
    assert_eq!(codes(&lab), ["gluster.brick-not-empty"]);

    reinstall(&mut lab, "storage02");
    reinstall(&mut lab, "storage01");
    assert_eq!(codes(&lab), ["gluster.no-copy"; 2]);
}

#[test]
fn both_volumes_return_also_after_an_interruption() {
    let mut fixture = sharded().given(|given| {
        given.fast_failover = false;
        given
            .requirements
            .shared
            .as_mut()
            .unwrap()
            .nodes
            .push("storage01".into());
    });
    let mut built = Lab::<Gluster>::new(fixture.clone());
    built.apply();
    fixture.world = built.world().clone();
    for steps in 0..20 {
        let mut lab = Lab::<Gluster>::new(fixture.clone());
        reinstall(&mut lab, "storage01");
        assert_eq!(
            lab.step("disks-refill:storage01").disrupts,
            [Disruption::Data]
        );
        lab.crash_after(Some(steps));
        drop(lab.converge());
        lab.crash_after(None);
        lab.apply();
        assert!(lab.steps().is_empty());
        lab.planning();
        let rest = lab.apply();
        let is_for_agent = |it: &&str| {
            ["fence", "watchdog", "clone", "ctime"]
                .iter()
                .any(|start| it.starts_with(start))
        };
        assert!(rest.performed().iter().all(is_for_agent));
        lab.repairing();
        assert_healthy(&mut lab);
    }
}

#[test]
fn the_query_for_the_bricks_asks_again_if_a_peer_has_just_gone() {
    for (answers, printed) in [
        ("Locking failed on k2\nonline", "online\n"),
        ("stopped\nonline", "stopped\n"),
    ] {
        let query = include_str!("../../src/facts/bricks.sh");
        let script =
            format!("gluster() {{ read -r line; echo $line; }}; echo \"$0\" | (\n{query})");
        let output = std::process::Command::new("sh")
            .args(["-c", &script, answers])
            .output();
        assert_eq!(output.unwrap().stdout, printed.as_bytes());
    }
}
