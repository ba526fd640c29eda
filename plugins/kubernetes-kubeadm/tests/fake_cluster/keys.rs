//! Authorities that expire, and Secrets in clear.

use crate::common::keys::{ARGUMENT, ENDS, KEY};
use crate::common::{CONFIG, NODES, assert_resumable, faults, installed, members, with};
use arcus_kubernetes::yaml;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Lab, World};

fn bad(lab: &Lab<Kubeadm>) -> Vec<String> {
    let mut ids = Vec::from_iter(faults(lab).into_iter().map(|(_, check)| check.id));
    ids.dedup();
    ids
}

/// The clock of the fake nodes is at 2026-12-26.
fn with_authority_until(end: &str) -> World {
    let mut world = installed().world().clone();
    for (name, ..) in NODES {
        world.machine(name).memory.insert(ENDS.into(), end.into());
    }
    world
}

fn in_clear() -> World {
    let mut world = installed().world().clone();
    let mut settings = yaml::read(&world.memory["settings"]).unwrap();
    let arguments = settings["apiServer"]["extraArgs"].as_array_mut().unwrap();
    arguments.retain(|it| it["value"] != KEY);
    world
        .memory
        .insert("settings".into(), yaml::document(&settings));
    for name in members(&world) {
        world.remove(&name, KEY);
        world.machine(&name).memory.remove("API server");
    }
    world
}

#[test]
fn authorities_are_renewed_in_their_last_year_on_all_nodes() {
    let lab = Lab::<Kubeadm>::new(with(CONFIG, with_authority_until("280101")));
    assert_eq!(bad(&lab), [""; 0]);
    let start = with(CONFIG, with_authority_until("271201"));
    let mut lab = Lab::<Kubeadm>::new(start.clone());
    assert_eq!(bad(&lab), ["authorities"]);
    let report = lab.apply();
    let mut renewed = report.performed();
    renewed.retain(|it| it.starts_with("authorities:"));
    assert_eq!(renewed.len(), NODES.len(), "{renewed:?}");
    assert_eq!(bad(&lab), [""; 0]);
    assert_resumable(&start);
}

#[test]
fn secrets_in_clear_get_encrypted_also_after_an_interruption() {
    let start = with(CONFIG, in_clear());
    let mut lab = Lab::<Kubeadm>::new(start.clone());
    assert_eq!(bad(&lab), ["encryption"]);
    lab.apply();
    assert_eq!(bad(&lab), [""; 0]);
    assert!(lab.world().memory["settings"].contains(KEY));
    assert_resumable(&start);
}

#[test]
fn a_key_of_others_stays() {
    let mut world = in_clear();
    world
        .machine("k2")
        .memory
        .insert(ARGUMENT.into(), "/etc/own.yaml".into());
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world));
    assert_eq!(lab.apply().performed(), [""; 0]);
    assert_eq!(lab.world().text("k1", KEY), None);
}
