//! Tests that what the agent of a release stored opens whole. It was recorded while a node was fenced.

use std::collections::BTreeMap;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolume};
use kube::ResourceExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{disks, pods};
use crate::config::Config;
use crate::state::{self, Lost, State};

const RELEASES: [u8; 4] = [3, 4, 5, 6];

fn stored<T: DeserializeOwned>(release: u8, name: &str) -> T {
    let folder = env!("CARGO_MANIFEST_DIR");
    let path = format!("{folder}/../../tests/fixtures/release-{release}/agent/{name}.json");
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

/// Unknown keys are ignored on reading, so a renamed one would be lost without an error.
#[track_caller]
fn assert_whole(read: &impl Serialize, stored: &Value) {
    let read = serde_json::to_value(read).unwrap();
    for (key, value) in stored.as_object().unwrap() {
        assert_eq!(read.get(key), Some(value), "{key}");
    }
}

#[track_caller]
fn assert_fenced(lost: &BTreeMap<String, Lost>, stored: &Value) {
    let (node, stored) = stored.as_object().unwrap().iter().next().unwrap();
    assert!(lost[node].is_blocked());
    assert_whole(&lost[node], stored);
}

#[test]
fn the_fences_on_a_node_still_block() {
    for release in RELEASES {
        assert_fenced(&stored(release, "fences"), &stored(release, "fences"));
    }
}

#[test]
fn the_decisions_and_reports_name_the_same_fence() {
    for release in RELEASES {
        let map: ConfigMap = stored(release, "state");
        assert_eq!(map.name_any(), state::STATE);
        assert_eq!(map.namespace().unwrap(), state::NAMESPACE);
        let lost = State::of(&map).unwrap().lost;
        assert_fenced(&lost, &map.data.unwrap()["lost"].parse().unwrap());

        let (node, lost) = lost.first_key_value().unwrap();
        let leases: Vec<Lease> = stored(release, "leases");
        let mut confirmed = 0;
        for name in ["k1", "k2", "k3"].map(state::lease_name) {
            let lease = leases.iter().find(|it| it.name_any() == name).unwrap();
            let report = crate::state::report_of(lease).unwrap();
            assert_whole(
                &report,
                &lease.annotations()["arcus/report"].parse().unwrap(),
            );
            confirmed += usize::from(report.fences.contains(&lost.id(node)));
        }
        assert_eq!(confirmed, 2);
    }
}

#[test]
fn a_volume_is_still_the_agents_and_keeps_its_kind() {
    for release in RELEASES {
        let disk_bytes = (release > 3).then_some(32 << 20);
        let volume: PersistentVolume = stored(release, "volume");
        assert!(pods::is_ours(&volume));
        assert_eq!(disks::bytes(&volume), disk_bytes);
    }
}

/// An apply replaces the program and its settings one after the other, and can end in between.
#[test]
fn the_settings_open() {
    for release in RELEASES {
        let config: Config = stored(release, "config");
        assert!(config.is_server("k1") && config.fast_failover);
    }
}
