//! Tests how a cluster with one control plane gets a virtual address, and then more control planes.

use crate::common::{
    ADMIN, CONFIG, FEW, KUBELET, NODES, assert_resumable, listed, members, with, world,
};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

const VIRTUAL: &str = "    server: https://10.99.0.100:6443\n";

/// A cluster that was built without a gateway, on the control plane and the workers of these nodes.
fn alone(nodes: &[(&str, &str, &[&str])]) -> World {
    let few: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| !["k2", "k3"].contains(&node.0))
        .collect();
    let fixture = with(CONFIG, world(&few)).given(|given| given.offers.gateway = None);
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.apply();
    let mut all = world(nodes);
    for (name, ..) in few {
        *all.machine(name) = lab.world().at(name).clone();
    }
    all.memory = lab.world().memory.clone();
    all.now = lab.world().now + 3_600;
    all
}

fn with_gateway() -> Fixture {
    with(CONFIG, alone(&NODES))
}

#[test]
fn a_cluster_with_one_control_plane_becomes_highly_available() {
    let mut lab = Lab::<Kubeadm>::new(with_gateway());
    let warning = &lab.plan().unwrap().warnings[0];
    assert_eq!(
        warning.message,
        "the API moves from 10.99.0.11 to 10.99.0.100; its certificate is valid for both"
    );
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| {
        let found = performed.iter().position(|step| *step == id);
        found.unwrap_or_else(|| panic!("{id} was not performed: {performed:#?}"))
    };
    let order = ["certify:k1", "announce:k1", "join:k2", "join:k3"];
    assert!(order.map(place).is_sorted(), "{performed:#?}");
    let clients = [
        "certify:k1",
        "point-kubelet:w1",
        "run-kubelet:w1",
        "run-kubelet:w2",
    ];
    assert!(clients.map(place).is_sorted(), "{performed:#?}");

    let world = lab.world();
    assert_eq!(members(&world), ["k1", "k2", "k3"]);
    assert_eq!(listed(&world), ["k1", "k2", "k3", "w1", "w2"]);
    for (node, path) in [
        ("k1", ADMIN),
        ("k2", ADMIN),
        ("k1", KUBELET),
        ("k2", KUBELET),
        ("w1", KUBELET),
        ("w2", KUBELET),
    ] {
        assert_eq!(world.text(node, path).as_deref(), Some(VIRTUAL), "{node}");
    }
    let settings = &world.memory["settings"];
    assert!(
        settings.contains("  certSANs:\n  - \"10.99.0.11\"\n"),
        "{settings}"
    );
}

#[test]
fn the_plan_warns_without_a_virtual_address() {
    let fixture = with(CONFIG, world(&[NODES[0], NODES[3]]));
    let fixture = fixture.given(|given| given.offers.gateway = None);
    let warnings = Lab::<Kubeadm>::new(fixture).plan().unwrap().warnings;
    assert!(warnings[0].message.contains("if k1 fails"), "{warnings:?}");
}

#[test]
fn a_new_address_can_be_interrupted_after_any_step() {
    assert_resumable(&with(CONFIG, alone(&FEW)));
}

#[test]
fn clients_stay_at_the_old_address_until_the_new_one_answers() {
    let mut lab = Lab::<Kubeadm>::new(with_gateway());
    let interfaces = lab.world().at("k1").interfaces.clone();
    lab.world().machine("k1").interfaces[1].addresses.pop();
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step.starts_with("reach:") && why.contains("Failed to connect"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    let old = "    server: https://10.99.0.11:6443\n";
    assert_eq!(lab.world().text("w1", KUBELET).as_deref(), Some(old));
    assert_eq!(members(&lab.world()), ["k1"]);
    lab.world().machine("k1").interfaces = interfaces;
    lab.apply();
}

#[test]
fn a_name_of_the_operator_stays() {
    let mut world = alone(&FEW);
    let settings = world.memory["settings"].replace("10.99.0.11:6443", "api.example.com:6443");
    world.memory.insert("settings".into(), settings);
    let config = r#"{"version": "1.34.3", "names": ["api.example.com"]}"#;
    let steps = Lab::<Kubeadm>::new(with(config, world))
        .plan()
        .unwrap()
        .steps;
    assert!(!steps.iter().any(|step| step.id == "announce:k1"));
}
