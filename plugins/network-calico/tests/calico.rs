//! Calico on a fake cluster: bare nodes, an installed platform, and each part broken.

use arcus_network::fake::{kernel, of};
use arcus_network_calico::Calico;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::{Fact, Probe};
use arcus_sdk::fake::{Fixture, Lab, Trouble, World, with_nodes};
use arcus_sdk::prelude::*;

const MANIFEST: &str = include_str!("../manifest.toml");
const UNIT: &str = "calico.service";
const MEMBERS: [&str; 3] = ["control01", "control02", "worker01"];

/// Nodes without Calico.
fn bare_world() -> World {
    let mut world = World::new();
    for (name, address, roles) in [
        ("control01", "10.99.0.11", &["manage"][..]),
        ("control02", "10.99.0.12", &["manage"]),
        ("worker01", "10.99.0.21", &["compute"]),
        ("storage01", "10.99.0.31", &["storage"]),
    ] {
        world
            .node(name, address, roles)
            .memory
            .insert("ipip".into(), "can be loaded".into());
    }
    kernel(&mut world, "ipip");
    world
}

/// Nodes with Calico. Routes and sessions depend on the nodes whose Calico runs.
fn standing_world() -> World {
    let mut world = bare_world();
    for node in MEMBERS {
        world.machine(node).listen(179, "bird");
        let unit = world.machine(node).unit(UNIT);
        (unit.active, unit.enabled, unit.started) = (true, true, 10);
        let tunl0 = NetworkInterface {
            name: "tunl0".into(),
            up: true,
            mtu: 1480,
            mac: String::new(),
            addresses: vec!["10.244.0.65/32".into()],
        };
        world.machine(node).interfaces.push(tunl0);
    }
    world.now = 100_000;
    world.on_probe(|world, node, probe| {
        let Probe::Routes = probe else { return None };
        let routes = world
            .nodes
            .iter()
            .enumerate()
            .filter(|(_, other)| world.at(&other.name).runs(UNIT));
        let route = |(place, other): (usize, &Node)| {
            let pool = world
                .memory
                .get("pool")
                .map_or("10.244.0.0/16", String::as_str);
            let (to, proto) = (
                pool.replace("0/16", &format!("{}/26", place * 64)),
                "bird".to_owned(),
            );
            if other.name == node {
                Route {
                    to,
                    via: None,
                    dev: String::new(),
                    proto,
                }
            } else {
                Route {
                    to,
                    via: Some(other.address.clone()),
                    dev: "tunl0".into(),
                    proto,
                }
            }
        };
        Some(Fact::Routes(routes.map(route).collect()))
    });
    world.simulate(|world, run| {
        run.matches(["calicoctl", "node", "status"])?;
        let others = world.nodes.iter().filter(|other| other.name != run.node && world.at(&other.name).units.contains_key(UNIT));
        let row = |other: &Node| {
            let (state, info) = if world.at(&other.name).runs(UNIT) { ("up", "Established") } else { ("start", "Connect") };
            format!("| {} | node-to-node mesh | {state} | 10:00:00 | {info} |\n", other.address)
        };
        let rows: String = others.map(row).collect();
        Some(run.prints(format!("Calico process is running.\n\nIPv4 BGP status\n+---+\n| PEER ADDRESS | PEER TYPE | STATE | SINCE | INFO |\n+---+\n{rows}+---+\n")))
    });
    world.simulate(|world, run| {
        run.matches(["calicoctl", "get", "ippool", "-o", "yaml"])?;
        let pool = world
            .memory
            .get("pool")
            .cloned()
            .unwrap_or_else(|| "10.244.0.0/16".into());
        Some(run.prints(format!(
            "items:\n- spec:\n    blockSize: 26\n    cidr: {pool}\n    ipipMode: Always\n"
        )))
    });
    world
}

fn fixture(world: World) -> Fixture {
    Fixture::new(MANIFEST, r#"{"pods": "10.244.0.0/16"}"#, world).given(|given| {
        given.lock_nodes = vec!["control01".into(), "control02".into()];
        given.requirements.pods = Some(PodNodes {
            nodes: MEMBERS.map(str::to_owned).to_vec(),
            cni_directory: "/srv/cni".into(),
            cni_programs: "/srv/cni-bin".into(),
        });
    })
}

