//! Installation, refusals and verification.

use crate::common::{ALL, APPLIED, CLASSES, class, installed, only, with, world};
use arcus_agent_plugin::Agent;
use arcus_sdk::contract::inputs::Offers;
use arcus_sdk::fake::{Fixture, Lab, Trouble};
use serde_json::{Value, json};

/// With one gateway there are no drills. Their goals are only met after a fault.
fn bare() -> Fixture {
    with(ALL, world(4)).given(|given| given.offers.gateway.as_mut().unwrap().nodes.truncate(1))
}

arcus_sdk::properties!(Agent, bare);

#[test]
fn the_settings_are_those_that_the_program_is_tested_with() {
    let written = installed(3)
        .world()
        .text("k2", "/etc/arcus-agent/config.json");
    let example = include_str!("../../../../host/agent/example.json");
    let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    assert_eq!(parse(&written.unwrap()), parse(example));
}

#[test]
fn a_worker_has_only_its_own_token() {
    let lab = installed(4);
    let files = lab.world().below("w1", "/etc/arcus-agent");
    assert_eq!(files.len(), 3, "{:?}", files.keys());
    let world = lab.world();
    let token = world.read("w1", "/etc/arcus-agent/node.json").unwrap();
    assert_eq!((&token.content[..], token.mode), (&b"node-w1"[..], 0o600));
}

#[test]
fn a_new_program_restarts_the_agent_but_no_pods() {
    let before = installed(3).world().clone();
    let mut lab = Lab::<Agent>::new(with(ALL, before).artifact("agent-amd64", b"newer"));
    let report = lab.apply();
    let mut on_k2 = report.performed();
    on_k2.retain(|step| step.ends_with(":k2"));
    assert_eq!(on_k2, ["program:k2", "run-agent:k2", "run-controller:k2"]);
}

#[test]
fn a_new_setting_restarts_the_agents_but_a_new_worker_does_not() {
    let mut world = installed(3).world().clone();
    world.node("w1", "10.99.0.21", &["worker"]);
    let mut lab = Lab::<Agent>::new(with(ALL, world));
    let starts = |lab: &mut Lab<Agent>| {
        lab.apply();
        ["arcus-agent.service", "arcus-controller.service"]
            .map(|it| lab.world().at("k2").units[it].starts)
    };
    assert_eq!(starts(&mut lab), [1, 1]);
    lab.fixture().given.fast_failover = false;
    assert_eq!(starts(&mut lab), [2, 2]);
}

#[test]
fn each_node_gets_the_program_for_its_processor() {
    let mut mixed = world(4);
    mixed.machine("w1").os.arch = "aarch64".into();
    let mut lab = Lab::<Agent>::new(with(ALL, mixed));
    lab.apply();
    let program = |node| lab.world().text(node, "/usr/local/bin/arcus-agent");
    assert_eq!(program("k1").unwrap(), "artifact agent-amd64");
    assert_eq!(program("w1").unwrap(), "artifact agent-arm64");
}

