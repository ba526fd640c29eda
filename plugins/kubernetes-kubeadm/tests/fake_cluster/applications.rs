//! What applications need from the cluster to start, run and fail over.

use crate::common::{CONFIG, NODES, alarms, faults, installed, only, set, unset, with, world};
use arcus_kubernetes::fake;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Lab, World};
use serde_json::{Value, json};

const LEASES: &str = "coordination.k8s.io/v1/leases";
const SLICES: &str = "discovery.k8s.io/v1/endpointslices";
const OLD_NAME_SERVER: &str = "old-name-server 192.0.2.53\n";

/// The clock of the world stays in the first day of 1970.
fn lease(name: &str, renewed: u64) -> Value {
    let (hour, minute, second) = (renewed / 3_600, renewed / 60 % 60, renewed % 60);
    let time = format!("1970-01-01T{hour:02}:{minute:02}:{second:02}.000000Z");
    json!({
        "metadata": { "namespace": "kube-system", "name": name },
        "spec": { "renewTime": time, "leaseDurationSeconds": 15 },
    })
}

fn slice(namespace: &str, service: &str, ready: &[bool]) -> Value {
    let labels = json!({ "k8s-app": service, "kubernetes.io/service-name": service });
    let endpoints = ready
        .iter()
        .map(|it| json!({ "conditions": { "ready": it } }));
    json!({
        "metadata": { "namespace": namespace, "name": service, "labels": labels },
        "endpoints": Vec::from_iter(endpoints),
    })
}

#[test]
fn a_lease_older_than_30_seconds_is_an_alarm() {
    let lab = installed();
    for name in ["kube-scheduler", "kube-controller-manager"] {
        let renew = |age: u64| {
            let renewed = lab.world().now - age;
            lab.world().put_object(LEASES, lease(name, renewed));
        };
        renew(31);
        let says =
            format!("leaders: no {name} has worked for 31 s, so no pod can start or fail over");
        assert_eq!(alarms(&lab), [says]);
        renew(30);
        assert_eq!(alarms(&lab), [""; 0]);
    }
    lab.world().put_object(LEASES, lease("of-others", 0));
    assert_eq!(alarms(&lab), [""; 0]);
    assert!(lab.health().unwrap().iter().any(|it| it.id == "leaders"));
}

#[test]
fn apply_restores_the_schedulers() {
    const PLANES: [&str; 3] = ["k1", "k2", "k3"];
    let mut lab = installed();
    lab.world().serve(LEASES, |world| {
        let runs = (PLANES.iter()).any(|it| !world.at(it).memory.contains_key("parts"));
        vec![lease("kube-scheduler", if runs { world.now } else { 0 })]
    });
    lab.advice("leaders", "no kube-scheduler has worked", |world| {
        for node in PLANES {
            set(world, node, "parts", "kube-scheduler missing\n");
        }
    })
    .follow();
}

#[test]
fn one_ready_name_server_is_enough() {
    let serve = |world: &mut World, ready| {
        world.put_object(SLICES, slice("kube-system", "kube-dns", &[false, ready]));
    };
    let mut lab = installed();
    let says = "no name server is ready, so pods find no Service";
    only(&mut lab, "name-servers", says, |it| serve(it, false))
        .by_hand("describe pods -l k8s-app=kube-dns", |lab| {
            assert_eq!(alarms(lab), [format!("name-servers: {says}")]);
            serve(&mut lab.world(), true);
        })
        .follow();
    assert_eq!(alarms(&lab), [""; 0]);
}

/// The disk of w1 has 100 GiB, of which the pod `shop/logger` takes these.
fn fill(world: &mut World, gib: u64) {
    fake::set(world, "w1", "disk pressure", "it has disk pressure".into());
    let pod = |name: &str, bytes: u64| json!({ "podRef": { "namespace": "shop", "name": name }, "ephemeral-storage": { "usedBytes": bytes } });
    let pods = [pod("web", 1 << 20), pod("logger", gib << 30)];
    let summary = json!({ "node": { "fs": { "capacityBytes": 100_u64 << 30 } }, "pods": pods });
    world.memory.insert("usage".into(), summary.to_string());
}

