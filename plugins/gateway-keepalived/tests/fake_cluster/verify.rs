//! Each check fails when the state that it covers is broken, and its advice works. Drills use the current holder of the address.

use crate::common::{self, AUTH, CONF, UNIT, VIP, converged, elect, fixture, ha, holders};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::checks::{
    AvailabilityCheck, Fault, GoalInput, Observation, Outcome, Verdict,
};
use arcus_sdk::contract::facts::{Fact, Output, Probe, Request, ServiceFact, Vrrp};
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

const WITH_PASSWORD: &str = r#"{"vip": "10.99.0.100/24", "version": 2}"#;

fn settled(fixture: Fixture) -> Lab<Keepalived> {
    let lab = converged(fixture);
    lab.world().pass(100);
    lab
}

fn bad(lab: &Lab<Keepalived>) -> Vec<String> {
    lab.bad_checks().into_iter().map(|(name, _)| name).collect()
}

/// The checks that notice the damage. The advice of each one must work without a manual step.
fn breaks(fixture: Fixture, damage: impl Fn(&mut World)) -> Vec<String> {
    let lab = settled(fixture.clone());
    damage(&mut lab.world());
    let names = bad(&lab);
    for name in &names {
        settled(fixture.clone()).advice(name, "", &damage).follow();
    }
    names
}

/// Adds the address to a node, without an election.
fn holds(world: &mut World, node: &str) {
    world.machine(node).interfaces[1]
        .addresses
        .push("10.99.0.100/24".into());
}

#[test]
fn a_running_keepalived_is_protected_from_the_oom_killer_without_a_restart() {
    let mut lab = settled(ha());
    let node = holders(&lab.world()).remove(0);
    lab.world().remove(
        &node,
        "/etc/systemd/system/keepalived.service.d/oom-arcus-no-restart.conf",
    );
    lab.world()
        .machine(&node)
        .memory
        .insert("oom".into(), "keepalived (7)\n".into());
    assert_eq!(bad(&lab), [format!("oom@{node}")]);
    assert_eq!(
        lab.apply().performed(),
        [format!("oom-unit-0:{node}"), format!("oom:{node}")]
    );
    assert!(bad(&lab).is_empty());
}

#[test]
fn healthy_cluster_passes_all_checks() {
    let lab = converged(ha());
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    let answers = lab
        .checks()
        .into_iter()
        .find(|(name, _)| name == "answers")
        .unwrap()
        .1;
    assert!(
        answers.detail.ends_with("seen from compute01"),
        "{}",
        answers.detail
    );
}

#[test]
fn the_health_names_the_holder_and_what_is_broken() {
    let lab = converged(ha());
    let problems = || {
        let checks = lab.health().unwrap().into_iter();
        Vec::from_iter(
            checks
                .filter(|it| it.outcome != Outcome::Passed)
                .map(|it| it.id),
        )
    };
    assert!(problems().is_empty());
    lab.world().machine("manage03").reachable = false;
    assert_eq!(problems(), ["keepalived"]);
    let holder = lab.health().unwrap().pop().unwrap();
    assert_eq!(holder.detail, "10.99.0.100 is on manage01");
    lab.world().machine("manage02").unit(UNIT).active = false;
    holds(&mut lab.world(), "manage02");
    assert_eq!(problems(), ["keepalived", "keepalived", "one-holder"]);
}

#[test]
fn changed_files_and_services_fail() {
    assert_eq!(
        breaks(ha(), |world| world.machine("manage02").unit(UNIT).enabled =
            false),
        ["keepalived@manage02"]
    );
    let edited = breaks(ha(), |world| world.write("manage02", CONF, "by hand"));
    assert!(
        edited.contains(&"configuration@manage02".into())
            && edited.contains(&"keepalived@manage02".into()),
        "{edited:?}"
    );
    let check = "/etc/keepalived/arcus-gateway-check";
    assert!(
        breaks(ha(), |world| world.remove("manage03", check))
            .contains(&"configuration@manage03".into())
    );
    // The script is not executable.
    let check = breaks(ha(), |world| {
        let text = world.text("manage03", check).unwrap();
        world.write("manage03", check, text);
    });
    assert_eq!(check, ["configuration@manage03", "keepalived@manage03"]);
}

