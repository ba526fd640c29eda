//! Tests that `verify` finds what users report.

use crate::api::{CLASSES, PODS, on_port_80, with_field, workload};
use crate::closed::check;
use crate::common::{MIRROR, foreign, installed, only, why_not_ready, with};
use arcus_kubernetes::fake;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::Socket;
use arcus_sdk::fake::{Lab, World};
use serde_json::json;

/// Breaks something on a node with this key of its memory. The logs that the advice names lead the operator to it.
#[track_caller]
fn logs_explain(id: &str, says: &str, key: &str, logs: &str) {
    only(&mut installed("{}"), &format!("{id}@k2"), says, |world| {
        world.machine("k2").memory.insert(key.into(), String::new());
    })
    .by_hand(logs, |lab| {
        lab.world().machine("k2").memory.remove(key);
    })
    .follow();
}

fn memory(world: &mut World, key: &str, value: &str) {
    world.memory.insert(key.into(), value.into());
}

#[test]
fn a_stale_name_of_the_registry() {
    let says = "does not lead goodrain.me to 10.99.0.100 only";
    only(&mut installed("{}"), "names@w1", says, |world| {
        let text = world.text("w1", "/etc/hosts").unwrap();
        world.write(
            "w1",
            "/etc/hosts",
            format!("10.99.0.12 goodrain.me\n{text}"),
        );
    })
    .follow();
}