fn standing() -> Fixture {
    fixture(standing_world())
}

arcus_sdk::properties!(Calico, standing);

fn with_pods(pods: &str) -> Lab<Calico> {
    let mut fixture = fixture(bare_world());
    fixture.config = format!("{{\"pods\": {pods:?}}}");
    Lab::new(fixture)
}

fn refused(pods: &str) -> Vec<Problem> {
    match with_pods(pods).network_offer() {
        Err(Trouble::Refused(problems)) => problems,
        other => panic!("{pods}: {other:?}"),
    }
}

#[test]
fn offer_has_kind_range_and_installer() {
    let offer = with_pods("10.244.0.0/16").network_offer().unwrap();
    assert_eq!(
        offer,
        NetworkOffer {
            kind: "calico".into(),
            pods: "10.244.0.0/16".into(),
            by_platform: true
        }
    );
    let mut without = fixture(bare_world());
    without.config = "{}".into();
    assert_eq!(
        Lab::<Calico>::new(without).network_offer().unwrap(),
        offer,
        "the settings are optional"
    );
}

#[test]
fn invalid_range_is_refused() {
    for (pods, code, says) in [
        ("10.244.3.0/16", "net.cidr", "an address inside a network"),
        ("10.244.0.0", "net.cidr", "not a network in CIDR"),
        ("fd00::/64", "calico.pods-ipv6", "IPv6"),
        (
            "10.244.0.0/27",
            "calico.pods-too-small",
            "smaller than one block",
        ),
        (
            "10.244.0.0/25",
            "calico.pods-too-small",
            "3 nodes have pods",
        ),
    ] {
        let problems = refused(pods);
        let found = problems
            .iter()
            .find(|problem| problem.code == code && problem.message.contains(says));
        let found = found.unwrap_or_else(|| panic!("{pods}: {problems:?}"));
        assert_eq!(found.pointer.as_deref(), Some("/pods"));
    }
}

#[test]
fn pod_range_is_a_requirement() {
    // So Arcus refuses a range that contains nodes or overlaps another one.
    let requirements = with_pods("10.244.0.0/16").requirements().unwrap();
    let range = AddressRange {
        range: "10.244.0.0/16".into(),
        purpose: "pods".into(),
        pointer: Some("/pods".into()),
    };
    assert_eq!(requirements.ranges, [range]);
}

#[test]
fn range_that_a_node_already_uses_is_refused() {
    let mut world = bare_world();
    let nas = NetworkInterface {
        name: "eth1".into(),
        up: true,
        mtu: 9000,
        mac: "02:11:00:00:00:01".into(),
        addresses: vec!["10.244.8.2/24".into()],
    };
    world.machine("worker01").interfaces.push(nas);
    let route = |to: &str, dev: &str| Route {
        to: to.into(),
        via: Some("10.99.0.1".into()),
        dev: dev.into(),
        proto: "static".into(),
    };
    world.machine("control02").routes = vec![
        route("0.0.0.0/0", "eth0"),
        route("10.244.128.0/17", "eth0"),
        route("10.244.0.65/32", "cali0"),
    ];
    world.machine("control01").listen(179, "zebra");
    let problems = Lab::<Calico>::new(fixture(world)).refusal();
    assert_eq!(
        with_nodes(&problems),
        [
            "calico.port-taken control01",
            "calico.pods-overlap control02",
            "calico.pods-overlap worker01"
        ]
    );
    assert!(
        problems[1].message.contains("10.244.128.0/17") && problems[2].message.contains("eth1"),
        "{problems:?}"
    );
}

