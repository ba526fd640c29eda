//! Tests that `arcus verify` finds what users report.

use crate::common::{FEW, bare, installed, offer, only, set, storage, unset, with, world};
use arcus_kubernetes::fake::{self, registry};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::fake::{Lab, World};

#[test]
fn missing_registries_full_disks_and_old_certificates() {
    let fixture = bare().given(|given| given.requirements.registries.push(registry()));
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.apply();
    let hosts = "/etc/containerd/certs.d/apps.example.com/hosts.toml";
    let says = "no settings for apps.example.com";
    only(&mut lab, "registries@w1", says, |it| it.remove("w1", hosts)).follow();
    let free = |world: &mut World, gib: u64| world.machine("k2").mounts[0].free_bytes = gib << 30;
    for (gib, says) in [(50, "/ is 90 % full"), (0, "/ is full")] {
        only(&mut lab, "disk@k2", says, |it| free(it, gib))
            .by_hand("free space on k2", |lab| free(&mut lab.world(), 400))
            .follow();
    }
    let says = "20 days left; `arcus apply` renews them";
    let age = |world: &mut World| set(world, "k2", "days", "20");
    only(&mut lab, "certificates@k2", says, age).follow();
}

#[test]
fn apply_starts_services_and_saves_a_snapshot() {
    let mut lab = installed();
    for (name, unit) in [
        ("kubelet@w1", "kubelet.service"),
        ("end-pods@w1", "arcus-end-pods.service"),
        ("renewal@k2", "arcus-certificates.timer"),
    ] {
        let stop =
            |world: &mut World| world.machine(&name[name.len() - 2..]).unit(unit).active = false;
        lab.advice(name, unit, stop).follow();
    }
    let file = "/etc/containerd/config.toml";
    lab.advice("files@w1", file, |it| it.remove("w1", file))
        .follow();
    only(&mut lab, "snapshot", "days old", |it| it.pass(40 * 86_400)).follow();
}

#[test]
fn a_node_outside_of_the_cluster_file_is_named() {
    let join = |world: &mut World| fake::register(world, "old", serde_json::json!({}));
    only(&mut installed(), "unlisted", "old", join)
        .by_hand("`kubectl delete node old`", |lab| {
            lab.world().memory.remove("node old");
        })
        .follow();
}

#[test]
fn a_pod_that_reaches_the_closed_storage() {
    let mut lab = Lab::<Kubeadm>::new(bare().given(|given| {
        given.offers.storage.push(storage());
        given.preparation.storage_clients = Some(Vec::new());
    }));
    lab.apply();
    let open = |world: &mut World| set(world, "w1", "open storage", "10.99.0.31 port 24007\n");
    only(
        &mut lab,
        "storage-closed@w1",
        "a pod reaches 10.99.0.31",
        open,
    )
    // The rules of the firewall are steps of the plugin `machines`.
    .by_hand("run `arcus apply`", unset("w1", "open storage"))
    .follow();
}

fn name_server_waits(world: &mut World, why: &str) {
    let memory = &mut world.machine("k2").memory;
    memory.insert("name server waits".into(), why.into());
}

#[test]
fn apply_ends_when_the_name_servers_are_ready() {
    let mut plain = Lab::<Kubeadm>::new(bare());
    plain.apply();
    let ready = plain.world().now + 100;

    let mut lab = Lab::<Kubeadm>::new(bare());
    name_server_waits(&mut lab.world(), "ContainerCreating");
    let until = ("name server waits until".to_owned(), ready.to_string());
    lab.world().machine("k2").memory.extend([until]);
    lab.apply();
    assert!(lab.world().now >= ready);
}

#[test]
fn a_name_server_that_does_not_start_is_named_and_not_restarted() {
    let says = "coredns-k2 on k2: ImagePullBackOff";
    let wait = |world: &mut World| name_server_waits(world, "ImagePullBackOff");
    only(&mut installed(), "system-pods", says, wait)
        .by_hand("correct what stops these pods", |lab| {
            let (step, why) = lab.failure();
            assert!(
                step == "system-pods:k1" && why.contains(says),
                "{step}: {why}"
            );
            unset("k2", "name server waits")(lab);
        })
        .follow();
}

#[test]
fn pods_with_a_dead_mount_are_named() {
    let shared = SharedDirectory {
        path: "/srv/shared".into(),
        nodes: vec![],
        attach: true,
        users: vec![],
    };
    let mut lab =
        Lab::<Kubeadm>::new(bare().given(|given| given.requirements.shared = Some(shared)));
    lab.apply();
    let die = |world: &mut World| set(world, "w1", "dead mounts", "web-1\nweb-2\n");
    only(&mut lab, "pod-volumes@w1", "web-1, web-2", die)
        .by_hand("delete these pods", unset("w1", "dead mounts"))
        .follow();
}

#[test]
fn a_version_whose_etcd_cannot_restore_is_a_warning() {
    let mut machines = world(&FEW);
    offer(&mut machines, "1.34.1");
    let config = r#"{"version": "1.34.1", "package-version": "1.34.1-1.1"}"#;
    let mut lab = Lab::<Kubeadm>::new(with(config, machines));
    lab.apply();
    let checks = lab.verify().unwrap().checks;
    let version = checks.iter().find(|check| check.id == "version").unwrap();
    assert!(
        version.detail.contains("cannot restore a snapshot"),
        "{version:?}"
    );
}

#[test]
fn a_pod_without_a_network_and_a_search_domain_with_a_wildcard_are_named() {
    for (check, key, found, advice) in [
        (
            "cut-off-pods@w1",
            "cut-off pods",
            "shop/web",
            "delete these pods",
        ),
        (
            "search-domains@w1",
            "wildcards",
            "corp.example",
            "keeps that domain from new pods",
        ),
    ] {
        let cause = |world: &mut World| set(world, "w1", key, found);
        only(&mut installed(), check, found, cause)
            .by_hand(advice, unset("w1", key))
            .follow();
    }
}