#[test]
fn a_full_disk_names_the_largest_pod_or_else_the_last_evicted_one() {
    let mut lab = installed();
    for (name, node, resource, hour) in [
        ("early", "w1", "ephemeral-storage", 10),
        ("cache", "w1", "ephemeral-storage", 11),
        ("hungry", "w1", "memory", 12),
        ("elsewhere", "w2", "ephemeral-storage", 13),
    ] {
        let mut pod = fake::pod("shop", name, node);
        let time = format!("2026-12-22T{hour}:00:00Z");
        pod["status"] = json!({
            "phase": "Failed",
            "message": format!("The node was low on resource: {resource}."),
            "conditions": [{ "type": "DisruptionTarget", "lastTransitionTime": time }],
        });
        lab.world().put_object("v1/pods", pod);
    }
    for (gib, says, step) in [
        (
            60,
            "the pod shop/logger has 61440 MiB",
            "`kubectl -n shop delete pod logger`",
        ),
        (1, "the last one was shop/cache", "free space on w1"),
    ] {
        lab.advice("pressure@w1", says, |it| fill(it, gib))
            .by_hand(step, |lab| {
                let alarm = format!(
                    "pressure@w1: its disk is full, so Kubernetes stops pods there; {says}"
                );
                assert!(alarms(lab).contains(&alarm), "{:?}", alarms(lab));
                fake::set(&mut lab.world(), "w1", "disk pressure", Value::Null);
            })
            .follow();
    }
}

#[test]
fn cordons_are_a_failure_only_on_all_workers() {
    let cordon = |world: &mut World, node, on: bool| fake::set(world, node, "cordoned", on.into());
    let of_cluster = |lab: &Lab<Kubeadm>| {
        let mut checks = lab.health().unwrap().into_iter();
        checks
            .find(|it| it.id == "ready" && it.node.is_none())
            .unwrap()
    };
    let mut lab = installed();
    cordon(&mut lab.world(), "w2", true);
    only(&mut lab, "ready@w1", "no new pods", |it| {
        cordon(it, "w1", true)
    })
    .by_hand("`kubectl uncordon w1`", |lab| {
        let check = of_cluster(lab);
        assert_eq!(check.outcome, Outcome::Failed);
        assert_eq!(check.detail, "5 of 5 ready, but no worker accepts new pods");
        assert!(check.remedy.unwrap().ends_with("`kubectl uncordon w1`"));
        cordon(&mut lab.world(), "w1", false);
    })
    .follow();
    assert_eq!(of_cluster(&lab).outcome, Outcome::Passed);
    assert_eq!(
        alarms(&lab),
        ["ready@w2: Ready, but it accepts no new pods"]
    );
}

#[test]
fn apply_starts_containerd_and_repair_rebuilds_it() {
    let mut lab = installed();
    for (signs, says, step) in [
        ("", "containerd.service does not run", "run `arcus apply`"),
        (
            "damaged-runtime panic: invalid page\n",
            "its database is damaged: panic: invalid page",
            "run `arcus repair`",
        ),
    ] {
        only(&mut lab, "containerd@w1", says, |world| {
            world.machine("w1").unit("containerd.service").active = false;
            set(world, "w1", "signs", signs);
        })
        .by_hand(step, |lab| {
            assert_eq!(alarms(lab), [format!("containerd@w1: {says}")]);
            let help = lab.health().unwrap().into_iter().find_map(|it| it.remedy);
            assert_eq!(help.as_deref(), (!signs.is_empty()).then_some(step));
        })
        .follow();
        assert_eq!(alarms(&lab), [""; 0]);
    }
}

