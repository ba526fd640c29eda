//! Fixtures of the tests.

pub use crate::programs::*;
use arcus_kubernetes::fake::{self};
pub use arcus_kubernetes::fake::{FEW, NODES};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::JobFact;
use arcus_sdk::contract::inputs::{GatewayOffer, NetworkOffer, StorageOffer};
use arcus_sdk::fake::{Advice, Fixture, Lab, World, properties};

pub const MANIFEST: &str = include_str!("../../manifest.toml");
pub const CONFIG: &str = r#"{"version": "1.34.3"}"#;

/// Bare machines. The first control plane holds the virtual address.
pub fn world(nodes: &[(&str, &str, &[&str])]) -> World {
    let mut world = fake::machines(nodes);
    simulate(&mut world);
    world
}

/// A fixture with the offers of keepalived and a pod network.
pub fn with(config: &str, world: World) -> Fixture {
    let names: Vec<String> = world.nodes.iter().map(|node| node.name.clone()).collect();
    let gateways = world.nodes.iter().filter(|node| node.has_role("gateway"));
    let gateways = gateways.map(|node| node.name.clone()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    Fixture::new(MANIFEST, config, world)
        .provided("vip.answering", &names[..1])
        .provided("network.ready", &names)
        .provided("storage.mounted", &names)
        .given(|given| {
            given.offers.gateway = Some(GatewayOffer {
                address: "10.99.0.100".into(),
                nodes: gateways,
                control_plane: None,
            });
            given.offers.network = Some(NetworkOffer {
                kind: "routes".into(),
                pods: "10.244.0.0/16".into(),
                by_platform: false,
            });
        })
}

/// The offer of a storage plugin.
pub fn storage() -> (String, StorageOffer) {
    let offer = StorageOffer {
        servers: vec![],
        source: "10.99.0.31:/data".into(),
        fstype: "glusterfs".into(),
        options: vec![],
        local: vec![],
    };
    ("glusterfs".into(), offer)
}

pub fn bare() -> Fixture {
    with(CONFIG, world(&NODES))
}

/// A job that ended with its machine.
pub fn interrupted() -> JobFact {
    JobFact {
        running: false,
        status: None,
        started_s: 0,
        tail: vec![],
    }
}

/// An installed cluster.
pub fn installed() -> Lab<Kubeadm> {
    let mut lab = Lab::new(bare());
    lab.apply();
    lab
}

/// Interrupts the apply after each step. Each try gets a copy of `start`, which is faster than a new installation.
pub fn assert_resumable(start: &Fixture) {
    properties::every_prefix_can_be_resumed::<Kubeadm>(|| start.clone());
}

/// The checks that do not pass, without the advice to harden the cluster.
pub fn faults(lab: &Lab<Kubeadm>) -> Vec<(String, Check)> {
    let mut bad = lab.bad_checks();
    bad.retain(|(_, check)| check.id != "hardening");
    bad
}

/// As [`Lab::advice`], and no other check reports the damage.
#[track_caller]
pub fn only<'a>(
    lab: &'a mut Lab<Kubeadm>,
    name: &str,
    says: &str,
    damage: impl Fn(&mut World),
) -> Advice<'a, Kubeadm> {
    let check = (name.split_once('@')).map_or((name, None), |(id, node)| (id, Some(node)));
    let before = lab.world().clone();
    fake::finds(lab, check, says, &damage);
    *lab.world() = before;
    lab.advice(name, says, damage)
}

/// Writes to the memory of a machine.
pub fn set(world: &mut World, node: &str, key: &str, value: &str) {
    world.machine(node).memory.insert(key.into(), value.into());
}

/// A manual step that ends what [`set`] began.
pub fn unset(node: &str, key: &str) -> impl FnOnce(&mut Lab<Kubeadm>) {
    move |lab| drop(lab.world().machine(node).memory.remove(key))
}

/// The quick checks that do not pass, as `ID@NODE: DETAIL` or `ID: DETAIL`.
pub fn alarms(lab: &Lab<Kubeadm>) -> Vec<String> {
    let mut checks = lab.health().unwrap();
    checks.retain(|it| it.outcome != Outcome::Passed);
    let line = |it: Check| match it.node {
        Some(node) => format!("{}@{node}: {}", it.id, it.detail),
        None => format!("{}: {}", it.id, it.detail),
    };
    checks.into_iter().map(line).collect()
}
