//! Tests that Rainbond's pods are placed so that it survives the loss of a node.

use crate::api::{PODS, with_field, workload};
use crate::closed::{check, of_release_3, warns};
use crate::common::{installed, why_not_ready, with, world};
use crate::plans::step;
use arcus_kubernetes::fake::{pod, waiting};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::Lab;
use serde_json::json;

const PLACEMENT: &str = "/var/lib/arcus-rainbond/placement.yaml";

fn set(lab: &Lab<Rainbond>, key: &str, value: &str) {
    lab.world().memory.insert(key.into(), value.into());
}

#[test]
fn the_second_console_returns_after_each_run_of_helm() {
    let mut lab = installed("{}");
    lab.fixture().config = r#"{"vendor-reports": true}"#.into();
    let report = lab.apply();
    assert!(
        report.performed().ends_with(&["place:k1"]),
        "{:?}",
        report.performed()
    );
    assert_eq!(lab.world().memory["consoles"], "2");
    assert_eq!(lab.world().memory["priority"], "arcus-platform");
}

#[test]
fn workers_get_the_image_of_a_database_that_can_move() {
    assert!(!installed("{}").world().memory.contains_key("standby"));
    let mut lab = Lab::<Rainbond>::new(crate::storage::with_agent(with("{}", world())));
    assert!(lab.apply().performed().contains(&"standby:k1"));
}

#[test]
fn copies_must_be_apart_only_if_an_update_has_a_further_node() {
    let rules = |lab: &Lab<Rainbond>, kind| {
        lab.world()
            .text("k1", PLACEMENT)
            .unwrap()
            .matches(kind)
            .count()
    };
    assert_eq!(rules(&installed("{}"), "requiredDuring"), 4);
    let mut two = world();
    two.nodes.pop();
    let mut lab = Lab::<Rainbond>::new(with("{}", two));
    lab.apply();
    assert_eq!(
        (
            rules(&lab, "requiredDuring"),
            rules(&lab, "preferredDuring")
        ),
        (0, 4)
    );
}

#[test]
fn gateways_with_users_restart_only_with_consent() {
    let mut lab = of_release_3();
    lab.apply();
    assert!(!lab.world().memory.contains_key("gateway rule"));
    set(&lab, "gateway rule", "wanted");
    let steps = lab.plan().unwrap().steps;
    assert_eq!(step(&steps, "spread:k1").disrupts, [Disruption::Outage]);
    lab.apply();
    assert_ne!(lab.world().memory["gateway rule"], "wanted");
}

#[test]
fn apply_moves_the_second_gateway_of_a_node() {
    let mut lab = installed("{}");
    let whole = lab.world().clone();
    set(&lab, "old gateways", "k1");
    let second = waiting(pod("rbd-system", "rbd-gateway-b", "k1"), "CrashLoopBackOff");
    lab.world().put_object(PODS, second);
    lab.world()
        .machine("k2")
        .memory
        .insert("broken gateway".into(), String::new());
    let doubled = lab.world().clone();
    assert!(lab.apply().performed().contains(&"move-gateway:k1"));
    *lab.world() = whole;
    let says = "it has none, and k1 has two; run `arcus apply`";
    lab.advice("gateway@k2", says, |world| *world = doubled)
        .follow();
}

#[test]
fn apply_waits_until_the_console_has_the_new_settings() {
    let old = json!([{ "name": "REGION_TCP_DOMAIN", "value": "10.99.0.9" }]);
    let twice = json!([{ "name": "ENTERPRISE_ID" }, { "name": "ENTERPRISE_ID" }]);
    for (count, env) in [(2, old), (2, twice), (1, json!([]))] {
        let lab = installed("{}");
        let console = workload("rbd-app-ui", count, json!({ "image": "ui", "env": env }));
        set(&lab, "old console", &console.to_string());
        let why = why_not_ready(&lab);
        assert!(why.contains("operator has not updated rbd-app-ui"), "{why}");
    }
}

#[test]
fn verify_warns_of_copies_on_one_node() {
    let says = "all copies of rbd-api run on k1";
    installed("{}")
        .advice("copies", says, |world| {
            world.put_object(PODS, pod("rbd-system", "rbd-api-y", "k1"))
        })
        .by_hand("`kubectl -n rbd-system delete pod rbd-api-", |lab| {
            warns(lab, "copies", says);
            lab.world()
                .put_object(PODS, pod("rbd-system", "rbd-api-y", "k2"));
        })
        .follow();
}

#[test]
fn verify_warns_if_the_other_workers_are_too_full() {
    let lab = installed("{}");
    let run = |node, owner, key: &str, amounts: &[&str]| {
        let container = |it| json!({ "resources": { "requests": { key: it } } });
        let containers = Vec::from_iter(amounts.iter().map(container));
        let mut pod = with_field(pod("team", node, node), "spec.containers", containers);
        pod["metadata"]["ownerReferences"] = json!([{ "kind": owner }]);
        lab.world().put_object(PODS, pod);
    };
    run("k1", "ReplicaSet", "cpu", &["2", "500m"]);
    run("k2", "ReplicaSet", "cpu", &["2500m"]);
    run("w1", "ReplicaSet", "cpu", &["2"]);
    assert_eq!(check(&lab, "capacity").0, Outcome::Passed);
    run("w1", "DaemonSet", "cpu", &["3"]);
    warns(
        &lab,
        "capacity",
        "the pods of k1 request 2.5 processors, and the other workers have 2.0 free",
    );
    for (node, owner) in [("k1", "StatefulSet"), ("k2", "Node"), ("w1", "Node")] {
        run(node, owner, "memory", &["7Gi"]);
    }
    warns(&lab, "capacity", "7.0 GiB of memory");
    let full = lab.world().clone();
    installed("{}")
        .advice("capacity", "7.0 GiB", |world| *world = full)
        .by_hand("lower the requests", |lab| {
            lab.world().put_object(PODS, pod("team", "k1", "k1"))
        })
        .follow();
}
