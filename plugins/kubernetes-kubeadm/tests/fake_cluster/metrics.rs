//! `metrics: true`. The long test `vm` has the real metrics-server.

use crate::common::hardening::SERVING;
use crate::common::{CONFIG, FEW, assert_resumable, faults, installed, only, with, world};
use crate::edits::edited;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Lab, World};

const METRICS: &str = r#"{"version": "1.34.3", "metrics": true}"#;

/// Owner, availability and message of the APIService.
fn report(world: &mut World, state: &str) {
    world.memory.insert("metrics".into(), state.into());
}

#[test]
fn the_line_brings_certificates_and_the_server_and_takes_both_away() {
    let mut lab = Lab::<Kubeadm>::new(with(METRICS, world(&FEW)));
    lab.apply();
    assert_eq!(faults(&lab), []);
    assert!(lab.world().at("w1").memory.contains_key(SERVING));
    let fail = |world: &mut World| report(world, "metrics|False|no endpoints");
    only(&mut lab, "metrics", "does not answer: no endpoints", fail)
        .by_hand("correct what stops metrics-server", |lab| {
            report(&mut lab.world(), "metrics|True|")
        })
        .follow();
    let delete = |world: &mut World| drop(world.memory.remove("metrics"));
    only(&mut lab, "metrics", "is not installed", delete).follow();
    assert_resumable(&edited(METRICS, CONFIG));
    let mut removed = Lab::<Kubeadm>::new(edited(METRICS, CONFIG));
    removed.apply();
    assert!(!removed.world().memory.contains_key("metrics"));
}

#[test]
fn the_server_of_others_stays_and_an_autoscaler_without_one_is_named() {
    let mut lab = installed();
    only(&mut lab, "metrics", "a/web gets no metrics", |world| {
        let scaler = serde_json::json!({ "metadata": { "namespace": "a", "name": "web" } });
        world.put_object("autoscaling/v1/horizontalpodautoscalers", scaler);
    })
    .by_hand("write `metrics: true`", |lab| {
        lab.fixture().config = METRICS.into()
    })
    .follow();
    report(&mut lab.world(), "|True|");
    assert_eq!(lab.refusal()[0].code, "kubernetes.other-metrics");
    lab.fixture().config = CONFIG.into();
    assert!(lab.checks().iter().all(|it| it.1.id != "metrics"));
}