#[test]
fn other_pod_network_is_refused() {
    type Leave = fn(&mut World);
    let cases: [(&str, &str, Leave); 3] = [
        ("worker01 has flannel", "flannel.service runs", |world| {
            world.machine("worker01").unit("flannel.service").active = true
        }),
        (
            "worker01 has flannel",
            "10-flannel.conflist exists",
            |world| {
                world.write("worker01", "/srv/cni/10-flannel.conflist", "{}");
            },
        ),
        ("worker01 has midonet", "midolman.service runs", |world| {
            world.machine("worker01").unit("midolman.service").active = true
        }),
    ];
    for (says, how, leave) in cases {
        let mut world = bare_world();
        leave(&mut world);
        let problems = Lab::<Calico>::new(fixture(world)).refusal();
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert_eq!(problems[0].code, "calico.other-network");
        assert!(
            problems[0].message.contains(says) && problems[0].message.contains(how),
            "{problems:?}"
        );
    }
}

#[test]
fn boot_files_of_release_1_are_replaced() {
    let mut lab = Lab::<Calico>::new(fixture(bare_world()));
    let node = MEMBERS[0];
    let files = [
        (
            "/etc/sysctl.d/60-arcus-calico.conf",
            "/etc/sysctl.d/60-arcus-network-calico-net.ipv4.ip_forward.conf",
            "net.ipv4.ip_forward = 1\n",
        ),
        (
            "/etc/modules-load.d/arcus-calico.conf",
            "/etc/modules-load.d/arcus-network-calico-ipip.conf",
            "ipip\n",
        ),
    ];
    for (former, _, text) in files {
        lab.world().write(node, former, text);
    }
    lab.apply();
    for (former, today, text) in files {
        assert_eq!(lab.world().text(node, former), None);
        assert_eq!(lab.world().text(node, today).unwrap(), text);
    }
}

#[test]
fn only_nodes_with_pods_are_prepared() {
    let mut lab = Lab::<Calico>::new(fixture(bare_world()));
    lab.apply();
    for node in MEMBERS {
        assert_eq!(lab.world().at(node).sysctls["net.ipv4.ip_forward"], "1");
        assert!(lab.world().at(node).modules.contains("ipip"));
        assert_eq!(
            lab.world()
                .text(node, "/etc/modules-load.d/arcus-network-calico-ipip.conf")
                .unwrap(),
            "ipip\n"
        );
    }
    assert_eq!(
        lab.world().at("storage01").sysctls["net.ipv4.ip_forward"],
        "0"
    );
}

#[test]
fn kernel_without_ipip_is_a_warning() {
    let mut world = bare_world();
    world.machine("worker01").memory.remove("ipip");
    let mut lab = Lab::<Calico>::new(fixture(world));
    let plan = lab.plan().unwrap();
    assert!(
        !plan
            .steps
            .iter()
            .any(|step| step.id == "load-ipip:worker01")
    );
    assert_eq!(
        plan.warnings
            .iter()
            .map(|warning| (warning.code.as_str(), warning.node.as_deref()))
            .collect::<Vec<_>>(),
        [("calico.no-ipip", Some("worker01"))]
    );
    lab.apply();
    // There is only one warning for several nodes.
    let mut world = bare_world();
    for name in ["control01", "worker01"] {
        world.machine(name).memory.remove("ipip");
    }
    let plan = Lab::<Calico>::new(fixture(world)).plan().unwrap();
    let [warning] = plan.warnings.as_slice() else {
        panic!("{:?}", plan.warnings)
    };
    assert!(
        warning.node.is_none()
            && warning
                .message
                .starts_with("the kernels of control01, worker01 have no IPIP"),
        "{warning:?}"
    );
}

fn checks(world: World) -> Vec<Check> {
    Lab::<Calico>::new(fixture(world)).verify().unwrap().checks
}

#[test]
fn checks_are_unknown_before_calico_is_installed() {
    let mut world = bare_world();
    for says in [
        "calico.service is not installed yet; the platform installs it",
        "cannot check whether calico.service is installed",
    ] {
        let checks = checks(world.clone());
        for node in MEMBERS {
            let check = of(&checks, "running", Some(node));
            assert!(
                check.outcome == Outcome::Unknown && check.detail.contains(says),
                "{check:?}"
            );
        }
        world.machine("worker01").reachable = false;
    }
}