#[test]
fn apply_restarts_coredns_that_asks_an_old_name_server() {
    for nodes in [&NODES[..], &[NODES[0], NODES[3]]] {
        let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(nodes)));
        lab.apply();
        let change = |world: &mut World| set(world, "k1", "signs", OLD_NAME_SERVER);
        only(&mut lab, "outside-names@k1", "asks 192.0.2.53", change).follow();
        assert!(lab.apply().performed().is_empty());
    }
}

/// A new CoreDNS would ask itself, and end.
#[test]
fn coredns_keeps_its_old_name_server_if_the_node_has_a_loopback_address() {
    let mut lab = installed();
    let signs = format!("{OLD_NAME_SERVER}name-server /etc/resolv.conf:nameserver 127.0.0.53\n");
    let change = |world: &mut World| set(world, "k1", "signs", &signs);
    only(&mut lab, "resolver@k1", "127.0.0.53", change)
        .by_hand("a real name server", |lab| {
            assert!(!lab.apply().performed().contains(&"restart-name-servers:k1"));
            unset("k1", "signs")(lab);
        })
        .follow();
}

/// An object of a user, by its resource. It can be healthy or not.
type Object = fn(bool) -> (&'static str, Value);

fn named(name: &str, field: &str, value: Value) -> Value {
    let mut object = json!({ "metadata": { "namespace": "shop", "name": name } });
    object[field] = value;
    object
}

fn api_service(is_healthy: bool) -> (&'static str, Value) {
    let status = if is_healthy { "True" } else { "False" };
    let condition = json!({ "type": "Available", "status": status, "message": "no endpoints" });
    let service = json!({ "metadata": { "name": "v1.shop.example" }, "status": { "conditions": [condition] } });
    ("apiregistration.k8s.io/v1/apiservices", service)
}

fn webhook_server(is_healthy: bool) -> (&'static str, Value) {
    (SLICES, slice("shop", "policy", &[is_healthy]))
}

fn claim(is_healthy: bool) -> (&'static str, Value) {
    let mut claim = named("data", "spec", json!({ "volumeName": "pv-7" }));
    claim["metadata"]["deletionTimestamp"] = json!((!is_healthy).then_some("2026-12-22T23:39:00Z"));
    ("v1/persistentvolumeclaims", claim)
}

fn pending_pod(is_healthy: bool) -> (&'static str, Value) {
    let mut condition = json!({ "type": "PodScheduled" });
    if !is_healthy {
        condition["reason"] = "Unschedulable".into();
        condition["message"] = "Insufficient cpu. preemption: no victims".into();
    }
    let status = json!({ "phase": "Pending", "conditions": [condition] });
    ("v1/pods", named("big", "status", status))
}

fn large_pod(is_healthy: bool) -> (&'static str, Value) {
    let requests = json!({ "cpu": if is_healthy { "0" } else { "64" } });
    let spec =
        json!({ "nodeName": "w1", "containers": [{ "resources": { "requests": requests } }] });
    let mut pod = named("large", "spec", spec);
    pod["metadata"]["ownerReferences"] = json!([{ "kind": "ReplicaSet" }]);
    pod["status"]["phase"] = "Running".into();
    ("v1/pods", pod)
}

fn deployment(is_healthy: bool) -> (&'static str, Value) {
    let kind = if is_healthy {
        "Available"
    } else {
        "ReplicaFailure"
    };
    let status = json!({ "conditions": [{ "type": kind, "message": "exceeded quota" }] });
    ("apps/v1/deployments", named("web", "status", status))
}

#[test]
fn objects_that_stop_applications_are_named_in_warnings() {
    let cases: [(&str, Object, &str, &str); 6] = [
        (
            "capacity",
            large_pod,
            "the pods of w1 request 64.0 processors",
            "lower the requests",
        ),
        (
            "api-services",
            api_service,
            "APIService v1.shop.example has no server",
            "start its server",
        ),
        (
            "webhooks",
            webhook_server,
            "guard refuses all its requests, because the Service shop/policy",
            "start its server",
        ),
        (
            "claims",
            claim,
            "PVC shop/data was deleted",
            "create the PVC again with `volumeName: pv-7`",
        ),
        (
            "waiting-pods",
            pending_pod,
            "pod shop/big: Insufficient cpu.",
            "correct what it asks for",
        ),
        (
            "waiting-pods",
            deployment,
            "pods of shop/web: exceeded quota",
            "`kubectl -n shop edit deployment web`",
        ),
    ];
    let put =
        |world: &mut World, (resource, object): (&str, Value)| world.put_object(resource, object);
    let mut lab = installed();
    let hook = |policy: &str, name: &str| json!({ "failurePolicy": policy, "clientConfig": { "service": { "namespace": "shop", "name": name } } });
    let hooks = [hook("Fail", "policy"), hook("Ignore", "gone")];
    lab.world().put_object(
        "admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
        json!({ "metadata": { "name": "guard" }, "webhooks": hooks }),
    );
    for (_, object, ..) in cases {
        put(&mut lab.world(), object(true));
    }
    assert_eq!(faults(&lab), []);
    for (id, object, says, step) in cases {
        only(&mut lab, id, says, |it| put(it, object(false)))
            .by_hand(step, |lab| {
                assert_eq!(faults(lab)[0].1.outcome, Outcome::Warned);
                assert_eq!(alarms(lab), [""; 0]);
                put(&mut lab.world(), object(true));
            })
            .follow();
    }
}

#[test]
fn the_room_for_a_lost_worker_is_that_of_all_workers_and_no_control_plane() {
    let names = Vec::from_iter((21..33).map(|it| (format!("w{it}"), format!("10.99.0.{it}"))));
    let mut nodes = vec![("k1", "10.99.0.11", &["control-plane", "gateway"][..])];
    nodes.extend(names.iter().map(|it| (&*it.0, &*it.1, &["worker"][..])));
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&nodes)));
    lab.apply();
    let fill = |world: &mut World, node: &str, is_empty| {
        let (resource, mut pod) = large_pod(is_empty);
        pod["metadata"]["name"] = node.into();
        pod["spec"]["nodeName"] = node.into();
        world.put_object(resource, pod);
    };
    for (node, ..) in nodes {
        let mut world = lab.world();
        fake::set(&mut world, node, "allocatable", json!({ "cpu": "64" }));
        fill(&mut world, node, ["k1", "w32"].contains(&node));
    }
    assert_eq!(faults(&lab), []);
    only(&mut lab, "capacity", "workers have 0.0 free", |it| {
        fill(it, "w32", false);
    })
    .by_hand("lower the requests", |lab| {
        fill(&mut lab.world(), "w21", true);
    })
    .follow();
}

