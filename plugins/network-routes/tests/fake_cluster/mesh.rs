//! Tests the assignment of blocks, the detection of conflicts, and the detection and repair of damage.

use crate::common::{UNIT, bare, bare_world, fixture, with};
use arcus_network::fake::of;
use arcus_network_routes::Routes;
use arcus_sdk::contract::checks::{Check, Outcome};
use arcus_sdk::contract::facts::{NetworkInterface, Route};
use arcus_sdk::contract::inputs::{AddressRange, NetworkOffer};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

const MEMBERS: [&str; 3] = ["manage01", "compute01", "compute02"];

fn converged_world() -> World {
    converged("{}")
}

/// The nodes after an apply with these settings. Two of them have pods.
fn converged(config: &str) -> World {
    let mut lab = Lab::<Routes>::new(with(config, bare_world()));
    lab.apply();
    let mut world = lab.world().clone();
    world.pass(1_000);
    for node in ["compute01", "compute02"] {
        let number = if node == "compute01" { 21 } else { 22 };
        let machine = world.machine(node);
        // The newest first. The older pod was removed, but is still in the list.
        machine.memory.insert(
            "pods".into(),
            format!("lock\n10.244.{number}.3\n10.244.{number}.2\n"),
        );
        machine
            .memory
            .insert(format!("10.244.{number}.3"), "a pod".into());
        let addresses = vec![format!("10.244.{number}.1/24")];
        machine.interfaces.push(NetworkInterface {
            name: "cni0".into(),
            up: true,
            mtu: 1450,
            mac: String::new(),
            addresses,
        });
    }
    world
}

fn refused(fixture: Fixture) -> Vec<Problem> {
    Lab::<Routes>::new(fixture).refusal()
}

fn offered(config: &str, world: World) -> Result<NetworkOffer, Vec<Problem>> {
    match Lab::<Routes>::new(with(config, world)).network_offer() {
        Ok(offer) => Ok(offer),
        Err(Trouble::Refused(problems)) => Err(problems),
        Err(trouble) => panic!("{trouble}"),
    }
}

#[test]
fn the_offer_has_the_range_and_needs_no_platform_network() {
    let offer = NetworkOffer {
        kind: "routes".into(),
        pods: "10.244.0.0/16".into(),
        by_platform: false,
    };
    assert_eq!(offered("{}", bare_world()).unwrap(), offer);
}

