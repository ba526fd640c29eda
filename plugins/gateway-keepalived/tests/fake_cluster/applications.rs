//! The address prefers gateways whose ingress and mount work, but never over the API.

use crate::common::{self, converged, elect, holders};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::inputs::{AddressPurpose, AgentOffer, HealthCheck};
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

#[test]
fn further_addresses_come_with_a_reload_unless_they_are_taken() {
    let mut lab = converged(with_ingress());
    let mut refusal = |addresses: &str| {
        let addresses = vec![addresses.into()];
        lab.fixture().given.offers.agent = Some(AgentOffer {
            disks: false,
            addresses,
        });
        lab.world()
            .machine("manage01")
            .neighbours
            .insert("10.99.0.109".into(), "02:aa:00:00:00:01".into());
        lab.plan()
            .err()
            .map(|it| it.to_string())
            .unwrap_or_default()
    };
    assert!(refusal("10.99.0.101-10.99.0.110").contains("already has 10.99.0.109"));
    assert!(refusal("10.98.0.1").contains("is not in 10.99.0.0/24"));
    assert_eq!(refusal("10.99.0.101"), "");
    assert!(lab.step("run:manage01").disrupts.is_empty());
    lab.apply();
    let text = lab.world().text("manage02", common::CONF).unwrap();
    assert!(
        text.contains("_excluded {\n        10.99.0.101 dev "),
        "{text}"
    );
}
