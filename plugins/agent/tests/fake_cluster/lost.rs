//! Lost nodes: what the operator sees and decides, and the drills.

use crate::common::{ALL, DRILL, VOLUMES, class, installed, only, volume, with, world};
use arcus_agent_plugin::Agent;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::Lab;
use serde_json::json;

/// The node answers and reaches the storage, so the controller takes it back.
fn rejoin_w1(lab: &mut Lab<Agent>) {
    let mut world = lab.world();
    world.machine("w1").reachable = true;
    world.machine("w1").memory.remove("no-storage");
    world.memory.remove("lost");
}

#[test]
fn status_and_verify_say_why_pods_wait() {
    let mut lab = installed(4);
    let whole = lab.world().clone();
    let lost = json!({ "w1": { "since": "10:00", "phase": "lost", "reason": "silent", "waits": "no fence" } });
    lab.world().memory.insert("lost".into(), lost.to_string());
    let says = "w1 is lost: no fence (since 10:00: silent)";
    assert_eq!(lab.pending().unwrap()[0].message, says);
    let check = || {
        lab.checks()
            .into_iter()
            .find(|it| it.0 == "lost")
            .unwrap()
            .1
    };
    assert!(matches!(check().outcome, Outcome::Pending(_)));
    lab.world().machine("w1").reachable = false;
    assert_eq!((check().outcome, &*check().detail), (Outcome::Failed, says));
    let off = std::mem::replace(&mut *lab.world(), whole);
    lab.advice("lost", says, |world| *world = off)
        .by_hand("start the node", rejoin_w1)
        .follow();
}

#[test]
fn a_node_without_the_storage_fails_verify_and_is_not_off() {
    let mut lab = installed(4);
    let lost = json!({ "w1": { "phase": "rejoining", "without-storage": true } });
    lab.advice("lost", "w1", |world| {
        world.memory.insert("lost".into(), lost.to_string());
        (world.machine("w1").memory).insert("no-storage".into(), String::new());
    })
    .by_hand("restore the connection from w1", |lab| {
        let (_, check) = lab.checks().into_iter().find(|it| it.0 == "lost").unwrap();
        assert_eq!(check.outcome, Outcome::Failed);
        lab.fencing("w1");
        assert_eq!(lab.refusal()[0].code, "agent.still-runs");
        rejoin_w1(lab);
    })
    .follow();
}

#[test]
fn the_operator_can_declare_only_a_silent_node_off() {
    let mut lab = installed(4);
    lab.fencing("k1");
    assert_eq!(lab.refusal()[0].code, "agent.still-runs");
    lab.world().machine("k1").reachable = false;
    assert_eq!(lab.apply().performed().len(), 1);
    assert_eq!(lab.world().memory["off"], "k1");
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn a_drill_needs_pods_on_the_node_that_fails_and_passes_when_they_have_moved() {
    let lab = installed(3);
    let place = |node: &str| {
        let many = ["k1", "k2", "k3"].map(|it| (it, "many", it));
        let others = ["single", "stateful"].map(|it| (it, it, node));
        for (name, application, node) in many.into_iter().chain(others) {
            let mut pod = arcus_kubernetes::fake::pod("arcus-drill", name, node);
            pod["metadata"]["labels"] = json!({ "app": application, "fails": "k1" });
            lab.world().put_object("v1/pods", pod);
        }
    };
    let ingress = class("ingressclass", "traefik", true);
    (lab.world()).put_object("networking.k8s.io/v1/ingressclasses", ingress);
    let ports = json!([{ "nodePort": 30900 }, { "port": 80 }, { "nodePort": 30902 }]);
    let service = json!({ "metadata": { "name": "web" }, "spec": { "ports": ports } });
    lab.world().put_object("v1/services", service);
    let drill = lab.drills().unwrap().remove(1);
    let monitors = Vec::from_iter(drill.monitors.iter().map(|it| it.id.as_str()));
    assert_eq!(
        monitors,
        [
            "ingress",
            "service",
            "one-replica",
            "stateful-set",
            "writes"
        ]
    );

    place("k2");
    let error = lab.begin_drill(&drill).unwrap_err().to_string();
    assert!(
        error.contains("`single` has no pod on that node"),
        "{error}"
    );
    place("k1");
    lab.begin_drill(&drill).unwrap();
    let objects = lab.world().memory[DRILL].clone();
    assert!(
        objects.contains("30901") && !objects.contains("30902"),
        "{objects}"
    );
    assert_eq!(
        lab.missing(&drill.during_fault),
        ["`single` is not ready on another node"]
    );
    place("k3");
    assert!(lab.missing(&drill.during_fault).is_empty());
    lab.end_drill(&drill).unwrap();
    assert!(!lab.world().memory.contains_key(DRILL));
}

#[test]
fn only_the_first_start_of_the_agent_waits_for_the_mount() {
    let new = Lab::<Agent>::new(with(ALL, world(3)));
    assert_eq!(new.step("run-agent:k1").needs.len(), 1);
    assert!(installed(3).step("run-agent:k1").needs.is_empty());
}

#[test]
fn a_node_whose_pods_wait_for_a_fence_is_not_removed() {
    let mut lab = installed(4);
    let lost = json!({ "w1": { "phase": "fencing", "blocks-pods": true } });
    lab.world().memory.insert("lost".into(), lost.to_string());
    lab.removing("w1");
    assert_eq!(lab.refusal()[0].code, "agent.not-fenced");
}

#[test]
fn the_fence_of_a_removed_node_is_no_problem() {
    let lab = installed(3);
    let lost = json!({ "w1": { "phase": "fenced", "removed": true } });
    lab.world().memory.insert("lost".into(), lost.to_string());
    assert!(lab.pending().unwrap().is_empty() && lab.bad_checks().is_empty());
}

#[test]
fn verify_names_a_claim_whose_folder_is_missing() {
    let mut lab = installed(3);
    let mut all = ["new", "old", "db", "web"].map(|it| volume(it, "ReadWriteMany", None));
    all[0]["metadata"]["annotations"] = json!({});
    all[1]["status"]["phase"] = json!("Released");
    lab.world().serve(VOLUMES, move |_| all.to_vec());
    lab.world()
        .memory
        .insert("folders".into(), "db\nweb\n".into());
    only(&mut lab, "folders", "missing: claims/db of a/db", |world| {
        let copy = "d 2026-12-21 10:00 /srv/shared/deleted-claims/21/db\n";
        world.memory.insert("deleted".into(), copy.into());
        world.memory.insert("folders".into(), "web\n".into());
    })
    .follow();
}
