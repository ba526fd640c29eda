//! MidoNet on a fake cluster: a complete installation, and each part missing.

use arcus_network_midonet::Midonet;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::fake::{Advice, Fixture, Lab, Trouble, World};
use arcus_sdk::prelude::*;

const MANIFEST: &str = include_str!("../manifest.toml");
const CONFIG: &str = r#"{
    "zookeeper": ["10.99.0.51", "10.99.0.52", "10.99.0.53"], "cassandra": ["10.99.0.54"],
    "api": "http://10.99.0.55:8080/midonet-api", "keystone": "http://10.99.0.56:5000/v3" }"#;
const CNI: &str = "/srv/cni/10-midonet.conf";
const CONF: &str = r#"{ "name": "midonet", "type": "midonet-cni", "mtu": 1454,
    "midonet_api": { "url": "http://10.99.0.55:8080/midonet-api", "provider_router_id": "5a7c" } }"#;
const PROGRAM: &str = "/srv/cni-bin/midonet-cni";
const AGENT: &str = "midolman.service";
const MEMBERS: [&str; 3] = ["control01", "worker01", "worker02"];
const HOSTS: [&str; 5] = [
    "control01",
    "worker01",
    "worker02",
    "network01",
    "network02",
];

/// Bare nodes, and the operator's servers, which are not in the cluster file.
fn bare_world() -> World {
    let mut world = World::new();
    for (name, address, roles) in [
        ("control01", "10.99.0.11", &["control-plane"][..]),
        ("worker01", "10.99.0.21", &["worker"]),
        ("worker02", "10.99.0.22", &["worker"]),
        ("network01", "10.99.0.41", &["network"]),
        ("network02", "10.99.0.42", &["network"]),
        ("outside", "10.99.0.50", &[]),
    ] {
        world.node(name, address, roles);
    }
    // A machine that is not in the cluster file.
    world.nodes.retain(|node| node.name != "outside");
    let outside = world.machine("outside");
    let address = |last: u8| NetworkInterface {
        name: format!("eth{last}"),
        up: true,
        mtu: 1500,
        mac: String::new(),
        addresses: vec![format!("10.99.0.{last}/24")],
    };
    outside.interfaces.extend((51..=56).map(address));
    world.simulate(|world, run| {
        run.matches(["modinfo", "-F", "filename", "openvswitch"])?;
        let has = world.at(&run.node).memory.contains_key("openvswitch");
        Some(if has {
            run.prints("/lib/modules/openvswitch.ko\n")
        } else {
            run.fails(1, "modinfo: ERROR: Module openvswitch not found.\n")
        })
    });
    world.simulate(|world, run| {
        let [url] = run.matches([
            "curl",
            "-sS",
            "--max-time",
            "5",
            "-o",
            "/dev/null",
            "-w",
            "%{http_code}",
        ])?
        else {
            return None;
        };
        Some(match world.memory.get(url) {
            Some(code) => run.prints(code.clone()),
            None => Output {
                status: 7,
                stdout: b"000".to_vec(),
                ..run.fails(7, "curl: (7) Failed to connect\n")
            },
        })
    });
    world.simulate(|world, run| {
        let [address] = &run.matches(["nc", "-w", "3"])?[..1] else {
            return None;
        };
        assert_eq!(run.stdin, b"ruok");
        Some(run.prints(world.memory.get(address).cloned().unwrap_or_default()))
    });
    world
}

fn standing_world() -> World {
    let mut world = bare_world();
    for port in [2181, 9042, 8080, 5000] {
        world.machine("outside").listen(port, "java");
    }
    for address in ["10.99.0.51", "10.99.0.52", "10.99.0.53"] {
        world.memory.insert(address.into(), "imok".into());
    }
    world
        .memory
        .insert("http://10.99.0.55:8080/midonet-api".into(), "401".into());
    world
        .memory
        .insert("http://10.99.0.56:5000/v3".into(), "200".into());
    for node in HOSTS {
        world
            .machine(node)
            .memory
            .insert("openvswitch".into(), "can be loaded".into());
        let unit = world.machine(node).unit(AGENT);
        (unit.active, unit.enabled, unit.started) = (true, true, 10);
    }
    for node in MEMBERS {
        world.write(node, CNI, CONF);
        world.write(node, PROGRAM, "program");
        world.machine(node).files.get_mut(PROGRAM).unwrap().mode = 0o755;
    }
    world
}

