//! What depends on the machine: the prefix length, SELinux, and a stopped keepalived of others.

use crate::common::{CONF, THEIRS, UNIT, converged, fixture, ha, holders, shared};
use crate::plans::separate_managers;
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Fixture, Lab};

#[test]
fn address_without_prefix_length_gives_the_same_files() {
    let clean = r#"{"vip": "10.99.0.100/22", "control-plane": "10.99.0.101/22"}"#;
    let mut fixture = separate_managers(clean);
    for machine in fixture.world.machines.values_mut() {
        let own = &mut machine.interfaces[1].addresses[0];
        *own = own.replace("/24", "/22");
    }
    let mut bare = fixture.clone();
    bare.config = clean.replace("/22", "");
    assert_eq!(
        Lab::<Keepalived>::new(bare.clone()).steps(),
        Lab::<Keepalived>::new(fixture.clone()).steps()
    );

    let mut lab = converged(fixture);
    lab.fixture().config = bare.config;
    assert!(lab.apply().performed().is_empty());
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn address_without_prefix_length_needs_a_place_in_a_network() {
    let code = |fixture| Lab::<Keepalived>::new(fixture).refusal().remove(0).code;
    assert_eq!(
        code(fixture(1, r#"{"vip": "10.99.0.255"}"#)),
        "vip.not-a-host"
    );
    assert_eq!(
        code(fixture(1, r#"{"vip": "10.98.0.5"}"#)),
        "vip.outside-subnet"
    );
    let mut empty = fixture(1, r#"{"vip": "10.98.0.5", "interface": "eth1"}"#);
    let interfaces = &mut empty.world.machine("manage01").interfaces;
    interfaces.push(interfaces[1].clone());
    (interfaces[2].name, interfaces[2].addresses) = ("eth1".into(), vec![]);
    assert_eq!(code(empty), "vip.no-prefix");
}

#[test]
fn only_gateways_with_selinux_run_the_check_from_libexec() {
    const COPY: &str = "/usr/libexec/keepalived/arcus-gateway-check";
    let mut lab = converged(ha());
    for folder in ["/sys/fs/selinux", "/usr/libexec"] {
        lab.world().directory("manage02", folder);
    }
    lab.world()
        .write("manage02", "/sys/fs/selinux/enforce", "1");
    assert!(!lab.bad_checks().is_empty());
    assert!(lab.steps().iter().all(|step| step.disrupts.is_empty()));
    assert_eq!(
        lab.apply().performed(),
        [
            "scripts:manage02",
            "health-selinux:manage02",
            "configure:manage02",
            "run:manage02"
        ]
    );
    assert!(lab.world().text("manage02", CONF).unwrap().contains(COPY));
    let original = lab
        .world()
        .text("manage02", "/etc/keepalived/arcus-gateway-check");
    assert_eq!(lab.world().text("manage02", COPY), original);
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());

    lab.advice("configuration@manage02", COPY, |world| {
        world.write("manage02", COPY, "exit 0")
    })
    .follow();
}

fn stopped() -> Fixture {
    let mut fixture = shared();
    let machine = fixture.world.machine("manage02");
    machine.unit(UNIT).active = false;
    machine.interfaces[1].addresses.truncate(1);
    fixture
}

#[test]
fn stopped_keepalived_of_others_is_kept() {
    let warnings = Lab::<Keepalived>::new(stopped()).plan().unwrap().warnings;
    assert!(
        warnings[0]
            .message
            .contains("(10.99.0.50/24): the plan starts it"),
        "{warnings:?}"
    );
    let lab = converged(stopped());
    let main = lab.world().text("manage02", CONF).unwrap();
    assert!(main.starts_with("include conf.d/*.conf\n"), "{main}");
    assert_eq!(holders(&lab.world()), ["manage01"]);
}

#[test]
fn stopped_keepalived_with_both_addresses_is_replaced_only_with_consent() {
    let risks = |addresses: &str| {
        let mut fixture = stopped();
        let theirs = format!(
            "vrrp_instance VI_1 {{\n unicast_peer {{\n 10.99.0.9\n }}\n virtual_ipaddress {{\n{addresses}\n }}\n}}\n"
        );
        fixture.world.write("manage02", THEIRS, theirs);
        let steps = Lab::<Keepalived>::new(fixture).steps();
        Vec::from_iter(steps.into_iter().flat_map(|step| step.disrupts))
    };
    assert_eq!(risks("10.99.0.50/24\n10.99.0.100/24"), [Disruption::Adopt]);
    assert_eq!(risks("10.99.0.100/24"), []);
}