#[test]
fn a_worker_with_glusterfs_needs_reserved_memory() {
    let mut lab = installed();
    let (name, mut offer) = crate::common::storage();
    offer.servers = vec![("10.99.0.11".into(), 24007), ("10.99.0.21".into(), 24007)];
    lab.fixture().given.offers.storage = vec![(name, offer)];
    let allow = |world: &mut World, memory: &str| {
        for node in ["k1", "w1", "w2"] {
            fake::set(world, node, "capacity", json!({ "memory": "8Gi" }));
            fake::set(world, node, "allocatable", json!({ "memory": memory }));
        }
    };
    allow(&mut lab.world(), "8092Mi");
    let (_, check) = crate::common::faults(&lab).remove(0);
    assert_eq!(
        (&*check.id, &*check.detail),
        (
            "reserved-memory",
            "pods may take the memory that GlusterFS needs on w1"
        )
    );
    lab.fixture().config =
        r#"{"version": "1.34.3", "kubelet": {"systemReserved": {"memory": "1Gi"}}}"#.into();
    lab.apply();
    assert!(
        lab.world()
            .text("w1", crate::common::KUBELET_CONFIG)
            .unwrap()
            .contains("memory: 1Gi")
    );
    allow(&mut lab.world(), "7068Mi");
    assert_eq!(crate::common::faults(&lab), []);
}