/// Arcus changes nothing here: others have installed Rainbond, and there is no virtual address.
#[test]
fn nodes_that_cannot_use_the_registry_of_others() {
    let mut world = foreign();
    let names = ["k1", "k2", "w1"];
    for name in names {
        world.write(name, "/etc/hosts", "10.99.0.11 goodrain.me\n");
    }
    let fixture = with(r#"{"existing": true}"#, world);
    let mut lab = Lab::<Rainbond>::new(fixture.given(|given| given.offers.gateway = None));
    let verified = lab.verify().unwrap_or_else(|trouble| panic!("{trouble}"));
    for id in ["names", "registries"] {
        let checks = verified.checks.iter().filter(|check| check.id == id);
        let passed = checks.filter(|check| check.outcome == Outcome::Passed);
        assert_eq!(passed.count(), names.len(), "{id}");
    }

    for (lines, says) in [
        (
            "10.99.0.9 other goodrain.me\n10.99.0.11 goodrain.me\n",
            "leads goodrain.me to 10.99.0.9, which is no gateway",
        ),
        (
            "#10.99.0.11 goodrain.me\n",
            "add the line `10.99.0.11 goodrain.me`",
        ),
    ] {
        only(&mut lab, "names@w1", says, |world| {
            world.write("w1", "/etc/hosts", lines)
        })
        .by_hand("in /etc/hosts on w1", |lab| {
            lab.world()
                .write("w1", "/etc/hosts", "10.99.0.11 goodrain.me\n")
        })
        .follow();
    }
    let settings = lab.world().text("k2", MIRROR).unwrap();
    let says = "containerd has no settings for goodrain.me";
    only(&mut lab, "registries@k2", says, |world| {
        world.remove("k2", MIRROR)
    })
    .by_hand("give containerd the login", |lab| {
        lab.world().write("k2", MIRROR, settings)
    })
    .follow();
}

#[test]
fn a_lost_registry() {
    logs_explain(
        "registry",
        "answers with 503",
        "broken registry",
        "logs -l name=rbd-hub",
    );
}

#[test]
fn a_broken_connection_to_the_registry_is_tried_again() {
    let lab = installed("{}");
    let moves = ("address moves".into(), String::new());
    lab.world().machine("k2").memory.extend([moves]);
    let verified = lab.verify().unwrap_or_else(|trouble| panic!("{trouble}"));
    let checks = verified.checks.iter().filter(|own| own.id == "registry");
    let bad: Vec<_> = checks
        .filter(|own| own.outcome != Outcome::Passed)
        .collect();
    assert_eq!(bad.len(), 1, "{bad:?}");
    assert_eq!(bad[0].outcome, Outcome::Pending(15));
    assert!(bad[0].detail.contains("reset by peer"), "{bad:?}");
}

#[test]
fn a_gateway_whose_port_is_taken() {
    only(
        &mut installed("{}"),
        "gateway@k1",
        "nginx uses port 443",
        |world| {
            let machine = world.machine("k1");
            machine
                .memory
                .insert("broken gateway".into(), String::new());
            machine.sockets.push(Socket {
                tcp: true,
                address: "*".into(),
                port: 443,
                process: "nginx".into(),
            });
        },
    )
    .by_hand("stop other programs on the gateway's ports of k1", |lab| {
        let mut world = lab.world();
        world.machine("k1").sockets.clear();
        world.machine("k1").memory.remove("broken gateway");
    })
    .follow();
}

#[test]
fn another_ingress_controller() {
    let pod = on_port_80(fake::pod("kube-system", "traefik-x", "k2"));
    let says = "kube-system/traefik-x uses port 80 of k2";
    only(&mut installed("{}"), "ports", says, |world| {
        world.put_object(PODS, pod)
    })
    .by_hand("remove the application", |lab| {
        lab.world().delete_object(PODS, "kube-system/traefik-x")
    })
    .follow();
}

#[test]
fn pods_that_do_not_start() {
    let pod = fake::waiting(
        fake::pod("rbd-system", "rbd-db-0", "k2"),
        "ImagePullBackOff",
    );
    let says = "rbd-db-0 on k2: ImagePullBackOff";
    only(&mut installed("{}"), "pods", says, |world| {
        world.put_object(PODS, pod)
    })
    .by_hand("describe pods", |lab| {
        lab.world()
            .put_object(PODS, fake::pod("rbd-system", "rbd-db-0", "k2"))
    })
    .follow();
}

#[test]
fn components_without_current_copies() {
    let api = |path, value| with_field(workload("rbd-api", 2, json!({})), path, value).to_string();
    for workload in [
        String::new(),
        api("status.readyReplicas", 0),
        api("metadata.generation", 2),
        api("status.replicas", 3),
        api("status.updatedReplicas", 1),
    ] {
        only(
            &mut installed("{}"),
            "components",
            "not ready: rbd-api",
            |world| memory(world, "broken api", &workload),
        )
        .by_hand("describe pods", |lab| {
            lab.world().memory.remove("broken api");
        })
        .follow();
    }
}

#[test]
fn a_dead_proxy_beside_a_healthy_ingress_controller() {
    logs_explain(
        "gateway",
        "proxy does not answer on port 80",
        "broken proxy",
        "logs -l name=rbd-gateway",
    );
}

#[test]
fn volumes_that_belong_to_one_node() {
    only(
        &mut installed("{}"),
        "storage-class",
        "belong to one node each",
        |world| memory(world, "class", "rancher.io/local-path "),
    )
    .by_hand("run `kubectl delete storageclass local-path`", |lab| {
        memory(&mut lab.world(), "class", "")
    })
    .follow();
}

#[test]
fn a_missing_storage_class() {
    only(
        &mut installed("{}"),
        "storage-class",
        "run `arcus apply`",
        |world| memory(world, "class", ""),
    )
    .follow();
    let mut lab = installed(r#"{"storage-class": "nfs"}"#);
    let create = |lab: &mut Lab<Rainbond>| {
        lab.world()
            .put_object(CLASSES, json!({ "metadata": { "name": "nfs" } }))
    };
    create(&mut lab);
    only(
        &mut lab,
        "storage-class",
        "there is no storage class nfs",
        |world| world.delete_object(CLASSES, "nfs"),
    )
    .by_hand("create the storage class nfs", create)
    .follow();
}

#[test]
fn a_missing_link_to_the_volumes() {
    only(
        &mut installed("{}"),
        "volumes@w1",
        "pods with volumes cannot start",
        |world| {
            world.machine("w1").memory.remove("link");
        },
    )
    .follow();
}

#[test]
fn a_release_that_was_interrupted() {
    only(
        &mut installed("{}"),
        "release",
        "it is pending-upgrade",
        |world| memory(world, "release", "pending-upgrade"),
    )
    .follow();
}

#[test]
fn checks_wait_only_for_pods_without_an_error() {
    let lab = installed("{}");
    memory(&mut lab.world(), "broken api", "");
    assert_eq!(check(&lab, "components").0, Outcome::Pending(20));
    for (reason, outcome) in [
        ("ContainerCreating", Outcome::Pending(120)),
        ("ErrImagePull", Outcome::Failed),
    ] {
        let pod = fake::pod("rbd-system", "rbd-api-y", "k2");
        lab.world().put_object(PODS, fake::waiting(pod, reason));
        assert_eq!(check(&lab, "components").0, outcome);
        assert_eq!(check(&lab, "pods").0, outcome);
    }
}

#[test]
fn another_control_plane_answers_for_a_lost_leader() {
    let lab = installed("{}");
    lab.world().machine("k1").reachable = false;
    assert_eq!(check(&lab, "components").0, Outcome::Passed);
    assert_eq!(lab.health().unwrap()[0].detail, "4 components run");
    memory(&mut lab.world(), "broken api", "");
    assert_eq!(lab.health().unwrap()[0].detail, "not ready: rbd-api");
}

#[test]
fn apply_is_not_done_before_the_operator_and_the_provisioner_run() {
    for (namespace, name) in [
        ("rbd-system", "rainbond-operator-x"),
        ("arcus-storage", "arcus-storage-x"),
    ] {
        let lab = installed("{}");
        let pod = fake::waiting(fake::pod(namespace, name, "k2"), "ErrImagePull");
        lab.world().put_object(PODS, pod);
        let trouble = why_not_ready(&lab);
        assert!(trouble.contains("-x on k2: ErrImagePull"), "{trouble}");
    }
}

#[test]
fn a_program_on_a_port_of_the_gateway_stops_the_first_installation() {
    let lab = Lab::<Rainbond>::new(crate::common::bare());
    lab.world().machine("k2").listen(80, "nginx");
    assert!(
        lab.refusal()[0]
            .message
            .starts_with("the program nginx uses port 80 on k2")
    );
}