#[test]
fn mistakes_in_the_cluster_file_are_reported_with_their_place() {
    for (config, code, pointer, says) in [
        (
            r#"{"pods": "10.244.0.0/24"}"#,
            "routes.pods-too-small",
            "/pods",
            "is too small",
        ),
        (
            r#"{"pods": "fd00::/64"}"#,
            "routes.pods-ipv6",
            "/pods",
            "IPv6",
        ),
        (
            r#"{"pods": "10.244.1.0/16"}"#,
            "net.cidr",
            "/pods",
            "an address inside a network",
        ),
        (
            r#"{"blocks": {"nobody": 3}}"#,
            "routes.block-of-nobody",
            "/blocks/nobody",
            "nobody is not a node with pods",
        ),
        (
            r#"{"blocks": {"storage01": 3}}"#,
            "routes.block-of-nobody",
            "/blocks/storage01",
            "storage01",
        ),
        (
            r#"{"blocks": {"compute01": 256}}"#,
            "routes.block-outside",
            "/blocks/compute01",
            "from 0 to 255",
        ),
        (
            r#"{"blocks": {"compute01": 11}}"#,
            "routes.same-block",
            "/blocks",
            "manage01 and compute01 would both get 10.244.11.0/24",
        ),
    ] {
        let problems = offered(config, bare_world()).expect_err(config);
        let found = problems
            .iter()
            .find(|problem| problem.code == code && problem.message.contains(says))
            .unwrap_or_else(|| panic!("{config}: {problems:?}"));
        assert!(
            found.pointer.as_deref() == Some(pointer) && found.help.is_some(),
            "{found:?}"
        );
    }
    // A small range has few blocks, so only the last bits of the addresses count.
    let problems = offered(r#"{"pods": "10.244.0.0/22"}"#, bare_world()).map(drop);
    assert!(
        problems.is_ok(),
        "11, 21 and 22 differ in their last two bits: {problems:?}"
    );
    let problems = offered(r#"{"pods": "10.244.0.0/23"}"#, bare_world()).unwrap_err();
    assert_eq!(problems[0].code, "routes.small-range");
    let mut six = bare_world();
    six.node("far", "fd00::9", &["compute"]);
    assert_eq!(offered("{}", six).unwrap_err()[0].code, "routes.address");
}

#[test]
fn the_range_of_the_pods_is_reserved() {
    let required = Lab::<Routes>::new(bare())
        .requirements()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    let range = AddressRange {
        range: "10.244.0.0/16".into(),
        purpose: "pods".into(),
        pointer: Some("/pods".into()),
    };
    assert_eq!(required.ranges, [range]);
}

#[test]
fn a_node_keeps_its_block_when_other_nodes_change() {
    let file_of = |world: World, config: &str, node: &str| {
        let mut lab = Lab::<Routes>::new(with(config, world));
        lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
        let text = lab
            .world()
            .text(node, "/etc/cni/net.d/10-arcus-vxlan.conflist")
            .unwrap();
        let configuration: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(configuration["plugins"][0]["mtu"], 1450);
        configuration["plugins"][0]["ipam"]["subnet"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let mut fewer = bare_world();
    fewer.nodes.remove(0);
    fewer.nodes.reverse();
    assert_eq!(file_of(bare_world(), "{}", "compute02"), "10.244.22.0/24");
    assert_eq!(file_of(fewer, "{}", "compute02"), "10.244.22.0/24");
    assert_eq!(
        file_of(bare_world(), r#"{"blocks": {"compute02": 7}}"#, "compute02"),
        "10.244.7.0/24"
    );
}

#[test]
fn conflicts_on_nodes_are_reported_before_any_change() {
    type Break = fn(&mut World);
    let cases: [(&str, &str, Break); 6] = [
        (
            "routes.pods-overlap",
            "overlaps 10.244.8.2/24 on eth1 of compute01",
            |world| {
                let addresses = vec!["10.244.8.2/24".into()];
                world
                    .machine("compute01")
                    .interfaces
                    .push(NetworkInterface {
                        name: "eth1".into(),
                        up: true,
                        mtu: 9000,
                        mac: String::new(),
                        addresses,
                    });
            },
        ),
        (
            "routes.pods-overlap",
            "compute02 has a route to 10.244.128.0/17, which overlaps the pod range",
            |world| {
                let far = Route {
                    to: "10.244.128.0/17".into(),
                    via: Some("10.99.0.1".into()),
                    dev: "eth0".into(),
                    proto: "static".into(),
                };
                world.machine("compute02").routes.push(far);
            },
        ),
        (
            "routes.address",
            "no interface of compute01 has its address 10.99.0.21",
            |world| {
                world.machine("compute01").interfaces[1].addresses = vec!["192.168.5.2/24".into()]
            },
        ),
        (
            "routes.mtu",
            "eth0 of compute02 allows packets of 1400 bytes, but packets of 1450 bytes need 1500 with their tunnel",
            |world| world.machine("compute02").interfaces[1].mtu = 1400,
        ),
        (
            "routes.taken",
            "compute01 already has a tunnel other with the VNI 76 on port 4789",
            |world| {
                let line = "7: other: <UP> mtu 1450 \\ link/ether 0e:00:00:00:00:09 brd ff:ff:ff:ff:ff:ff \\ vxlan id 76 local 10.99.0.21 srcport 0 0 dstport 4789 ttl auto\n";
                world
                    .machine("compute01")
                    .memory
                    .insert("other-device".into(), line.into());
            },
        ),
        (
            "routes.other-network",
            "compute02 has another pod network: /etc/cni/net.d/05-cilium.conflist",
            |world| {
                world.directory("compute02", "/etc/cni/net.d");
                world.write("compute02", "/etc/cni/net.d/05-cilium.conflist", "{}");
            },
        ),
    ];
    for (code, says, breaks) in cases {
        let mut world = bare_world();
        breaks(&mut world);
        let problems = refused(fixture(world));
        assert_eq!(problems.len(), 1, "{says}: {problems:?}");
        assert!(
            problems[0].code == code
                && problems[0].message.contains(says)
                && problems[0].help.is_some(),
            "{says}: {problems:?}"
        );
    }
    // Its own interfaces, tunnels with another number, and nodes that do not answer are no conflict.
    let mut world = converged_world();
    let line = "7: flannel.1: <UP> mtu 1450 \\ link/ether 0e:00:00:00:00:09 brd ff:ff:ff:ff:ff:ff \\ vxlan id 1 local 10.99.0.21 srcport 0 0 dstport 8472 ttl auto\n";
    world
        .machine("compute01")
        .memory
        .insert("other-device".into(), line.into());
    assert!(Lab::<Routes>::new(fixture(world.clone())).plan().is_ok());
    world.machine("compute02").reachable = false;
    assert!(Lab::<Routes>::new(fixture(world)).plan().is_ok());
}

fn checks(world: World) -> Vec<Check> {
    Lab::<Routes>::new(fixture(world))
        .verify()
        .unwrap_or_else(|trouble| panic!("{trouble}"))
        .checks
}

#[test]
fn all_checks_pass_and_storage_nodes_are_not_changed() {
    let world = converged_world();
    assert!(
        !world.at("storage01").units.contains_key(UNIT)
            && world.at("storage01").sysctls["net.ipv4.ip_forward"] == "0"
    );
    let checks = checks(world);
    assert!(
        checks.iter().all(|check| check.outcome == Outcome::Passed),
        "{checks:#?}"
    );
    let detail = |id: &str, node: &str| of(&checks, id, Some(node)).detail.as_str();
    assert_eq!(
        detail("packets", "manage01"),
        "2 of 2 nodes answer packets of 1450 bytes"
    );
    assert!(detail("pods", "manage01").starts_with("2 of 2 pods answer"));
    // A node with pods sends from their bridge.
    assert_eq!(
        detail("pods", "compute01"),
        "1 of 1 pods answer packets of 1450 bytes from 10.244.21.1"
    );
}

#[test]
fn nodes_in_one_segment_need_no_tunnels() {
    let config = r#"{"direct": true}"#;
    let world = converged(config);
    let peers = world.text("compute01", "/etc/arcus-vxlan/peers.ip");
    let route = "route replace 10.244.22.0/24 via 10.99.0.22 proto 76\n";
    assert!(peers.unwrap().contains(route));
    let lab = Lab::<Routes>::new(with(config, world));
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

type Break = fn(&mut World);

/// Damage to the kernel's settings that `verify` detects and `apply` repairs.
const DAMAGE: [(&str, Break); 5] = [
    ("the device arcus-vxlan does not exist", |world| {
        drop(world.machine("compute01").memory.remove("device"))
    }),
    ("no route to manage01, compute02", |world| {
        drop(world.machine("compute01").memory.remove("routes"))
    }),
    ("no hardware address of manage01", |world| {
        let text = world.at("compute01").memory["neighbours"]
            .replace("10.244.11.0 lladdr", "10.244.11.0 FAILED");
        world
            .machine("compute01")
            .memory
            .insert("neighbours".into(), text);
    }),
    ("no tunnel to compute02", |world| {
        let text =
            world.at("compute01").memory["forwarding"].replace("dst 10.99.0.22", "dst 10.99.0.99");
        world
            .machine("compute01")
            .memory
            .insert("forwarding".into(), text);
    }),
    ("its VNI is 77", |world| {
        let text = world.at("compute01").memory["device"].replace("id 76", "id 77");
        world
            .machine("compute01")
            .memory
            .insert("device".into(), text);
    }),
];

#[test]
fn damaged_kernel_settings_are_detected_and_repaired() {
    for (says, breaks) in DAMAGE {
        let mut world = converged_world();
        breaks(&mut world);
        let found = checks(world.clone());
        let mesh = of(&found, "mesh", Some("compute01"));
        assert!(
            mesh.outcome == Outcome::Failed && mesh.detail.contains(says),
            "{says}: {mesh:?}"
        );
        let mut lab = Lab::<Routes>::new(fixture(world));
        let report = lab
            .converge()
            .unwrap_or_else(|trouble| panic!("{says}: {trouble}"));
        assert_eq!(report.performed(), ["mesh:compute01"], "{says}");
        assert_eq!(lab.bad_checks(), [], "{says}");
        lab.advice("mesh@compute01", says, breaks).follow();
    }
}

/// The words of the manual step for this failure, and the step. `None`: Arcus needs no help.
fn manual_step(id: &str, says: &str) -> Option<(&'static str, Break)> {
    let widen: Break = |world| world.machine("compute01").interfaces[1].mtu = 1500;
    Some(match id {
        "alone" => ("remove the other network's", |world| {
            world.remove("compute02", "/etc/cni/net.d/05-cilium.conflist")
        }),
        "underlay" => ("a larger MTU", widen),
        "packets" if says.ends_with("compute01") => ("packets of this size", widen),
        "packets" => ("allow the UDP port", |world| {
            world.machine("compute02").memory.remove("drops");
        }),
        "bridge" if says.contains(", not ") => ("run `arcus node reboot compute01`", |world| {
            let machine = world.machine("compute01");
            machine.memory.remove("pods");
            machine.interfaces.retain(|it| it.name != "cni0");
        }),
        _ => return None,
    })
}

#[test]
fn every_failure_is_detected() {
    let cases: [(&str, Option<&str>, &str, Break); 9] = [
        (
            "alone",
            None,
            "compute02 has /etc/cni/net.d/05-cilium.conflist",
            |world| world.write("compute02", "/etc/cni/net.d/05-cilium.conflist", "{}"),
        ),
        (
            "service",
            Some("compute01"),
            "is not started at boot",
            |world| world.machine("compute01").unit(UNIT).enabled = false,
        ),
        ("forward", Some("compute01"), "is off", |world| {
            drop(
                world
                    .machine("compute01")
                    .sysctls
                    .insert("net.ipv4.ip_forward".into(), "0".into()),
            )
        }),
        ("cni", Some("compute01"), "has other content", |world| {
            world.write("compute01", "/etc/cni/net.d/10-arcus-vxlan.conflist", "{}")
        }),
        (
            "underlay",
            Some("compute01"),
            "eth0 allows 1400 bytes, but 1500 are needed",
            |world| world.machine("compute01").interfaces[1].mtu = 1400,
        ),
        (
            "packets",
            Some("manage01"),
            "no answer from compute01",
            |world| world.machine("compute01").interfaces[1].mtu = 1400,
        ),
        (
            "packets",
            Some("manage01"),
            "no answer from compute02",
            |world| {
                drop(
                    world
                        .machine("compute02")
                        .memory
                        .insert("drops".into(), "UDP 4789".into()),
                )
            },
        ),
        (
            "bridge",
            Some("compute01"),
            "cni0 has 10.244.7.1/24, not 10.244.21.1",
            |world| {
                world
                    .machine("compute01")
                    .interfaces
                    .last_mut()
                    .unwrap()
                    .addresses = vec!["10.244.7.1/24".into()]
            },
        ),
        (
            "bridge",
            Some("compute01"),
            "allows packets of 1500 bytes",
            |world| {
                world
                    .machine("compute01")
                    .interfaces
                    .last_mut()
                    .unwrap()
                    .mtu = 1500
            },
        ),
    ];
    for (id, node, says, breaks) in cases {
        let mut world = converged_world();
        breaks(&mut world);
        let checks = checks(world);
        let check = of(&checks, id, node);
        // Lost packets are accepted for a while.
        let wanted = if id == "packets" {
            Outcome::Pending(20)
        } else {
            Outcome::Failed
        };
        assert!(
            check.outcome == wanted && check.detail.contains(says),
            "{says}: {check:?}"
        );
        let mut lab = Lab::<Routes>::new(fixture(converged_world()));
        let name = node.map_or(id.into(), |node| format!("{id}@{node}"));
        let advice = lab.advice(&name, says, breaks);
        match manual_step(id, says) {
            Some((words, step)) => advice.by_hand(words, |lab| step(&mut lab.world())).follow(),
            None => advice.follow(),
        }
    }
    let mut world = converged_world();
    world
        .machine("compute02")
        .memory
        .insert("drops".into(), "UDP 4789".into());
    let found = checks(world);
    assert!(
        of(&found, "pods", Some("compute01"))
            .detail
            .contains("10.244.22.3 on compute02"),
        "{found:?}"
    );
}

/// The first pod of a node creates the bridge. The kernel gives it an IPv6 address at once.
#[test]
fn a_new_bridge_has_time_to_get_its_address() {
    let mut world = converged_world();
    let bridge = world.machine("compute01").interfaces.last_mut().unwrap();
    bridge.addresses = vec!["fe80::1/64".into()];
    let checks = checks(world);
    let check = of(&checks, "bridge", Some("compute01"));
    assert_eq!(check.outcome, Outcome::Pending(20));
    let says = "cni0 has no IPv4 address, and should have 10.244.21.1";
    assert_eq!(check.detail, says);
}

/// The kernel resets the MTU of a bridge when its last pod has ended.
#[test]
fn a_pod_with_an_old_mtu_gets_the_new_one() {
    let mut lab = Lab::<Routes>::new(fixture(converged_world()));
    let old_pod: Break = |world| {
        let port = "7: veth1@if2: <UP> mtu 1500 master cni0 \\ link/ether 0e:00:00:00:00:09 link-netns cni-1\n";
        let memory = &mut world.machine("compute01").memory;
        memory.insert("ports".into(), port.into());
    };
    lab.advice("bridge@compute01", "1 pods have another MTU", old_pod)
        .follow();
}

#[test]
fn a_bridge_without_pods_may_have_any_mtu() {
    let mut world = converged_world();
    let bridge = world.machine("compute01").interfaces.last_mut().unwrap();
    (bridge.up, bridge.mtu) = (false, 1500);
    let checks = checks(world);
    let check = of(&checks, "bridge", Some("compute01"));
    assert_eq!(check.outcome, Outcome::Passed, "{check:?}");
}

#[test]
fn without_running_pods_the_check_warns() {
    let (mut none, mut dead) = (converged_world(), converged_world());
    for node in ["compute01", "compute02"] {
        none.machine(node).memory.remove("pods");
        dead.machine(node)
            .memory
            .retain(|key, _| !key.starts_with("10.244."));
    }
    for world in [none, dead] {
        let checks = checks(world);
        let check = of(&checks, "pods", None);
        assert!(
            check.outcome == Outcome::Warned && check.detail.contains("was tested"),
            "{check:?}"
        );
    }
}

#[test]
fn a_new_node_does_not_interrupt_the_tunnels_of_others() {
    let mut world = converged_world();
    let machine = world.node("compute03", "10.99.0.23", &["compute"]);
    machine
        .sysctls
        .insert("net.ipv4.ip_forward".into(), "0".into());
    let mut lab = Lab::<Routes>::new(fixture(world));
    let report = lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    let done = report.performed();
    for node in MEMBERS {
        for step in ["peers", "forwarding", "run"] {
            assert!(
                done.contains(&format!("{step}:{node}").as_str()),
                "{step} {node}: {done:?}"
            );
        }
        assert!(
            !done.contains(&format!("unit:{node}").as_str())
                && !done.contains(&format!("mesh:{node}").as_str()),
            "{done:?}"
        );
    }
    assert!(
        lab.world()
            .text("compute01", "/etc/arcus-vxlan/peers.ip")
            .unwrap()
            .contains("10.244.23.0/24")
    );
}

#[test]
fn a_node_without_pods_leaves_without_a_step() {
    let mut lab = Lab::<Routes>::new(fixture(converged_world()));
    lab.removing("storage01");
    assert!(lab.steps().is_empty());
}

#[test]
fn a_removed_node_has_no_tunnels_and_no_files() {
    let mut lab = Lab::<Routes>::new(fixture(converged_world()));
    lab.removing("compute02");
    lab.converge().unwrap_or_else(|trouble| panic!("{trouble}"));
    let world = lab.world();
    let machine = world.at("compute02");
    assert!(!machine.units[UNIT].active && !machine.units[UNIT].enabled);
    assert!(
        machine
            .files
            .keys()
            .all(|path| !path.starts_with("/etc/arcus-vxlan")
                && !path.starts_with("/etc/cni")
                && !path.contains("systemd")),
        "{:?}",
        machine.files.keys()
    );
    assert!(world.at("compute01").units[UNIT].active);
}

#[test]
fn drills_use_one_compute_node_and_observe_two_others() {
    let lab = Lab::<Routes>::new(fixture(converged_world()));
    let drills = lab.drills().unwrap_or_else(|trouble| panic!("{trouble}"));
    assert_eq!(
        drills
            .iter()
            .map(|drill| drill.id.as_str())
            .collect::<Vec<_>>(),
        ["network-isolate", "network-stop", "network-power"]
    );
    assert!(
        drills
            .iter()
            .all(|drill| drill.title.contains("compute01")
                && drill.monitors[0].observer == "compute02"),
        "{drills:#?}"
    );
    let mut two = bare_world();
    two.nodes.retain(|node| node.name != "compute02");
    assert!(
        Lab::<Routes>::new(fixture(two))
            .drills()
            .unwrap_or_default()
            .is_empty(),
        "two nodes are too few for a drill"
    );
}
