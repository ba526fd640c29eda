//! Tests that nobody reaches Rainbond without a login: its ports, its gates and its network policies.

use crate::closed::{check, warns};
use crate::common::{bare, foreign, installed, with};
use crate::network::{BUILDS, GATE, admitted};
use crate::operator::PORTS;
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::NetworkInterface;
use arcus_sdk::fake::{Lab, World};

const PROGRAM: &str = "/usr/local/sbin/arcus-rainbond-gate";
const CHECKS: [&str; 6] = [
    "builds",
    "closed-to-pods",
    "gate",
    "policy",
    "port-rules",
    "private-ports",
];

#[track_caller]
fn is_closed(lab: &Lab<Rainbond>) {
    for id in CHECKS {
        let (outcome, detail) = check(lab, id);
        assert_eq!(outcome, Outcome::Passed, "{id}: {detail}");
    }
}

fn add_interface(world: &mut World, node: &str, name: &str, address: &str) {
    world.machine(node).interfaces.push(NetworkInterface {
        name: name.into(),
        up: true,
        mtu: 1450,
        mac: String::new(),
        addresses: vec![address.into()],
    });
}

#[test]
fn a_new_rainbond_is_closed_before_it_starts() {
    let mut lab = Lab::<Rainbond>::new(bare());
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id).expect(id);
    for step in ["close-ports:k2", "gate:k2", "policy:k1"] {
        assert!(place(step) < place("install:k1"), "{step}");
    }
    is_closed(&lab);
    let unit = lab
        .world()
        .text("k2", &format!("/etc/systemd/system/{BUILDS}"));
    assert!(
        unit.unwrap()
            .contains(":9475 10.96.0.7:7070 10.96.0.6:6060\n")
    );
    assert!(lab.world().read("w1", PROGRAM).is_none());
}

#[test]
fn the_ports_close_without_kubernetes_and_without_the_gate() {
    let steps = Lab::<Rainbond>::new(bare()).plan().unwrap().steps;
    let step = |id: &str| steps.iter().find(|it| it.id == id).expect(id);
    let closes = step("close-ports:k1");
    for before in closes.after.iter().map(|id| step(id)).chain([closes]) {
        assert!(before.needs.is_empty() && !before.id.contains("gate"));
        assert!(before.id == closes.id || before.after.is_empty());
    }
}

#[test]
fn without_a_program_the_console_is_closed_and_the_advice_opens_it() {
    let fixture = bare().given(|given| given.artifacts.retain(|it| it != "agent-amd64"));
    let mut lab = Lab::<Rainbond>::new(fixture);
    let warnings = lab.plan().unwrap().warnings;
    let warning = warnings.iter().find(|it| it.code == "rainbond.no-gate");
    assert!(warning.unwrap().message.contains("`machines.trusted`"));
    lab.apply();
    assert_eq!(check(&lab, "private-ports").0, Outcome::Passed);
    assert_eq!(check(&lab, "closed-to-pods").0, Outcome::Passed);
    warns(&lab, "gate", "only the addresses in `machines.trusted`");
    warns(&lab, "builds", "cannot download");

    let without = lab.fixture().clone();
    *lab.fixture() = (without.clone()).given(|given| given.artifacts.push("agent-amd64".into()));
    lab.apply();
    *lab.fixture() = without;
    assert_eq!(lab.apply().performed(), [""; 0]);
    is_closed(&lab);
}

#[test]
fn verify_fails_on_each_open_way_and_its_advice_closes_it() {
    let mut lab = installed("{}");
    let stop = |unit| move |world: &mut World| world.machine("k1").unit(unit).active = false;
    let all = "port 6060 of k1, port 9180 of k1, port 12379 of k1, port 7070 of k1";
    for (name, says, unit) in [
        ("private-ports@k1", all, PORTS),
        ("closed-to-pods", all, PORTS),
        ("port-rules@k1", PORTS, PORTS),
        ("gate@k1", GATE, GATE),
        ("builds@k1", BUILDS, BUILDS),
    ] {
        lab.advice(name, says, stop(unit)).follow();
    }
    for (name, says) in [
        ("policy", "arcus-platform"),
        ("closed-to-pods", "port 8888 of rbd-api-x"),
        (
            "closed-to-pods",
            "port 6060 of the Service rbd-api-websocket",
        ),
    ] {
        let delete = |world: &mut World| drop(world.memory.remove("policy"));
        lab.advice(name, says, delete).follow();
    }
    let ignore = |world: &mut World| {
        world.memory.insert("ignores policies".into(), "".into());
    };
    lab.advice("closed-to-pods", "coredns-k2 reaches port 6060", ignore)
        .by_hand("enforces no network policies", |lab| {
            lab.world().memory.remove("ignores policies");
        })
        .follow();
}

