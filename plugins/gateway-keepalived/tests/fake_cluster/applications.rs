//! The address prefers gateways whose ingress and mount work, but never over the API.

use crate::common::{self, converged, elect, holders};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::inputs::{AddressPurpose, HealthCheck};
use arcus_sdk::fake::Fixture;

fn with_ingress() -> Fixture {
    common::ha().given(|given| {
        given.requirements.health.push(HealthCheck {
            role: "gateway".into(),
            purpose: AddressPurpose::Applications,
            url: "http://127.0.0.1:9473/ping".into(),
            unit: None,
        });
    })
}

arcus_sdk::properties!(Keepalived, with_ingress);

#[test]
fn keepalived_and_verify_agree_on_the_best_gateway() {
    let lab = converged(with_ingress());
    for (node, fault, holder) in [
        ("manage01", "no-ingress", "manage02"),
        ("manage02", "unhealthy", "manage03"),
        ("manage03", "unhealthy", "manage01"),
        ("manage01", "unhealthy", "manage02"),
    ] {
        (lab.world().machine(node).memory).insert(fault.into(), String::new());
        elect(&mut lab.world());
        assert_eq!(holders(&lab.world()), [holder], "{node} {fault}");
        assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    }
}
