//! flannel on a fake cluster: bare nodes, an installed platform, and each part broken.

use arcus_network::fake::{kernel, of};
use arcus_network_flannel::Flannel;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::{Fact, Probe};
use arcus_sdk::fake::{Fixture, Lab, Trouble, World, with_nodes};
use arcus_sdk::prelude::*;

const MANIFEST: &str = include_str!("../manifest.toml");
const ENV: &str = "/run/flannel/subnet.env";
const CNI: &str = "/srv/cni/10-flannel.conflist";
const UNIT: &str = "flannel.service";
const MEMBERS: [&str; 4] = ["control01", "control02", "worker01", "worker02"];

/// Nodes without flannel.
fn bare_world() -> World {
    let mut world = World::new();
    for (name, address, roles) in [
        ("control01", "10.99.0.11", &["manage"][..]),
        ("control02", "10.99.0.12", &["manage"]),
        ("worker01", "10.99.0.21", &["compute"]),
        ("worker02", "10.99.0.22", &["compute"]),
        ("storage01", "10.98.0.31", &["storage"]),
    ] {
        let machine = world.node(name, address, roles);
        machine
            .memory
            .insert("br_netfilter".into(), "can be loaded".into());
        machine.routes = vec![
            Route {
                to: "0.0.0.0/0".into(),
                via: Some("10.99.0.1".into()),
                dev: "eth0".into(),
                proto: "static".into(),
            },
            Route {
                to: "10.99.0.0/24".into(),
                via: None,
                dev: "eth0".into(),
                proto: "kernel".into(),
            },
        ];
    }
    kernel(&mut world, "br_netfilter");
    world
}

fn number(node: &str) -> usize {
    MEMBERS.iter().position(|member| *member == node).unwrap() + 1
}

fn env(range: &str, subnet: &str) -> String {
    format!(
        "FLANNEL_NETWORK={range}\nFLANNEL_SUBNET={subnet}\nFLANNEL_MTU=1500\nFLANNEL_IPMASQ=false\n"
    )
}

