//! Tests what others do to a node: firewalls, network managers, boot files, and earlier clusters and releases.

use crate::common::{UNIT, UNIT_FILE, bare, bare_world, fixture, with};
use arcus_network::fake::{of, on_kubernetes};
use arcus_network_routes::Routes;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::contract::facts::NetworkInterface;
use arcus_sdk::fake::{Lab, World};

fn installed() -> Lab<Routes> {
    let mut lab = Lab::<Routes>::new(bare());
    lab.apply();
    lab
}

/// The nodes have no pods, which is a warning.
fn nothing_fails(lab: &Lab<Routes>) -> bool {
    let checks = lab.verify().unwrap().checks;
    checks
        .iter()
        .all(|check| matches!(check.outcome, Outcome::Passed | Outcome::Warned))
}

/// The detail of a check that fails on compute01.
fn failure(lab: &Lab<Routes>, id: &str) -> String {
    let checks = lab.verify().unwrap().checks;
    let check = of(&checks, id, Some("compute01"));
    assert_eq!(check.outcome, Outcome::Failed, "{check:?}");
    check.detail.clone()
}

#[test]
fn flushed_firewall_rules_are_detected_and_restored() {
    for (chain, says) in [
        ("POSTROUTING", "masquerades 10.244.0.0/16"),
        (
            "FORWARD",
            "forwards packets from 10.244.0.0/16, or forwards packets to 10.244.0.0/16",
        ),
    ] {
        let mut lab = installed();
        let flush = |world: &mut World| {
            (world.machine("compute01").memory).retain(|rule, _| !rule.contains(chain))
        };
        lab.advice("rules@compute01", says, flush).follow();
        flush(&mut lab.world());
        assert_eq!(
            failure(&lab, "rules"),
            format!("iptables has no rule that {says}")
        );
        assert_eq!(lab.apply().performed(), ["rules:compute01"]);
        assert!(nothing_fails(&lab));
    }
}

#[test]
fn kubernetes_gets_forwarding_rules_without_masquerading() {
    let kubernetes = on_kubernetes(crate::common::MANIFEST, "{}", World::new())
        .given
        .offers
        .kubernetes;
    let fixture = with(r#"{"masquerade": false}"#, bare_world())
        .given(|given| given.offers.kubernetes = kubernetes);
    let mut lab = Lab::<Routes>::new(fixture);
    lab.apply();
    let world = lab.world();
    let rules: Vec<&String> = world
        .at("compute01")
        .memory
        .keys()
        .filter(|key| key.starts_with("rule "))
        .collect();
    assert_eq!(
        rules,
        [
            "rule FORWARD -d 10.244.0.0/16 -j ACCEPT",
            "rule FORWARD -s 10.244.0.0/16 -j ACCEPT"
        ]
    );
}

#[test]
fn a_changed_unit_is_restarted_also_after_an_interrupted_run() {
    let reloads = |lab: &Lab<Routes>| {
        let steps = lab.plan().unwrap().steps;
        let run = steps
            .iter()
            .find(|step| step.id == "run:compute01")
            .unwrap();
        matches!(&run.action, Action::Service(service) if service.reload)
    };
    let mut lab = installed();
    assert!(reloads(&lab));

    // Release 2 has no forwarding rules.
    let unit = lab.world().text("compute01", UNIT_FILE).unwrap();
    let former: Vec<&str> = unit
        .lines()
        .filter(|line| !line.contains(" FORWARD "))
        .collect();
    {
        let mut world = lab.world();
        world.write("compute01", UNIT_FILE, former.join("\n"));
        world.pass(10);
        let now = world.now;
        let machine = world.machine("compute01");
        machine.unit(UNIT).started = now;
        machine.memory.retain(|rule, _| !rule.contains("FORWARD"));
    }
    assert!(!reloads(&lab));
    lab.crash_after(Some(1));
    assert!(lab.converge().is_err());
    assert_eq!(lab.world().text("compute01", UNIT_FILE), Some(unit));
    assert!(!reloads(&lab));
    lab.crash_after(None);
    assert_eq!(
        lab.apply().performed(),
        ["run:compute01", "rules:compute01"]
    );
    assert!(reloads(&lab) && nothing_fails(&lab));
}

#[test]
fn a_bridge_of_an_earlier_cluster_is_refused() {
    let with_bridge = |address: &str| {
        let mut world = bare_world();
        world
            .machine("compute01")
            .interfaces
            .push(NetworkInterface {
                name: "cni0".into(),
                up: true,
                mtu: 1450,
                mac: String::new(),
                addresses: vec![address.into()],
            });
        world
    };
    let problems = Lab::<Routes>::new(fixture(with_bridge("10.244.1.1/24"))).refusal();
    assert_eq!(
        problems[0].message,
        "the bridge cni0 of compute01 has 10.244.1.1/24, but the node's pods need 10.244.21.1/24"
    );
    let help = problems[0].help.as_deref().unwrap();
    assert!(
        help.contains("`ip link delete cni0`") && help.contains("`blocks: { compute01: 1 }`"),
        "{help}"
    );

    for (config, address) in [
        (r#"{"blocks": {"compute01": 1}}"#, "10.244.1.1/24"),
        ("{}", "10.244.21.1/24"),
        ("{}", "fe80::1/64"),
    ] {
        assert!(
            Lab::<Routes>::new(with(config, with_bridge(address)))
                .plan()
                .is_ok(),
            "{address}"
        );
    }

    // The help must not advise deleting the bridge of a network that is in use.
    let mut world = with_bridge("10.244.1.1/24");
    world.write("compute01", "/etc/cni/net.d/10-pods.conflist", "{}");
    let problems = Lab::<Routes>::new(fixture(world)).refusal();
    assert!(
        problems
            .iter()
            .all(|problem| problem.code == "routes.other-network"),
        "{problems:?}"
    );
}

#[test]
fn networkd_keeps_direct_routes() {
    let path = "/etc/systemd/networkd.conf.d/arcus-vxlan.conf";
    let mut world = bare_world();
    world
        .machine("compute01")
        .unit("systemd-networkd.service")
        .active = true;
    let mut lab = Lab::<Routes>::new(with(r#"{"direct": true}"#, world));
    lab.apply();
    assert!(
        lab.world()
            .text("compute01", path)
            .unwrap()
            .contains("[Network]\nManageForeignRoutes=no\n")
    );
    assert_eq!(lab.world().text("compute02", path), None);
    let remove = |world: &mut World| world.remove("compute01", path);
    lab.advice("networkd@compute01", "does not exist", remove)
        .follow();
    remove(&mut lab.world());
    assert!(failure(&lab, "networkd").contains("does not exist"));
    assert_eq!(lab.apply().performed(), ["networkd:compute01"]);
}

#[test]
fn a_file_that_ends_forwarding_at_boot_is_named() {
    let path = "/etc/sysctl.d/99-hardening.conf";
    installed()
        .advice("at-boot@compute01", path, |world| {
            world.write("compute01", path, "net.ipv4.ip_forward=0\n")
        })
        .by_hand("remove that line", |lab| {
            assert!(failure(lab, "at-boot").contains(path));
            lab.world().write("compute01", path, "");
        })
        .follow();
}
