//! Tests that `arcus verify` finds what users report.

use crate::common::{FEW, bare, offer, storage, with, world};
use arcus_kubernetes::fake::{finds, registry};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::inputs::SharedDirectory;
use arcus_sdk::fake::{Lab, Trouble, World};

#[test]
fn missing_registries_full_disks_and_old_certificates() {
    let fixture = bare().given(|given| given.requirements.registries.push(registry()));
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.apply();
    let says = "no settings for apps.example.com";
    finds(&lab, ("registries", Some("w1")), says, |world| {
        let hosts = "/etc/containerd/certs.d/apps.example.com/hosts.toml";
        world.remove("w1", hosts);
    });
    finds(&lab, ("disk", Some("k2")), "/ is 90 % full", |world| {
        world.machine("k2").mounts[0].free_bytes = 50 << 30;
    });
    let says = "20 days left; `arcus apply` renews them";
    finds(&lab, ("certificates", Some("k2")), says, |world| {
        let memory = &mut world.machine("k2").memory;
        memory.insert("days".into(), "20".into());
    });
}

#[test]
fn a_pod_that_reaches_the_closed_storage() {
    let mut lab = Lab::<Kubeadm>::new(bare().given(|given| {
        given.offers.storage.push(storage());
        given.preparation.storage_clients = Some(Vec::new());
    }));
    lab.apply();
    finds(
        &lab,
        ("storage-closed", Some("w1")),
        "a pod reaches 10.99.0.31",
        |world| {
            world
                .machine("w1")
                .memory
                .insert("open storage".into(), "10.99.0.31 port 24007\n".into());
        },
    );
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
    let mut lab = Lab::<Kubeadm>::new(bare());
    lab.apply();
    let says = "coredns-k2 on k2: ImagePullBackOff";
    finds(&lab, ("system-pods", None), says, |world| {
        name_server_waits(world, "ImagePullBackOff");
    });
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "system-pods:k1" && why.contains(says),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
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
    finds(&lab, ("pod-volumes", Some("w1")), "web-1, web-2", |world| {
        let memory = &mut world.machine("w1").memory;
        memory.insert("dead mounts".into(), "web-1\nweb-2\n".into());
    });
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
