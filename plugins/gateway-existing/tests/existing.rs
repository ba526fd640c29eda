//! The plugin on the fake cluster. The lab suite `firewalls` runs it with a real HAProxy.

use arcus_gateway_existing::Existing;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Fixture, Lab, Package, World};
use arcus_sdk::prelude::*;

const UNIT: &str = "arcus-api-route.service";

/// `lost` in the memory of a machine: its requests through the load balancer get no answer.
fn with(nodes: &[(&str, &str)], address: &str) -> Fixture {
    let mut world = World::new();
    for (last, (name, role)) in (1..).zip(nodes) {
        world.node(name, &format!("10.0.0.{last}"), &[role]);
    }
    world.offers(Package::new("curl", "7"));
    world.offers(Package::new("iptables", "1"));
    world.simulate(|world, run| {
        let machine = world.at(&run.node);
        Some(match run.argv[0].as_str() {
            "iptables" if machine.runs(UNIT) => {
                run.prints("-A ARCUS-API -j DNAT --to-destination 10.0.0.1\n")
            }
            "curl" if machine.memory.contains_key("lost") => {
                run.fails(28, "curl: (28) timed out\n")
            }
            "curl" => run.prints("200"),
            _ => run.fails(1, ""),
        })
    });
    let config = format!(r#"{{"address": "{address}"}}"#);
    Fixture::new(include_str!("../manifest.toml"), config, world).given(|given| {
        given.requirements.health = vec![HealthCheck {
            role: "control-plane".into(),
            purpose: AddressPurpose::ControlPlane,
            url: "https://127.0.0.1:6443/readyz".into(),
            unit: None,
        }];
        given.requirements.pods = Some(PodNodes {
            nodes: nodes.iter().map(|(name, _)| (*name).into()).collect(),
            ..PodNodes::default()
        });
    })
}

const NODES: [(&str, &str); 3] = [
    ("k1", "control-plane"),
    ("k2", "control-plane"),
    ("w1", "worker"),
];

fn bare() -> Fixture {
    with(&NODES, "lb.example")
}

arcus_sdk::properties!(Existing, bare);

#[test]
fn only_control_planes_bypass_the_load_balancer_and_prefer_their_own_api() {
    let mut lab = Lab::<Existing>::new(bare());
    lab.apply();
    let unit = |node: &str| {
        lab.world()
            .text(node, &format!("/etc/systemd/system/{UNIT}"))
    };
    assert!(
        unit("k2")
            .unwrap()
            .contains(" lb.example 6443 /readyz 10.0.0.2 10.0.0.1\n")
    );
    assert_eq!(unit("w1"), None);
}

#[test]
fn backends_need_not_reach_themselves_but_somebody_must_get_an_answer() {
    let outcome = |nodes: &[(&str, &str)], lost: &[&str]| {
        let mut lab = Lab::<Existing>::new(with(nodes, "lb.example"));
        lab.apply();
        for node in lost {
            lab.world()
                .machine(node)
                .memory
                .insert("lost".into(), String::new());
        }
        let checks = lab.verify().unwrap().checks;
        assert_eq!(lab.health().unwrap().last(), checks.last());
        checks
            .into_iter()
            .find(|it| it.id == "api")
            .unwrap()
            .outcome
    };
    assert_eq!(outcome(&NODES, &["k1", "k2"]), Outcome::Passed);
    assert_eq!(outcome(&NODES[..2], &["k1"]), Outcome::Passed);
    assert!(matches!(outcome(&NODES, &["w1"]), Outcome::Pending(_)));
    assert!(matches!(
        outcome(&NODES[..2], &["k1", "k2"]),
        Outcome::Pending(_)
    ));
    assert_eq!(outcome(&NODES[..1], &["k1"]), Outcome::Warned);
}

#[test]
fn the_advice_restores_the_route_and_the_load_balancer() {
    let mut lab = Lab::<Existing>::new(bare());
    lab.apply();
    lab.advice("route@k1", "does not run", |world| {
        world.machine("k1").unit(UNIT).active = false
    })
    .follow();
    let lose =
        |world: &mut World| drop((world.machine("w1").memory).insert("lost".into(), String::new()));
    lab.advice("api@w1", "timed out", lose)
        .by_hand("forward TCP port 6443", |lab| {
            lab.world().machine("w1").memory.clear()
        })
        .follow();
}

#[test]
fn a_node_is_no_load_balancer() {
    let refused = Lab::<Existing>::new(with(&NODES, "10.0.0.3"))
        .gateway_offer()
        .unwrap_err();
    assert!(
        refused.to_string().contains("balancer.is-node"),
        "{refused}"
    );
}

/// The plugin for Kubernetes moves the API to a new address.
#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Applied, Table, Unchanged, change, each, json};
    let fixture = |config: &str| {
        let mut fixture = bare();
        fixture.config = config.into();
        fixture
    };
    let offered = Unchanged("only other plugins use it, from the offer");
    Table::<Existing>::new(json!({ "address": "lb.example" }), fixture).check([
        change("/address", "one.example", "two.example", Applied),
        change("/address", "one.example", "two.example", offered)
            .with("/control-plane", "api.example"),
        each("/control-plane", "one.example", "two.example", Applied),
    ]);
}