/// Starts the machine if it is off, and its Calico.
fn restart_worker(lab: &mut Lab<Calico>) {
    let mut world = lab.world();
    let machine = world.machine("worker01");
    (machine.reachable, machine.unit(UNIT).active) = (true, true);
    machine.sockets.clear();
    machine.listen(179, "bird");
    machine.interfaces.iter_mut().for_each(|it| it.up = true);
}

#[test]
fn every_broken_part_fails() {
    type Break = fn(&mut World);
    let cases: [(&str, Option<&str>, &str, Break); 8] = [
        ("alone", None, "worker01 has flannel", |world| {
            world.machine("worker01").unit("flannel.service").active = true
        }),
        ("pool", None, "10.0.0.0/16", |world| {
            world.memory.insert("pool".into(), "10.0.0.0/16".into());
        }),
        ("running", Some("worker01"), "does not run", |world| {
            world.machine("worker01").unit(UNIT).active = false
        }),
        (
            "routes",
            Some("control02"),
            "no route to worker01",
            |world| world.machine("worker01").unit(UNIT).active = false,
        ),
        (
            "sessions",
            Some("control01"),
            "no session with worker01",
            |world| world.machine("worker01").unit(UNIT).active = false,
        ),
        ("bgp", Some("control01"), "worker01 refuses", |world| {
            world
                .machine("worker01")
                .sockets
                .retain(|socket| socket.port != 179)
        }),
        (
            "bgp",
            Some("control01"),
            "worker01 does not answer",
            |world| world.machine("worker01").reachable = false,
        ),
        ("tunnel", Some("worker01"), "tunl0 is down", |world| {
            let tunl0 = world
                .machine("worker01")
                .interfaces
                .iter_mut()
                .find(|interface| interface.name == "tunl0");
            tunl0.unwrap().up = false;
        }),
    ];
    for (id, node, says, breaks) in cases {
        let mut world = standing_world();
        breaks(&mut world);
        let checks = checks(world);
        let check = of(&checks, id, node);
        assert!(
            check.outcome == Outcome::Failed && check.detail.contains(says),
            "{says}: {check:?}"
        );
        let mut lab = Lab::<Calico>::new(standing());
        let name = node.map_or(id.into(), |node| format!("{id}@{node}"));
        let advice = lab.advice(&name, says, breaks);
        match id {
            "alone" => advice.by_hand("remove the other network's service", |lab| {
                lab.world()
                    .machine("worker01")
                    .units
                    .remove("flannel.service");
            }),
            "pool" => advice.by_hand("as `pods` in the cluster file", |lab| {
                lab.fixture().config = r#"{"pods": "10.0.0.0/16"}"#.into();
            }),
            "bgp" => advice.by_hand("start Calico on the node", restart_worker),
            "tunnel" => advice
                .by_hand("run `arcus apply`", |lab| drop(lab.apply()))
                .by_hand("`systemctl restart calico` on worker01", restart_worker),
            _ => advice.by_hand("`systemctl restart calico`", restart_worker),
        }
        .follow();
    }
}

#[test]
fn starting_calico_is_pending() {
    let mut world = standing_world();
    let now = world.now;
    for node in MEMBERS {
        world.machine(node).unit(UNIT).started = now - 30;
    }
    // The port opens 20 seconds later.
    world.machine("worker01").sockets.clear();
    world.on_tick(move |world| {
        if world.now == now + 20 {
            world.machine("worker01").listen(179, "bird");
        }
    });
    let checks = checks(world);
    assert_eq!(
        of(&checks, "bgp", Some("control01")).outcome,
        Outcome::Passed
    );
}

#[test]
fn missing_tunnel_only_warns_without_kernel_support() {
    let mut world = standing_world();
    for node in ["worker01", "control02"] {
        world
            .machine(node)
            .interfaces
            .retain(|interface| interface.name != "tunl0");
    }
    world.machine("worker01").memory.remove("ipip");
    let checks = checks(world);
    assert_eq!(
        of(&checks, "tunnel", Some("worker01")).outcome,
        Outcome::Warned
    );
    assert_eq!(
        of(&checks, "tunnel", Some("control02")).outcome,
        Outcome::Failed
    );
}