/// Nodes with flannel. Routes lead to nodes with a lease. Each worker node has one pod.
fn standing_world() -> World {
    let mut world = bare_world();
    for node in MEMBERS {
        let place = number(node);
        world.directory(node, "/run/flannel");
        world.write(node, "/etc/sysctl.conf", "net.ipv4.ip_forward = 1\n");
        world.write(node, CNI, "{ \"name\": \"cbr0\" }");
        world.write(
            node,
            ENV,
            env("10.244.0.0/16", &format!("10.244.{place}.1/24")),
        );
        world
            .machine(node)
            .sysctls
            .insert("net.ipv4.ip_forward".into(), "1".into());
        world
            .machine(node)
            .memory
            .insert("lease".into(), format!("10.244.{place}.0-24"));
        let unit = world.machine(node).unit(UNIT);
        (unit.active, unit.enabled, unit.started) = (true, true, 10);
        if node.starts_with("worker") {
            let bridge = NetworkInterface {
                name: "cni0".into(),
                up: true,
                mtu: 1500,
                mac: String::new(),
                addresses: vec![format!("10.244.{place}.1/24")],
            };
            world.machine(node).interfaces.push(bridge);
            // The newest address first. The older pod is gone, but its address is still recorded.
            world.machine(node).memory.insert(
                "pods".into(),
                format!("lock\nlast_reserved_ip.0\n10.244.{place}.3\n10.244.{place}.2\n"),
            );
            world
                .machine(node)
                .memory
                .insert(format!("10.244.{place}.3"), "a pod".into());
        }
    }
    world.now = 100_000;
    world.on_probe(|world, node, probe| {
        let Probe::Routes = probe else { return None };
        Some(Fact::Routes(routes(world, node)))
    });
    world.simulate(|world, run| {
        let [url] = run.matches(["curl", "-sS", "--max-time", "5"])? else { return None };
        let said = match url.rsplit('/').next()? {
            "config" => match world.memory.get("config") {
                Some(told) if told.is_empty() => r#"{"errorCode":100,"message":"Key not found","cause":"/kubernetes","index":7}"#.to_owned(),
                told => {
                    let told = told.map_or(r#"{"Network":"10.244.0.0/16", "SubnetLen": 24, "Backend": {"Type": "host-gw"}}"#, String::as_str);
                    format!(r#"{{"action":"get","node":{{"key":"/kubernetes/network/config","value":{told:?}}}}}"#)
                }
            },
            _ => {
                let lease = |lease: &str, address: &str| {
                    let value = format!(r#"{{"PublicIP":"{address}","BackendType":"host-gw"}}"#);
                    format!(r#"{{"key":"/kubernetes/network/subnets/{lease}","value":{value:?},"ttl":80000}}"#)
                };
                let mut all: Vec<String> =
                    world.nodes.iter().filter_map(|node| Some(lease(world.at(&node.name).memory.get("lease")?, &node.address))).collect();
                all.extend(world.memory.get("stranger").map(|address| lease("10.244.99.0-24", address)));
                format!(r#"{{"action":"get","node":{{"key":"/kubernetes/network/subnets","dir":true,"nodes":[{}]}}}}"#, all.join(","))
            }
        };
        Some(run.prints(said))
    });
    world.simulate(|world, run| {
        run.matches(["ls", "-t", "/var/lib/cni/networks/cbr0"])?;
        let pods = world.at(&run.node).memory.get("pods").cloned();
        Some(pods.map_or_else(
            || run.fails(2, "ls: cannot access\n"),
            |pods| run.prints(pods),
        ))
    });
    world.simulate(|world, run| {
        let [.., from, to] = run.matches(["ping", "-n", "-q", "-c", "1"])? else {
            return None;
        };
        let place = |address: &str| {
            address
                .split('.')
                .nth(2)
                .and_then(|place| place.parse::<usize>().ok())
                .unwrap_or_default()
        };
        let there = MEMBERS[place(to) - 1];
        let from_pods = from.starts_with("10.244.");
        assert!(
            !from_pods || world.at(&run.node).interfaces.named("cni0").is_some(),
            "{from} is no address of {}",
            run.node
        );
        let way = |here: &str, there: &str| {
            let net = format!("10.244.{}.0/24", number(there));
            here == there || routes(world, here).iter().any(|route| route.to == net)
        };
        let forwards = run.node == there || !world.at(there).memory.contains_key("drops");
        let lives = world.at(there).memory.contains_key(to);
        let back = !from_pods || way(there, &run.node);
        Some(if lives && forwards && way(&run.node, there) && back {
            run.prints("1 received\n")
        } else {
            run.fails(1, "")
        })
    });
    world
}

/// The routes of a node: its own, and one for each lease.
fn routes(world: &World, node: &str) -> Vec<Route> {
    let mut all = world.at(node).routes.clone();
    if !MEMBERS.contains(&node) || !world.at(node).runs(UNIT) {
        return all;
    }
    let others = MEMBERS
        .iter()
        .filter(|other| **other != node && world.at(other).memory.contains_key("lease"));
    all.extend(others.map(|other| {
        let via = world
            .nodes
            .iter()
            .find(|node| node.name == **other)
            .map(|node| node.address.clone());
        Route {
            to: format!("10.244.{}.0/24", number(other)),
            via,
            dev: "eth0".into(),
            proto: "boot".into(),
        }
    }));
    all
}

fn fixture(world: World) -> Fixture {
    let with_pods = world.nodes.iter().filter(|node| !node.has_role("storage"));
    let nodes = with_pods.map(|node| node.name.clone()).collect();
    Fixture::new(MANIFEST, r#"{"pods": "10.244.0.0/16"}"#, world).given(|given| {
        given.lock_nodes = vec!["control01".into(), "control02".into()];
        given.requirements.pods = Some(PodNodes {
            nodes,
            cni_directory: "/srv/cni".into(),
            cni_programs: "/srv/cni-bin".into(),
        });
    })
}

fn bare() -> Fixture {
    fixture(bare_world())
}

fn standing() -> Fixture {
    fixture(standing_world())
}

arcus_sdk::properties!(Flannel, standing);

#[test]
fn bare_nodes_have_the_plugin_properties() {
    arcus_sdk::fake::properties::later_rounds_were_announced::<Flannel>(bare);
    arcus_sdk::fake::properties::every_prefix_can_be_resumed::<Flannel>(bare);
}

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Flannel>::new(fixture).refusal()
}

#[test]
fn offer_has_kind_range_and_installer() {
    let mut without = bare();
    without.config = "{}".into();
    let offer = Lab::<Flannel>::new(without).network_offer().unwrap();
    assert_eq!(
        offer,
        NetworkOffer {
            kind: "flannel".into(),
            pods: "10.244.0.0/16".into(),
            by_platform: true
        }
    );
}

#[test]
fn invalid_range_is_refused() {
    for (pods, code, says) in [
        (
            "10.244.0.0/25",
            "flannel.pods-too-small",
            "smaller than one subnet",
        ),
        ("10.244.0.0/23", "flannel.pods-too-small", "needs /22"),
        // Four subnets, but flannel never uses the first.
        (
            "10.244.0.0/22",
            "flannel.pods-too-small",
            "has 3 blocks of /24 for nodes, but 4 nodes have pods",
        ),
        ("fd00::/64", "flannel.pods-ipv6", "IPv6"),
        ("10.244.0.0", "net.cidr", "not a network"),
    ] {
        let mut fixture = bare();
        fixture.config = format!("{{\"pods\": {pods:?}}}");
        let Err(Trouble::Refused(problems)) = Lab::<Flannel>::new(fixture).network_offer() else {
            panic!("{pods} was accepted")
        };
        let found = problems
            .iter()
            .find(|problem| problem.code == code && problem.message.contains(says));
        assert_eq!(
            found
                .unwrap_or_else(|| panic!("{pods}: {problems:?}"))
                .pointer
                .as_deref(),
            Some("/pods")
        );
    }
}

#[test]
fn nodes_in_different_segments_are_refused() {
    type Break = fn(&mut World);
    let cases: [(&str, &str, Break); 6] = [
        (
            "flannel.not-one-segment",
            "worker02 is in 10.99.0.16/28, but control01, control02 are not",
            |world| {
                world.machine("worker02").interfaces[1].addresses = vec!["10.99.0.22/28".into()];
            },
        ),
        (
            "flannel.not-one-segment",
            "control01 is in 10.99.0.0/24, but far is not",
            |world| {
                let far = world.node("far", "10.77.0.9", &["compute"]);
                far.routes = vec![Route {
                    to: "0.0.0.0/0".into(),
                    via: Some("10.77.0.1".into()),
                    dev: "eth0".into(),
                    proto: "static".into(),
                }];
            },
        ),
        // One subnet, but a router of the cloud between all machines.
        (
            "flannel.not-one-segment",
            "worker01 reaches control01 through 10.99.0.1, control02 through 10.99.0.1, worker02 through 10.99.0.1",
            |world| {
                let machine = world.machine("worker01");
                machine.routes[1] = Route {
                    to: "10.99.0.1/32".into(),
                    via: None,
                    dev: "eth0".into(),
                    proto: "kernel".into(),
                };
            },
        ),
        (
            "flannel.not-one-segment",
            "worker01 reaches control02 through 10.99.0.254, not directly",
            |world| {
                let detour = Route {
                    to: "10.99.0.12/32".into(),
                    via: Some("10.99.0.254".into()),
                    dev: "eth0".into(),
                    proto: "static".into(),
                };
                world.machine("worker01").routes.push(detour);
            },
        ),
        (
            "flannel.address",
            "no interface of control02 has its address 10.99.0.12",
            |world| {
                world.machine("control02").interfaces[1].addresses = vec!["192.168.5.12/24".into()];
            },
        ),
        (
            "flannel.not-one-segment",
            "12:34:56:78:9a:bc answers for 10.99.0.12 of control02",
            |world| {
                world.on_probe(|_, node, probe| match probe {
                    Probe::Neighbour(address) if node == "control01" && address == "10.99.0.12" => {
                        Some(Fact::Neighbour(Some("12:34:56:78:9a:bc".into())))
                    }
                    _ => None,
                });
            },
        ),
    ];
    for (code, says, breaks) in cases {
        let mut world = bare_world();
        breaks(&mut world);
        let problems = refused(fixture(world));
        let found = problems
            .iter()
            .find(|problem| problem.code == code && problem.message.contains(says));
        let found = found.unwrap_or_else(|| panic!("{says}: {problems:?}"));
        assert!(found.help.is_some() && found.node.is_some(), "{found:?}");
    }
    // Storage nodes have no pods, so they can be in another network, as in `bare_world`.
    assert!(Lab::<Flannel>::new(bare()).plan().is_ok());
    // A node that does not answer is not an error.
    let mut world = bare_world();
    world.machine("worker02").reachable = false;
    assert!(Lab::<Flannel>::new(fixture(world)).plan().is_ok());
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
    let far = Route {
        to: "10.244.128.0/17".into(),
        via: Some("10.99.0.1".into()),
        dev: "eth0".into(),
        proto: "static".into(),
    };
    world.machine("control02").routes.push(far);
    let problems = refused(fixture(world));
    assert_eq!(
        with_nodes(&problems),
        [
            "flannel.pods-overlap control02",
            "flannel.pods-overlap worker01"
        ]
    );
    assert!(
        Lab::<Flannel>::new(standing()).plan().is_ok(),
        "flannel's own bridge and routes are no conflict"
    );
}

#[test]
fn other_pod_network_is_refused() {
    type Leave = fn(&mut World);
    let cases: [(&str, Leave); 3] = [
        (
            "worker01 has calico, but the cluster file selects flannel: calico.service runs, also on worker02",
            |world| {
                for node in ["worker01", "worker02"] {
                    world.machine(node).unit("calico.service").active = true;
                }
            },
        ),
        // The first file in this directory counts, which is Calico's.
        ("10-calico.conf exists", |world| {
            world.write("worker02", "/srv/cni/10-calico.conf", "{}");
        }),
        ("worker01 has midonet", |world| {
            world.machine("worker01").unit("midolman.service").active = true
        }),
    ];
    for (says, leave) in cases {
        let mut world = bare_world();
        leave(&mut world);
        let problems = refused(fixture(world));
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(
            problems[0].code == "flannel.other-network" && problems[0].message.contains(says),
            "{problems:?}"
        );
    }
    let mut world = bare_world();
    world.machine("worker01").unit("calico.service").active = false;
    assert!(
        Lab::<Flannel>::new(fixture(world)).plan().is_ok(),
        "a stopped unit is no conflict"
    );
}

#[test]
fn boot_files_of_release_1_are_replaced() {
    let mut lab = Lab::<Flannel>::new(bare());
    let node = MEMBERS[0];
    let files = [
        (
            "/etc/sysctl.d/60-arcus-flannel.conf",
            "/etc/sysctl.d/60-arcus-network-flannel-net.ipv4.ip_forward.conf",
            "net.ipv4.ip_forward = 1\n",
        ),
        (
            "/etc/modules-load.d/arcus-flannel.conf",
            "/etc/modules-load.d/arcus-network-flannel-br_netfilter.conf",
            "br_netfilter\n",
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
    let mut lab = Lab::<Flannel>::new(bare());
    lab.apply();
    for node in MEMBERS {
        assert_eq!(lab.world().at(node).sysctls["net.ipv4.ip_forward"], "1");
        assert!(lab.world().at(node).modules.contains("br_netfilter"));
        assert_eq!(
            lab.world()
                .text(
                    node,
                    "/etc/modules-load.d/arcus-network-flannel-br_netfilter.conf"
                )
                .unwrap(),
            "br_netfilter\n"
        );
        assert_eq!(
            lab.world()
                .text(
                    node,
                    "/etc/sysctl.d/60-arcus-network-flannel-net.ipv4.ip_forward.conf"
                )
                .unwrap(),
            "net.ipv4.ip_forward = 1\n"
        );
    }
    assert_eq!(
        lab.world().at("storage01").sysctls["net.ipv4.ip_forward"],
        "0"
    );
}

#[test]
fn kernel_without_bridge_filter_is_a_warning() {
    let mut world = bare_world();
    world.machine("worker01").memory.remove("br_netfilter");
    let mut lab = Lab::<Flannel>::new(fixture(world));
    let plan = lab.plan().unwrap();
    assert!(
        !plan
            .steps
            .iter()
            .any(|step| step.id == "load-bridge-filter:worker01")
    );
    assert_eq!(
        plan.warnings
            .iter()
            .map(|warning| (warning.code.as_str(), warning.node.as_deref()))
            .collect::<Vec<_>>(),
        [("flannel.no-bridge-filter", Some("worker01"))]
    );
    lab.apply();
}

fn checks(world: World) -> Vec<Check> {
    Lab::<Flannel>::new(fixture(world)).verify().unwrap().checks
}

#[test]
fn healthy_cluster_passes_all_checks() {
    let checks = checks(standing_world());
    assert!(
        checks.iter().all(|check| check.outcome == Outcome::Passed),
        "{checks:#?}"
    );
    let pods = |node: &str| of(&checks, "pods", Some(node)).detail.as_str();
    assert_eq!(pods("control01"), "2 of 2 pods answer 10.99.0.11");
    // A node with pods uses the address of its pod bridge.
    assert_eq!(pods("worker01"), "1 of 1 pods answer 10.244.3.1");
}

#[test]
fn bridge_without_pods_may_be_down() {
    let mut world = standing_world();
    world.machine("worker01").interfaces.last_mut().unwrap().up = false;
    let checks = checks(world);
    assert_eq!(
        of(&checks, "bridge", Some("worker01")).outcome,
        Outcome::Passed
    );
}

#[test]
fn checks_are_unknown_before_flannel_is_installed() {
    let checks = checks(bare_world());
    for node in MEMBERS {
        let check = of(&checks, "running", Some(node));
        assert_eq!(check.outcome, Outcome::Unknown);
        assert_eq!(
            check.detail,
            "flannel.service is not installed yet; the platform installs it"
        );
    }
}

type Break = fn(&mut World);

/// flannel takes a lease, and writes its subnet.
fn restart(world: &mut World, node: &str) {
    let place = number(node);
    world.write(
        node,
        ENV,
        env("10.244.0.0/16", &format!("10.244.{place}.1/24")),
    );
    let machine = world.machine(node);
    (machine.memory).insert("lease".into(), format!("10.244.{place}.0-24"));
    let unit = machine.unit(UNIT);
    (unit.active, unit.enabled, unit.started) = (true, true, 10);
}

/// The words of the manual step for this failure, and the step. `None`: Arcus needs no help.
fn manual_step(id: &str, says: &str) -> Option<(&'static str, Break)> {
    let restart_worker: Break = |world| restart(world, "worker01");
    Some(match id {
        "alone" => ("remove the other network's", |world| {
            world.remove("worker02", "/srv/cni/10-calico.conf")
        }),
        "config" => ("correct /kubernetes/network/config", |world| {
            world.memory.remove("config");
        }),
        "leases" => ("on each node without a lease", |world| {
            restart(world, "worker02")
        }),
        "subnets" => ("and restart flannel", |world| restart(world, "control02")),
        "running" if says == "there is no" => ("install flannel on worker01", restart_worker),
        "running" | "subnet" => ("`systemctl restart flannel` on worker01", restart_worker),
        "routes" => ("on each node without a lease", restart_worker),
        "cni" => ("copy the file", |world| {
            let text = world.text("worker02", CNI).unwrap();
            world.write("worker01", CNI, text);
        }),
        "bridge" => ("`arcus node reboot worker01`", |world| {
            let machine = world.machine("worker01");
            machine.memory.remove("pods");
            machine.interfaces.truncate(2);
        }),
        "pods" => ("allow packets of the pod range", |world| {
            world.machine("worker02").memory.remove("drops");
        }),
        _ => return None,
    })
}

#[test]
fn every_broken_part_fails() {
    let cases: [(&str, Option<&str>, &str, Break); 18] = [
        ("alone", None, "worker02 has calico", |world| {
            world.write("worker02", "/srv/cni/10-calico.conf", "{}")
        }),
        ("config", None, "Key not found", |world| {
            drop(world.memory.insert("config".into(), String::new()))
        }),
        ("config", None, "flannel uses 10.0.0.0/16", |world| {
            world.memory.insert(
                "config".into(),
                r#"{"Network":"10.0.0.0/16","Backend":{"Type":"host-gw"}}"#.into(),
            );
        }),
        ("config", None, "the backend is vxlan", |world| {
            world.memory.insert(
                "config".into(),
                r#"{"Network":"10.244.0.0/16","Backend":{"Type":"vxlan"}}"#.into(),
            );
        }),
        ("leases", None, "worker02 has none", |world| {
            drop(world.machine("worker02").memory.remove("lease"))
        }),
        ("subnets", None, "control02 has 10.244.1.0/24", |world| {
            world.write("control02", ENV, env("10.244.0.0/16", "10.244.1.1/24"))
        }),
        ("running", Some("worker01"), "does not run", |world| {
            world.machine("worker01").unit(UNIT).active = false
        }),
        ("running", Some("worker01"), "there is no", |world| {
            drop(world.machine("worker01").units.remove(UNIT))
        }),
        (
            "subnet",
            Some("worker01"),
            "there is no /run/flannel/subnet.env",
            |world| world.remove("worker01", ENV),
        ),
        (
            "subnet",
            Some("worker01"),
            "the subnet belongs to 10.0.0.0/16",
            |world| world.write("worker01", ENV, env("10.0.0.0/16", "10.0.3.1/24")),
        ),
        ("subnet", Some("worker01"), "not within", |world| {
            world.write("worker01", ENV, env("10.244.0.0/16", "10.3.3.1/24"))
        }),
        (
            "subnet",
            Some("worker01"),
            "has no FLANNEL_SUBNET",
            |world| world.write("worker01", ENV, "FLANNEL_NETWORK=10.244.0.0/16\n"),
        ),
        ("cni", Some("worker01"), "there is no", |world| {
            world.remove("worker01", CNI)
        }),
        ("forward", Some("worker01"), "is off", |world| {
            drop(
                world
                    .machine("worker01")
                    .sysctls
                    .insert("net.ipv4.ip_forward".into(), "0".into()),
            )
        }),
        (
            "routes",
            Some("control02"),
            "no route to worker01 (10.244.3.0/24)",
            |world| drop(world.machine("worker01").memory.remove("lease")),
        ),
        ("bridge", Some("worker01"), "cni0 is down", |world| {
            let interfaces = &mut world.machine("worker01").interfaces;
            let bridge = interfaces.last_mut().unwrap();
            bridge.up = false;
            let mut of_pod = bridge.clone();
            of_pod.name = "veth68ed7734".into();
            of_pod.addresses.clear();
            interfaces.push(of_pod);
        }),
        (
            "bridge",
            Some("worker01"),
            "cni0 has 10.244.7.1/24, not 10.244.3.1",
            |world| {
                world
                    .machine("worker01")
                    .interfaces
                    .iter_mut()
                    .last()
                    .unwrap()
                    .addresses = vec!["10.244.7.1/24".into()];
            },
        ),
        // The pod answers on its own node, but that node's firewall drops forwarded packets.
        (
            "pods",
            Some("worker01"),
            "10.244.4.3 on worker02",
            |world| {
                drop(
                    world
                        .machine("worker02")
                        .memory
                        .insert("drops".into(), "forwarded".into()),
                )
            },
        ),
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
        let mut lab = Lab::<Flannel>::new(standing());
        let name = node.map_or(id.into(), |node| format!("{id}@{node}"));
        let advice = lab.advice(&name, says, breaks);
        match manual_step(id, says) {
            Some((words, step)) => advice.by_hand(words, |lab| step(&mut lab.world())).follow(),
            None => advice.follow(),
        }
    }
}

#[test]
fn tunnel_or_wrong_next_hop_fails() {
    for (via, dev) in [("10.99.0.22", "eth0"), ("10.99.0.21", "flannel.1")] {
        let mut world = standing_world();
        let broken = Route {
            to: "10.244.3.0/24".into(),
            via: Some(via.into()),
            dev: dev.into(),
            proto: "boot".into(),
        };
        world.machine("worker01").memory.remove("lease");
        world.machine("control01").routes.push(broken);
        let checks = checks(world);
        assert_eq!(
            of(&checks, "routes", Some("control01")).outcome,
            Outcome::Failed,
            "{via} {dev}"
        );
    }
}

#[test]
fn unreachable_node_is_unknown() {
    let mut world = standing_world();
    world.machine("worker02").reachable = false;
    let checks = checks(world);
    assert_eq!(of(&checks, "subnets", None).outcome, Outcome::Unknown);
    let routes = of(&checks, "routes", Some("control01"));
    assert!(
        routes.outcome == Outcome::Unknown && routes.detail.contains("worker02"),
        "{routes:?}"
    );
    assert_eq!(
        of(&checks, "running", Some("worker02")).outcome,
        Outcome::Unknown
    );
}

#[test]
fn without_running_pods_the_connection_test_warns() {
    let mut none = standing_world();
    let mut dead = standing_world();
    for node in ["worker01", "worker02"] {
        none.machine(node).memory.remove("pods");
        dead.machine(node)
            .memory
            .retain(|key, _| !key.starts_with("10.244."));
    }
    for world in [none, dead] {
        let checks = checks(world.clone());
        let check = of(&checks, "pods", None);
        assert!(
            check.outcome == Outcome::Warned && check.detail.contains("nothing was tested"),
            "{check:?}"
        );
        Lab::<Flannel>::new(standing())
            .advice("pods", "nothing was tested", |it| *it = world)
            .by_hand("start an application", |lab| {
                *lab.world() = standing_world()
            })
            .follow();
    }
}

#[test]
fn lease_of_an_unknown_machine_is_a_warning() {
    Lab::<Flannel>::new(standing())
        .advice("leases", "10.244.99.0/24 belongs to 10.99.0.77", |world| {
            world.memory.insert("stranger".into(), "10.99.0.77".into());
        })
        .by_hand("wait until its lease ends", |lab| {
            assert_eq!(lab.bad_checks()[0].1.outcome, Outcome::Warned);
            lab.world().memory.remove("stranger");
        })
        .follow();
}

#[test]
fn starting_flannel_is_pending() {
    let mut world = standing_world();
    let now = world.now;
    world.machine("worker01").unit(UNIT).started = now - 20;
    world.remove("worker01", ENV);
    world.on_tick(move |world| {
        if world.now == now + 20 {
            world.write("worker01", ENV, env("10.244.0.0/16", "10.244.3.1/24"));
        }
    });
    let checks = checks(world);
    assert_eq!(
        of(&checks, "subnet", Some("worker01")).outcome,
        Outcome::Passed
    );
}