#[test]
fn other_machine_with_the_router_id_fails() {
    let heard = |world: &mut World, node: &str| {
        let text = world.text(node, CONF).unwrap();
        let number = text
            .lines()
            .find_map(|line| line.trim().strip_prefix("virtual_router_id "))
            .unwrap()
            .parse()
            .unwrap();
        world.machine(node).heard.insert(
            "eth0".into(),
            vec![Vrrp {
                source: "10.99.0.14".into(),
                router_id: number,
                priority: 110,
            }],
        );
    };
    let sender = " is also used by 10.99.0.14 (priority 110), heard on manage02";
    settled(ha())
        .advice("unlisted", sender, |world| heard(world, "manage02"))
        .by_hand("stop keepalived on the other machine", |lab| {
            assert_eq!(lab.bad_checks()[0].1.outcome, Outcome::Failed);
            lab.world().machine("manage02").heard.clear();
        })
        .follow();
    settled(ha())
        .advice("unlisted", "heard on manage03", |world| {
            heard(world, "manage03")
        })
        .by_hand("set another `vrid`", |lab| {
            assert_eq!(bad(lab), ["unlisted"]);
            lab.fixture().config = common::HA.replace('}', r#", "vrid": 7}"#);
        })
        .follow();
}

#[test]
fn changed_password_fails() {
    assert_eq!(bad(&converged(fixture(2, WITH_PASSWORD))), [""; 0]);
    let names = breaks(fixture(2, WITH_PASSWORD), |world| {
        world.write("manage02", AUTH, "another")
    });
    assert_eq!(names, ["configuration@manage02", "keepalived@manage02"]);
}

#[test]
fn address_without_holder_fails() {
    let names = breaks(ha(), |world| {
        for node in ["manage01", "manage02", "manage03"] {
            world.machine(node).unit(UNIT).active = false;
        }
        world.pass(1);
    });
    assert_eq!(
        names,
        [
            "keepalived@manage01",
            "keepalived@manage02",
            "keepalived@manage03",
            "one-holder",
            "right-holder",
            "answers"
        ]
    );
}

#[test]
fn two_holders_fail() {
    // With different passwords, both nodes stay master.
    let says = "10.99.0.100 is on manage01 and manage02; see `journalctl -u keepalived` on them";
    settled(fixture(2, WITH_PASSWORD))
        .advice("one-holder", says, |world| {
            world.write("manage02", AUTH, "another");
            (world.machine("manage02").unit(UNIT).loaded).insert(AUTH.into(), b"another".to_vec());
            world.pass(1);
            assert_eq!(holders(world), ["manage01", "manage02"]);
        })
        .follow();
    // Two holders are wrong, even if another gateway does not answer.
    let lab = converged(ha());
    holds(&mut lab.world(), "manage02");
    lab.world().machine("manage03").reachable = false;
    let found = lab.bad_checks();
    assert!(
        found
            .iter()
            .any(|(name, check)| name == "configuration@manage03"
                && check.outcome == Outcome::Unknown)
    );
}

#[test]
fn holder_that_is_not_the_best_fails() {
    // The first gateway is healthy again, but its keepalived does not take the address back.
    let damage = |world: &mut World| {
        let text = "vrrp_version 3\nvirtual_router_id 1\npriority 1\nweight 0\nvirtual_ipaddress {\n10.99.0.100/24\n";
        (world.machine("manage01").unit(UNIT).loaded).insert(CONF.into(), text.into());
        world.pass(1);
        assert_eq!(holders(world).len(), 2);
        world.machine("manage01").unit(UNIT).active = false;
        world.pass(1);
    };
    let says = "manage02 has 10.99.0.100, but manage01 should have it";
    converged(ha())
        .advice("right-holder", says, damage)
        .follow();
}

#[test]
fn best_healthy_gateway_is_the_right_holder() {
    let lab = converged(ha());
    lab.world()
        .machine("manage01")
        .memory
        .insert("unhealthy".into(), String::new());
    lab.world().pass(1);
    assert_eq!(holders(&lab.world()), ["manage02"]);
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
    for node in ["manage02", "manage03"] {
        lab.world()
            .machine(node)
            .memory
            .insert("unhealthy".into(), String::new());
    }
    lab.world().pass(1);
    assert_eq!(holders(&lab.world()), ["manage01"]);
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn other_machine_that_answers_fails() {
    let mut lab = converged(ha());
    lab.world().on_probe(|world, _, probe| match probe {
        Probe::Neighbour(_) => Some(Fact::Neighbour(Some(world.memory.get("other")?.clone()))),
        _ => None,
    });
    let mac = "02:aa:00:00:00:01";
    lab.advice("answers", mac, |world| {
        drop(world.memory.insert("other".into(), mac.into()))
    })
    .by_hand("remove the address from it", |lab| {
        assert_eq!(bad(lab), ["answers"]);
        lab.world().memory.remove("other");
    })
    .follow();
}

#[test]
fn unreachable_gateways_are_unknown() {
    let lab = converged(ha());
    lab.world().machine("manage03").reachable = false;
    let found: Vec<(String, Outcome)> = lab
        .bad_checks()
        .into_iter()
        .map(|(name, check)| (name, check.outcome))
        .collect();
    let unknown = |name: &str| (name.to_owned(), Outcome::Unknown);
    assert_eq!(
        found,
        [
            unknown("configuration@manage03"),
            unknown("keepalived@manage03"),
            unknown("one-holder"),
            unknown("right-holder")
        ]
    );
    // No other node answers, so a gateway without the address is asked.
    let lab = converged(ha());
    for node in ["compute01", "storage01"] {
        lab.world().machine(node).reachable = false;
    }
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn drills_stop_the_current_holder() {
    let lab = converged(ha());
    let faults = |lab: &Lab<Keepalived>| {
        lab.drills()
            .unwrap()
            .into_iter()
            .map(|drill| {
                (
                    drill.id.clone(),
                    drill.fault.clone(),
                    drill.monitors[0].at_most_ms,
                )
            })
            .collect::<Vec<_>>()
    };
    let wanted = |node: &str| {
        vec![
            (
                "vip-stop".to_owned(),
                Fault::Stop((node.to_owned(), UNIT.to_owned())),
                300,
            ),
            (
                "vip-isolate".to_owned(),
                Fault::Isolate((node.to_owned(), 10)),
                1200,
            ),
            ("vip-power".to_owned(), Fault::Power(node.to_owned()), 1200),
        ]
    };
    assert_eq!(faults(&lab), wanted("manage01"));
    lab.world().machine("manage01").unit(UNIT).active = false;
    lab.world().pass(1);
    assert_eq!(faults(&lab), wanted("manage02"));
    // The monitor connects to the users' port if it answers, otherwise to SSH.
    let check = |lab: &Lab<Keepalived>| lab.drills().unwrap()[0].monitors[0].check.clone();
    assert_eq!(check(&lab), AvailabilityCheck::Connect((VIP.into(), 22)));
    lab.world().machine("manage02").listen(80, "rbd-gateway");
    assert_eq!(check(&lab), AvailabilityCheck::Connect((VIP.into(), 80)));
    let monitor = &lab.drills().unwrap()[0].monitors[0];
    assert_eq!((monitor.observer.as_str(), monitor.every_ms), ("local", 20));
    // Killing the gateway process needs an open users' port, because SSH answers without it.
    let kill = lab
        .drills()
        .unwrap()
        .into_iter()
        .find(|drill| drill.id == "gateway-kill")
        .expect("no drill kills the gateway process");
    assert_eq!(
        kill.fault,
        Fault::Kill(("manage02".into(), "rbd-gateway.service".into()))
    );
    assert_eq!(
        (&kill.monitors[0].check, kill.monitors[0].at_most_ms),
        (&AvailabilityCheck::Connect((VIP.into(), 80)), 7200)
    );

    let slow = converged(fixture(2, WITH_PASSWORD));
    assert_eq!(
        slow.drills()
            .unwrap()
            .iter()
            .map(|drill| drill.monitors[0].at_most_ms)
            .collect::<Vec<_>>(),
        [1500, 4000, 4000]
    );
}

#[test]
fn drills_need_two_gateways_and_all_answers() {
    assert!(
        converged(Fixture::new(common::MANIFEST, common::HA, common::world(1)))
            .drills()
            .unwrap()
            .is_empty()
    );
    let lab = converged(ha());
    lab.world().machine("manage03").reachable = false;
    assert!(
        matches!(lab.drills(), Err(Trouble::Refused(problems)) if problems[0].code == "node.unreachable")
    );
    let lab = Lab::<Keepalived>::new(ha());
    assert!(
        matches!(lab.drills(), Err(Trouble::Refused(problems)) if problems[0].code == "vip.holders")
    );
    elect(&mut lab.world());
}

/// The plugin's result for the goal of a drill, with observations from all nodes except `without`.
fn recovered(lab: &Lab<Keepalived>, without: &str) -> Verdict {
    let world = lab.world().clone();
    let drill = converged(ha()).drills().unwrap().remove(0);
    let step = &drill.during_fault[0];
    let requests: Vec<Request> = step
        .goal
        .as_ref()
        .unwrap()
        .requests
        .iter()
        .filter(|request| request.node != without)
        .cloned()
        .collect();
    let seen: Vec<Observation> = requests
        .into_iter()
        .map(|request| {
            let machine = world.at(&request.node);
            let fact = match &request.probe {
                Probe::Interfaces => Fact::Interfaces(machine.interfaces.clone()),
                Probe::Service(_) => {
                    let active = machine.runs(UNIT);
                    Fact::Service(Some(ServiceFact {
                        active,
                        enabled: true,
                        masked: false,
                        blocked: false,
                        failed: false,
                        since_s: 9,
                        stale: false,
                    }))
                }
                Probe::Query(_) => {
                    let status = i32::from(machine.memory.contains_key("unhealthy"));
                    Fact::Query(Output {
                        status,
                        stdout: vec![],
                        stderr: vec![],
                        truncated: false,
                    })
                }
                other => panic!("{other:?}"),
            };
            Observation {
                request,
                answer: Ok(fact),
            }
        })
        .collect();
    let goal = GoalInput {
        step: step.id.clone(),
        expect: String::new(),
        observations: (0..seen.len() as u32).collect(),
    };
    arcus_sdk::guest::evaluate_goals::<Keepalived>(lab.input(), vec![goal], seen).remove(0)
}

#[test]
fn drill_ends_when_the_best_gateway_has_the_address() {
    let lab = converged(ha());
    let unmet = |verdict: Verdict| match verdict {
        Verdict::Unmet(what) => what,
        other => panic!("{other:?}"),
    };
    assert_eq!(recovered(&lab, ""), Verdict::Met);
    // After a stop, the next gateway is the best one that runs.
    lab.world().machine("manage01").unit(UNIT).active = false;
    assert_eq!(
        unmet(recovered(&lab, "")),
        "manage01 has 10.99.0.100, but manage02 should have it"
    );
    lab.world().pass(1);
    assert_eq!(recovered(&lab, ""), Verdict::Met);
    // After the start, the address needs some time to return.
    lab.world().machine("manage01").unit(UNIT).active = true;
    assert_eq!(
        unmet(recovered(&lab, "")),
        "manage02 has 10.99.0.100, but manage01 should have it"
    );
    lab.world().pass(1);
    assert_eq!(recovered(&lab, ""), Verdict::Met);
    // During an isolation, only the other gateways are asked.
    assert_eq!(
        unmet(recovered(&lab, "manage01")),
        "no gateway has 10.99.0.100"
    );
    holds(&mut lab.world(), "manage02");
    assert_eq!(recovered(&lab, "manage01"), Verdict::Met);
    assert_eq!(
        unmet(recovered(&lab, "")),
        "manage01 and manage02 have 10.99.0.100; see `journalctl -u keepalived` on them"
    );
    lab.world().pass(1);
    // An unhealthy gateway is not the best one.
    lab.world()
        .machine("manage01")
        .memory
        .insert("unhealthy".into(), String::new());
    assert_eq!(
        unmet(recovered(&lab, "")),
        "manage01 has 10.99.0.100, but manage02 should have it"
    );
}

#[test]
fn kill_drill_ends_when_a_healthy_gateway_has_the_address() {
    let lab = converged(ha());
    lab.world().machine("manage01").listen(80, "rbd-gateway");
    let kill = lab
        .drills()
        .unwrap()
        .into_iter()
        .find(|drill| drill.id == "gateway-kill")
        .unwrap();
    assert!(lab.missing(&kill.during_fault).is_empty());
    lab.world()
        .machine("manage01")
        .memory
        .insert("unhealthy".into(), String::new());
    assert_eq!(
        lab.missing(&kill.during_fault),
        ["manage01 has 10.99.0.100, but manage02 should have it"]
    );
    lab.world().pass(1);
    assert!(
        lab.missing(&kill.during_fault).is_empty(),
        "the best healthy gateway has the address"
    );
    lab.world().machine("manage01").memory.remove("unhealthy");
    assert_eq!(
        lab.missing(&kill.during_fault),
        ["manage02 has 10.99.0.100, but manage01 should have it"],
        "the address has not returned yet"
    );
}