fn fixture(world: World) -> Fixture {
    Fixture::new(MANIFEST, CONFIG, world).given(|given| {
        given.lock_nodes = vec!["control01".into()];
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

arcus_sdk::properties!(Midonet, standing);

fn refused(world: World) -> Vec<Problem> {
    Lab::<Midonet>::new(fixture(world)).refusal()
}

#[test]
fn platform_must_not_install_the_network() {
    let offer = Lab::<Midonet>::new(fixture(bare_world()))
        .network_offer()
        .unwrap();
    assert_eq!(
        offer,
        NetworkOffer {
            kind: "midonet".into(),
            pods: "172.16.0.0/16".into(),
            by_platform: false
        }
    );
}

#[test]
fn invalid_settings_are_refused() {
    for (from, to, code, pointer) in [
        (
            r#""10.99.0.51", "10.99.0.52""#,
            r#""10.99.0.52""#,
            "midonet.zookeeper-count",
            "/zookeeper",
        ),
        (
            r#""10.99.0.51", "10.99.0.52", "#,
            "",
            "midonet.zookeeper-count",
            "/zookeeper",
        ),
        (
            "http://10.99.0.55",
            "ftp://10.99.0.55",
            "midonet.url",
            "/api",
        ),
        (
            "{",
            r#"{ "pods": "172.30.0.0/28", "#,
            "midonet.pods-too-small",
            "/pods",
        ),
    ] {
        let mut fixture = fixture(bare_world());
        fixture.config = CONFIG.replacen(from, to, 1);
        let Err(Trouble::Refused(problems)) = Lab::<Midonet>::new(fixture).requirements() else {
            panic!("{code}: accepted")
        };
        assert_eq!(
            problems
                .iter()
                .map(|problem| (problem.code.as_str(), problem.pointer.as_deref()))
                .collect::<Vec<_>>(),
            [(code, Some(pointer))]
        );
    }
}

#[test]
fn all_missing_parts_are_reported_at_once() {
    let problems = refused(bare_world());
    // Nodes with the same problem share one message.
    let (hosts, members) = (
        "control01, worker01, worker02, network01, network02: ",
        "control01, worker01, worker02: ",
    );
    let said: Vec<_> = problems
        .iter()
        .map(|problem| {
            (
                problem.code.strip_prefix("midonet.").unwrap(),
                problem.message.as_str(),
            )
        })
        .collect();
    for (code, begins) in [
        ("agent", hosts),
        ("switch", hosts),
        ("zookeeper-reached", hosts),
        ("cassandra-reached", hosts),
        ("api-reached", hosts),
        ("cni", members),
        ("cni-program", members),
        ("zookeeper", "ZooKeeper at 10.99.0.53"),
        ("api", "http://10.99.0.55:8080/midonet-api does not answer"),
        ("keystone", "http://10.99.0.56:5000/v3 does not answer"),
    ] {
        assert!(
            said.iter()
                .any(|(known, message)| *known == code && message.starts_with(begins)),
            "{code}: {said:#?}"
        );
    }
    assert_eq!(problems.len(), 12, "{said:#?}");
    assert!(
        problems
            .iter()
            .all(|problem| problem.help.as_ref().is_some_and(|help| !help.is_empty())),
        "{problems:#?}"
    );
}

#[test]
fn complete_installation_needs_no_change() {
    let mut lab = Lab::<Midonet>::new(fixture(standing_world()));
    assert!(lab.plan().unwrap().warnings.is_empty());
    let report = lab.converge().unwrap();
    assert!(
        report.is_done() && report.performed().is_empty(),
        "{report:?}"
    );
}

/// Does the manual step of this check. Arcus installs no part of MidoNet.
fn install(id: &str, node: &str, advice: Advice<'_, Midonet>) {
    let whole = standing_world();
    let (words, step): (_, &dyn Fn(&mut World)) = match id {
        "agent" => ("`systemctl enable --now midolman`", &|world| {
            world.machine(node).units.clone_from(&whole.at(node).units);
        }),
        "switch" => ("install a kernel", &|world| {
            (world.machine(node).memory).insert("openvswitch".into(), String::new());
        }),
        "cni" => ("copy 10-midonet.conf to worker01", &|world| {
            world.write(node, CNI, CONF)
        }),
        "cni-program" => ("with mode 0755", &|world| {
            world.write(node, PROGRAM, "program");
            world.machine(node).files.get_mut(PROGRAM).unwrap().mode = 0o755;
        }),
        // The servers outside the cluster.
        _ => ("start ", &|world| {
            *world.machine("outside") = whole.at("outside").clone();
            world.memory.clone_from(&whole.memory);
        }),
    };
    advice.by_hand(words, |lab| step(&mut lab.world())).follow();
}

#[test]
fn each_missing_part_is_refused_and_fails() {
    type Break = fn(&mut World);
    let cases: [(&str, Option<&str>, &str, Break); 17] = [
        (
            "agent",
            Some("network02"),
            "there is no midolman.service",
            |world| drop(world.machine("network02").units.remove(AGENT)),
        ),
        ("agent", Some("worker01"), "does not run", |world| {
            world.machine("worker01").unit(AGENT).active = false
        }),
        ("agent", Some("worker01"), "not started at boot", |world| {
            world.machine("worker01").unit(AGENT).enabled = false
        }),
        (
            "switch",
            Some("worker01"),
            "no module openvswitch",
            |world| drop(world.machine("worker01").memory.remove("openvswitch")),
        ),
        (
            "zookeeper-reached",
            Some("worker01"),
            "10.99.0.52:2181 does not answer",
            |world| {
                world
                    .machine("outside")
                    .interfaces
                    .retain(|interface| interface.name != "eth52");
            },
        ),
        (
            "cassandra-reached",
            Some("worker01"),
            "10.99.0.54:9042 refuses connections",
            |world| {
                world
                    .machine("outside")
                    .sockets
                    .retain(|socket| socket.port != 9042);
            },
        ),
        (
            "api-reached",
            Some("worker01"),
            "10.99.0.55:8080 refuses connections",
            |world| {
                world
                    .machine("outside")
                    .sockets
                    .retain(|socket| socket.port != 8080);
            },
        ),
        ("api", None, "answers 503", |world| {
            drop(
                world
                    .memory
                    .insert("http://10.99.0.55:8080/midonet-api".into(), "503".into()),
            )
        }),
        ("keystone", None, "does not answer: curl: (7)", |world| {
            drop(world.memory.remove("http://10.99.0.56:5000/v3"))
        }),
        ("zookeeper", None, "does not answer imok", |world| {
            drop(world.memory.remove("10.99.0.53"))
        }),
        ("cni", Some("worker01"), "there is no", |world| {
            world.remove("worker01", CNI)
        }),
        // The published example.
        ("cni", Some("worker01"), "is not valid JSON", |world| {
            world.write("worker01", CNI, CONF.replace("1454", "1454\""))
        }),
        (
            "cni",
            Some("worker01"),
            "has the type \"calico\"",
            |world| world.write("worker01", CNI, CONF.replace("midonet-cni", "calico")),
        ),
        ("cni", Some("worker01"), "has the API", |world| {
            world.write("worker01", CNI, CONF.replace("8080", "8181"))
        }),
        ("cni", Some("worker01"), "no provider_router_id", |world| {
            world.write("worker01", CNI, CONF.replace("5a7c", ""))
        }),
        (
            "cni-program",
            Some("worker01"),
            "is not executable",
            |world| world.remove("worker01", PROGRAM),
        ),
        (
            "cni-program",
            Some("worker01"),
            "is not executable",
            |world| {
                world
                    .machine("worker01")
                    .files
                    .get_mut(PROGRAM)
                    .unwrap()
                    .mode = 0o644;
            },
        ),
    ];
    for (id, node, says, breaks) in cases {
        let mut world = standing_world();
        breaks(&mut world);
        let problems = refused(world.clone());
        let found = problems.iter().find(|problem| {
            problem.code == format!("midonet.{id}") && problem.message.contains(says)
        });
        assert!(
            found.is_some_and(|problem| problem.node.as_deref() == node || id.ends_with("reached")),
            "{says}: {problems:?}"
        );
        let checks = checks(world);
        let check = of(&checks, id, node, says);
        assert_eq!(check.outcome, Outcome::Failed, "{says}: {check:?}");
        let mut lab = Lab::<Midonet>::new(standing());
        let name = node.map_or(id.into(), |node| format!("{id}@{node}"));
        let advice = lab.advice(&name, says, breaks);
        install(id, node.unwrap_or_default(), advice);
    }
}

fn checks(world: World) -> Vec<Check> {
    Lab::<Midonet>::new(fixture(world)).verify().unwrap().checks
}

/// The check with this id and node whose detail contains `says`.
fn of<'a>(checks: &'a [Check], id: &str, node: Option<&str>, says: &str) -> &'a Check {
    let found = checks.iter().find(|check| {
        check.id == id && check.node.as_deref() == node && check.detail.contains(says)
    });
    found.unwrap_or_else(|| panic!("no check {id} on {node:?} says {says:?} in {checks:#?}"))
}

#[test]
fn other_pod_network_is_refused() {
    let mut world = standing_world();
    world.write("worker01", "/srv/cni/10-flannel.conflist", "{}");
    let problems = refused(world);
    assert!(
        problems.len() == 1 && problems[0].message.contains("worker01 has flannel"),
        "{problems:?}"
    );
}

#[test]
fn two_network_nodes_are_recommended() {
    let requirements = Lab::<Midonet>::new(standing()).requirements().unwrap();
    let [count] = requirements.counts.as_slice() else {
        panic!("{requirements:?}")
    };
    assert_eq!(
        (count.role.as_str(), count.minimum, count.recommended),
        ("network", 1, 2)
    );
    assert_eq!(requirements.ranges[0].range, "172.16.0.0/16");
}

#[test]
fn unreachable_node_is_unknown() {
    let mut world = standing_world();
    world.machine("worker02").reachable = false;
    assert!(Lab::<Midonet>::new(fixture(world.clone())).plan().is_ok());
    let checks = checks(world);
    assert!(
        checks
            .iter()
            .filter(|check| check.node.as_deref() == Some("worker02"))
            .all(|check| check.outcome == Outcome::Unknown)
    );
}

#[test]
fn without_nc_only_the_ports_are_checked() {
    let mut world = standing_world();
    // Remove the simulated programs, so that nc is missing.
    world.memory.clear();
    let mut bare = World::new();
    bare.nodes.clone_from(&world.nodes);
    bare.machines.clone_from(&world.machines);
    let checks = checks(bare);
    assert!(!checks.iter().any(|check| check.id == "zookeeper"));
    assert_eq!(
        of(&checks, "zookeeper-reached", Some("worker01"), "3 of 3").outcome,
        Outcome::Passed
    );
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/pods", r#""172.17.0.0/16""#),
        (
            "/zookeeper",
            r#"["10.99.0.51", "10.99.0.52", "10.99.0.54"]"#,
        ),
        ("/cassandra", r#"["10.99.0.53"]"#),
        ("/api", r#""http://10.99.0.55:8080/midonet-api/""#),
        ("/keystone", "null"),
    ];
    let with_spares = || {
        let mut world = standing_world();
        world.memory.insert("10.99.0.54".into(), "imok".into());
        world
            .memory
            .insert("http://10.99.0.55:8080/midonet-api/".into(), "401".into());
        fixture(world)
    };
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Midonet>(with_spares, &edits, &[]);
}

/// The settings describe a network of others. This plugin changes nothing, and refuses a server that does not answer.
#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Refused, Table, Unchanged, add, change, delete, each, json};
    let with = |config: &str| {
        let mut fixture = standing();
        fixture.config = config.into();
        fixture
    };
    let checked = Unchanged("only the checks use it");
    let offered = Unchanged("Kubernetes refuses another range");
    let zookeeper = |last: &str| json!(["10.99.0.51", "10.99.0.52", last]);
    let api = |host: &str| format!("http://{host}:8080/midonet-api");
    let keystone = |host: &str| format!("http://{host}:5000/v3");
    Table::<Midonet>::new(CONFIG.parse().unwrap(), with).check([
        each("/pods", "172.17.0.0/16", "172.18.0.0/16", offered),
        change(
            "/zookeeper",
            zookeeper("10.99.0.53"),
            zookeeper("10.99.0.54"),
            Refused("midonet.zookeeper"),
        ),
        each(
            "/cassandra",
            json!(["10.99.0.54"]),
            json!(["10.99.0.53"]),
            checked,
        ),
        change(
            "/api",
            api("10.99.0.55"),
            api("10.99.0.57"),
            Refused("midonet.api"),
        ),
        add("/keystone", keystone("10.99.0.56"), checked),
        change(
            "/keystone",
            keystone("10.99.0.56"),
            keystone("10.99.0.57"),
            Refused("midonet.keystone"),
        ),
        delete("/keystone", keystone("10.99.0.56"), checked),
    ]);
}