#[test]
fn a_gate_that_does_not_reach_the_console_is_reported() {
    let lab = installed("{}");
    arcus_kubernetes::fake::remember(&mut lab.world(), "k1", "no console", "");
    let (outcome, detail) = check(&lab, "gate");
    assert!(matches!(outcome, Outcome::Pending(_)) && detail.contains("503"));
}

#[test]
fn a_console_that_is_only_slow_does_not_count_as_closed() {
    let lab = installed("{}");
    arcus_kubernetes::fake::remember(&mut lab.world(), "k1", "slow console", "");
    let (outcome, detail) = check(&lab, "private-ports");
    assert!(outcome != Outcome::Passed && detail.contains("port 7070 of k1"));
}

#[test]
fn a_pod_that_reaches_nothing_proves_nothing() {
    let lab = installed("{}");
    let cut =
        |node| arcus_kubernetes::fake::remember(&mut lab.world(), node, "pods are cut off", "");
    cut("k2");
    assert!(check(&lab, "closed-to-pods").1.contains("coredns-w1"));
    cut("w1");
    warns(&lab, "closed-to-pods", "cannot try it");
}

#[test]
fn the_policy_admits_the_tunnels_of_nodes_also_while_one_is_away() {
    let mut lab = Lab::<Rainbond>::new(bare());
    add_interface(&mut lab.world(), "k2", "tunl0", "10.244.7.64/32");
    add_interface(&mut lab.world(), "k2", "cni0", "10.244.7.1/24");
    let virtual_address = "10.99.0.100/24".to_owned();
    for it in &mut lab.world().machine("k1").interfaces {
        it.addresses.push(virtual_address.clone());
    }
    lab.apply();
    let wanted = [
        "10.244.7.64/32",
        "10.99.0.11/32",
        "10.99.0.12/32",
        "10.99.0.21/32",
    ];
    assert_eq!(admitted(&lab.world()), wanted);
    assert!(!lab.world().memory["policy"].contains("Cilium"));

    let policy = |lab: &Lab<Rainbond>| {
        let mut steps = lab.plan().unwrap().steps.into_iter();
        format!("{:?}", steps.find(|it| it.id == "policy-objects:k1"))
    };
    let before = policy(&lab);
    lab.world().machine("k2").reachable = false;
    assert_eq!(policy(&lab), before);

    lab.world().machine("k2").reachable = true;
    lab.world()
        .machine("k2")
        .interfaces
        .retain(|it| it.name != "tunl0");
    add_interface(&mut lab.world(), "k2", "cilium_host", "10.244.8.9/32");
    lab.apply();
    assert_eq!(admitted(&lab.world())[0], "10.244.8.9/32");
    assert!(lab.world().memory["policy"].contains("remote-node"));
}

#[test]
fn a_node_without_the_roles_loses_the_services() {
    let mut lab = installed("{}");
    lab.world().nodes[1].roles = vec!["control-plane".into(), "worker".into()];
    lab.apply();
    for unit in [PORTS, GATE, BUILDS] {
        assert!(!lab.world().at("k2").runs(unit), "{unit}");
    }
    assert!(lab.world().read("k2", PROGRAM).is_none());
}

#[test]
fn a_rainbond_of_others_is_closed_with_consent() {
    let fixture = with(r#"{"existing": true}"#, foreign());
    let mut lab = Lab::<Rainbond>::new(fixture.given(|given| given.offers.gateway = None));
    let asks = |lab: &Lab<Rainbond>| {
        let steps = lab.plan().unwrap().steps.into_iter();
        let risky = steps.filter(|it| it.disrupts.contains(&Disruption::Adopt));
        Vec::from_iter(risky.map(|it| it.id))
    };
    let wanted = [
        "close-ports:rainbond@k1",
        "gate:rainbond@k1",
        "close-ports:rainbond@k2",
        "gate:rainbond@k2",
        "policy:rainbond@k1",
    ];
    assert_eq!(asks(&lab), wanted);
    assert_eq!(check(&lab, "private-ports").0, Outcome::Failed);
    lab.apply();
    is_closed(&lab);
    assert_eq!(asks(&lab), [""; 0]);
}
