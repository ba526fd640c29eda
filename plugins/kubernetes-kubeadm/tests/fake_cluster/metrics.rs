//! `metrics: true`. The long test `vm` has the real metrics-server.

use crate::common::hardening::SERVING;
use crate::common::{CONFIG, FEW, assert_resumable, faults, installed, with, world};
use crate::edits::edited;
use arcus_kubernetes::fake::finds;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::Lab;

const METRICS: &str = r#"{"version": "1.34.3", "metrics": true}"#;

#[test]
fn the_line_brings_certificates_and_the_server_and_takes_both_away() {
    let mut lab = Lab::<Kubeadm>::new(with(METRICS, world(&FEW)));
    lab.apply();
    assert_eq!(faults(&lab), []);
    assert!(lab.world().at("w1").memory.contains_key(SERVING));
    finds(
        &lab,
        ("metrics", None),
        "does not answer: no endpoints",
        |world| {
            world
                .memory
                .insert("metrics".into(), "metrics|False|no endpoints".into());
        },
    );
    assert_resumable(&edited(METRICS, CONFIG));
    let mut removed = Lab::<Kubeadm>::new(edited(METRICS, CONFIG));
    removed.apply();
    assert!(!removed.world().memory.contains_key("metrics"));
}

#[test]
fn the_server_of_others_stays_and_an_autoscaler_without_one_is_named() {
    let mut lab = installed();
    finds(&lab, ("metrics", None), "a/web gets no metrics", |world| {
        let scaler = serde_json::json!({ "metadata": { "namespace": "a", "name": "web" } });
        world.put_object("autoscaling/v1/horizontalpodautoscalers", scaler);
    });
    lab.world().memory.insert("metrics".into(), "|True|".into());
    assert!(lab.checks().iter().all(|it| it.1.id != "metrics"));
    lab.fixture().config = METRICS.into();
    assert_eq!(lab.refusal()[0].code, "kubernetes.other-metrics");
}
