//! Fixtures of the tests.

pub use crate::programs::*;
use arcus_kubernetes::fake::{self};
pub use arcus_kubernetes::fake::{FEW, NODES};
pub use arcus_kubernetes::fake::{alarms, forget as unset, only, remember as set};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Check;
use arcus_sdk::contract::facts::JobFact;
use arcus_sdk::contract::inputs::{GatewayOffer, NetworkOffer, StorageOffer};
use arcus_sdk::fake::{Fixture, Lab, World, properties};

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