#[test]
fn what_the_agent_lacks_is_refused() {
    let refused = |change: fn(&mut Offers)| {
        let lab = Lab::<Agent>::new(with(ALL, world(3)).given(|it| change(&mut it.offers)));
        match lab.requirements() {
            Err(Trouble::Refused(mut problems)) => problems.remove(0).code,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(refused(|it| it.storage.clear()), "agent.no-storage");
    assert_eq!(refused(|it| it.gateway = None), "agent.no-address");
    assert_eq!(refused(|it| it.kubernetes = None), "kubernetes.missing");
    assert_eq!(
        refused(|it| it.kubernetes.as_mut().unwrap().version = "1.29.9".into()),
        "agent.kubernetes-version"
    );
}

#[test]
fn another_default_class_is_refused_only_with_volumes() {
    let mut world = world(3);
    world.put_object(CLASSES, class("storageclass", "fast", false));
    world.put_object(CLASSES, class("storageclass", "local-path", true));
    let problem = Lab::<Agent>::new(with(ALL, world.clone()))
        .refusal()
        .remove(0);
    assert!(
        problem.message.ends_with("class `local-path`"),
        "{problem:?}"
    );
    Lab::<Agent>::new(with("{}", world.clone())).apply();
    let mut beside = Lab::<Agent>::new(with(r#"{"volumes": true, "default-class": false}"#, world));
    beside.apply();
    assert!(beside.world().memory[APPLIED].contains("is-default-class: \"false\""));
}

#[test]
fn without_a_fence_the_operator_learns_that_pods_will_wait() {
    let mut lab = Lab::<Agent>::new(with(ALL, world(3)).given(|it| it.offers.fence = None));
    lab.apply();
    let [(name, check)] = &lab.bad_checks()[..] else {
        panic!("{:#?}", lab.bad_checks())
    };
    assert!(name == "fence" && check.detail.contains("`arcus node fence NODE`"));
}

#[test]
fn verify_finds_each_part_that_does_not_work() {
    let lab = &mut installed(4);
    only(lab, "driver@w1", "does not know", |world| {
        (world.machine("w1").memory).insert("no-driver".into(), String::new());
    })
    .by_hand("`systemctl restart arcus-agent` on w1", |lab| {
        lab.world().machine("w1").memory.remove("no-driver");
    })
    .follow();
    only(lab, "objects", "v1.Namespace..a", |world| {
        world.memory.remove(APPLIED);
    })
    .follow();
    let day = "/srv/shared/deleted-claims/2026-12-26";
    only(
        lab,
        "deleted-claims",
        "(folders: 1, size: 0.0 KiB);",
        |world| world.directory("k1", day),
    )
    .by_hand("arcus volumes --delete-copies", |lab| {
        lab.world().machine("k1").directories.remove(day);
    })
    .follow();
}

#[test]
fn verify_gives_the_newest_reason_of_each_service_and_claim_that_waits() {
    let mut lab = installed(3);
    let whole = lab.world().clone();
    let put = |resource: &str, name: &str, mut object: Value| {
        object["metadata"] = json!({ "namespace": "a", "name": name, "uid": name });
        lab.world().put_object(resource, object);
    };
    for (name, kind, addresses) in [
        ("web", "LoadBalancer", json!(null)),
        ("served", "LoadBalancer", json!([{ "ip": "10.0.0.1" }])),
        ("inner", "ClusterIP", json!(null)),
    ] {
        let service = json!({ "spec": { "type": kind }, "status": { "loadBalancer": { "ingress": addresses } } });
        put("v1/services", name, service);
    }
    for (name, phase) in [("disk", "Pending"), ("idle", "Pending"), ("used", "Bound")] {
        let claim = json!({ "status": { "phase": phase } });
        put("v1/persistentvolumeclaims", name, claim);
    }
    let claim = "PersistentVolumeClaim";
    for (kind, uid, reason, time, message) in [
        ("Service", "web", "NoAddress", "T2", "port 80 is used"),
        ("Service", "web", "NoAddress", "T1", "port 99 is used"),
        ("Service", "served", "NoAddress", "T1", "old"),
        (claim, "disk", "ProvisioningFailed", "T1", "no class"),
        (claim, "idle", "WaitForFirstConsumer", "T1", "waiting"),
        (claim, "used", "FailedBinding", "T1", "older"),
    ] {
        let event = json!({ "involvedObject": { "kind": kind, "uid": uid }, "reason": reason, "lastTimestamp": time, "message": message });
        put("v1/events", message, event);
    }
    let waiting = std::mem::replace(&mut *lab.world(), whole);
    let says = "Service a/web: port 80 is used; PersistentVolumeClaim a/disk: no class";
    lab.advice("pending", says, |world| *world = waiting)
        .by_hand("delete each one", |lab| {
            assert_eq!(lab.bad_checks()[0].1.detail, says);
            lab.world().delete_object("v1/services", "a/web");
            lab.world()
                .delete_object("v1/persistentvolumeclaims", "a/disk");
        })
        .follow();
}

#[test]
fn a_node_that_leaves_keeps_no_token() {
    let mut lab = installed(4);
    lab.removing("k3");
    lab.apply();
    let world = lab.world();
    assert!(!world.at("k3").runs("arcus-controller.service"));
    assert_eq!(world.below("k3", "/etc/arcus-agent").len(), 2);
}

#[test]
fn verify_compares_on_the_node_that_has_the_objects() {
    let mut world = world(3);
    world.machine("k1").reachable = false;
    let mut lab = Lab::<Agent>::new(with(ALL, world));
    lab.converge().unwrap();
    assert!(
        lab.world()
            .read("k2", "/etc/arcus-agent/objects.yaml")
            .is_some()
    );
    lab.world().machine("k1").reachable = true;
    lab.apply();
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn a_wait_begins_after_its_node_has_joined() {
    let steps = Lab::<Agent>::new(bare()).steps();
    let wait = steps.iter().find(|step| step.id == "works:k2").unwrap();
    assert_eq!(
        wait.needs[0].milestone,
        arcus_sdk::milestone::KUBERNETES_JOINED
    );
    assert_eq!(wait.needs[0].nodes, ["k2", "k1"], "k1 asks the API");
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/volumes", "false"),
        ("/disks", "true"),
        ("/trim", "true"),
        ("/fence-without-storage", "true"),
        ("/default-class", "false"),
        ("/load-balancer", "false"),
        ("/addresses", r#"["10.99.0.101"]"#),
        ("/shared-directory", r#""/srv/other""#),
        ("/drill-image", r#""busybox:1.36""#),
        ("/nodes/w1/address", r#""10.99.0.29""#),
    ];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Agent>(bare, &edits, &[]);
}

#[test]
fn volumes_can_be_switched_off_after_their_class_is_deleted() {
    let mut lab = installed(3);
    lab.fixture().config = "{}".into();
    assert_eq!(lab.refusal()[0].code, "agent.volumes-in-use");
    lab.world().memory.remove(APPLIED);
    lab.apply();
}

#[test]
fn the_goal_of_a_node_decodes_no_lease_of_another() {
    let mut lab = installed(3);
    let metadata =
        json!({ "name": "node-k10", "namespace": "arcus-system", "labels": { "arcus": "agent" } });
    let lease = json!({ "metadata": metadata, "spec": { "holderIdentity": 10 } });
    lab.world()
        .put_object("coordination.k8s.io/v1/leases", lease);
    assert_eq!(lab.apply().performed(), [""; 0]);
}

#[test]
fn pods_begin_to_wait_for_a_fence_only_with_consent() {
    for has_fence in [true, false] {
        let mut lab = Lab::<Agent>::new(with(ALL, world(3)).given(|given| {
            given.fast_failover = false;
            given.offers.fence = given.offers.fence.take().filter(|_| has_fence);
        }));
        let asks = |lab: &Lab<Agent>| !lab.step("settings:k1").disrupts.is_empty();
        assert!(!asks(&lab));
        lab.apply();
        for name in ["config", "at-start"] {
            let path = format!("/etc/arcus-agent/{name}.json");
            let old = lab.world().text("k1", &path).unwrap();
            let old = old.replacen('{', "{\"fast-failover\": false,", 1);
            lab.world().write("k1", &path, old);
        }
        assert_eq!(asks(&lab), !has_fence);
        lab.apply();
        assert!(!asks(&lab));
    }
}
