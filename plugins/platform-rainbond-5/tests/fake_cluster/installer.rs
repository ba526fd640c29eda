//! What the real installer does wrong, and how Arcus avoids it. Each fault was seen with `grctl` 5.0.4, 5.1.5 or 5.1.11.

use crate::common::*;
use arcus_platform_rainbond_5::Rainbond;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab};

fn refusal(lab: &Lab<Rainbond>, code: &str) -> Problem {
    let problems = lab.refusal();
    match problems.as_slice() {
        [problem] if problem.code == code => problem.clone(),
        others => panic!("not {code}: {others:?}"),
    }
}

/// Adds a node on which storage and network are ready.
fn with_node(mut fixture: Fixture, name: &str, address: &str, roles: &[&str]) -> Fixture {
    fixture.world.node(name, address, roles);
    fixture
        .provided("storage.mounted", &[name])
        .provided("network.ready", &[name])
}

#[test]
fn an_address_that_is_part_of_an_installed_one_is_refused_by_5_0() {
    let mut lab = lab(of_5_0());
    done(&mut lab);
    lab.world().node("compute03", "10.99.0.2", &["compute"]);
    let problem = refusal(&lab, "rainbond.similar-address");
    assert_eq!(problem.node.as_deref(), Some("compute03"));
    assert!(
        problem.message.contains("10.99.0.2)") && problem.message.contains("10.99.0.21"),
        "{}",
        problem.message
    );
    // An ordinary address is accepted.
    lab.world().nodes.pop();
    lab.world().machines.remove("compute03");
    lab.world().node("compute03", "10.99.0.3", &["compute"]);
    assert!(lab.plan().is_ok());
}

#[test]
fn a_refused_node_does_not_stop_the_others() {
    let mut lab = lab(of_5_0());
    done(&mut lab);
    lab.world().node("compute03", "10.99.0.2", &["compute"]);
    lab.world().node("compute04", "10.99.0.24", &["compute"]);
    refusal(&lab, "rainbond.similar-address");
    // The host plans again without the refused node.
    lab.world().machine("compute03").has_conflict = true;
    for (id, is_deferred) in [("install:compute03", true), ("install:compute04", false)] {
        let action = lab.step(id).action;
        assert_eq!(matches!(action, Action::Deferred(_)), is_deferred, "{id}");
    }
}

#[test]
fn an_address_of_a_removed_node_still_confuses_5_0() {
    let mut lab = lab(of_5_0());
    done(&mut lab);
    // `grctl node delete` leaves the line of a node.
    let known = lab.world().text("manage01", inventory::PATH).unwrap();
    lab.world().write(
        "manage01",
        inventory::PATH,
        format!("{known}x ansible_host=10.99.0.77\n"),
    );
    lab.world().node("compute03", "10.99.0.7", &["compute"]);
    let problem = refusal(&lab, "rainbond.similar-address");
    assert!(
        problem.message.contains("10.99.0.77"),
        "{}",
        problem.message
    );
}

#[test]
fn similar_addresses_are_installed_in_an_order_that_5_0_can_tell_apart() {
    let fixture = with_node(of_5_0(), "compute03", "10.99.0.2", &["compute"]);
    let mut lab = lab(fixture);
    let performed = done(&mut lab);
    let place = |id: &str| performed.iter().position(|step| step == id);
    assert!(place("install:compute03") < place("install:compute01"));
    assert!(!lab.world().memory.contains_key("reinstalled"));
}

#[test]
fn a_manager_that_the_installer_takes_for_the_first_one_is_refused() {
    let first = |init_node: &str| {
        let config = format!(r#"{{"version": "5.1"{init_node}}}"#);
        let mut fixture = fixture(world("5.1"), config);
        let world = &mut fixture.world;
        // 10.99.0.1 is a part of the addresses of all other managers.
        world.nodes[0].address = "10.99.0.1".into();
        world.machine("manage01").interfaces[1].addresses[0] = "10.99.0.1/24".into();
        fixture
    };
    let problems = lab(first("")).refusal();
    assert_eq!(problems.len(), 2, "{problems:?}");
    for (problem, node) in problems.iter().zip(["manage02", "manage03"]) {
        assert_eq!(
            (problem.code.as_str(), problem.node.as_deref()),
            ("rainbond.similar-address", Some(node))
        );
        assert!(
            problem
                .help
                .as_deref()
                .unwrap()
                .contains("init-node: manage02"),
            "{:?}",
            problem.help
        );
    }
    let lab = lab(first(r#", "init-node": "manage02""#));
    assert!(lab.plan().is_ok(), "the advice works");
}

#[test]
fn a_manager_that_joins_later_must_not_contain_the_address_of_the_first() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab.world()
        .node("manage04", "10.99.0.110", &["manage", "gateway"]);
    let problem = refusal(&lab, "rainbond.similar-address");
    assert!(
        problem
            .help
            .as_deref()
            .unwrap()
            .contains("does not contain 10.99.0.11"),
        "{problem:?}"
    );
}

#[test]
fn roles_that_an_early_5_1_cannot_add_are_refused() {
    let mut lab = lab(of_5_1());
    let joining = lab.world().nodes.split_off(1);
    done(&mut lab);
    lab.world().nodes.extend(joining);
    for patch in ["0", "5"] {
        lab.world().memory.insert("patch".into(), patch.into());
        let problem = refusal(&lab, "rainbond.roles");
        assert!(
            problem.message.contains("manage,gateway") && problem.message.contains("5.1.6"),
            "{}",
            problem.message
        );
    }
    lab.world().memory.insert("patch".into(), "6".into());
    done(&mut lab);
    // Nodes that are installed need no newer tool.
    lab.world().memory.insert("patch".into(), "5".into());
    assert!(lab.plan().is_ok());
}

#[test]
fn an_offline_bundle_of_an_early_5_1_is_refused_before_the_installation() {
    let config = r#"{"version": "5.1", "install": "offline"}"#;
    let mut lab = lab(fixture(world("5.1"), config));
    lab.world().memory.insert("patch".into(), "5".into());
    unpacked(&mut lab.world(), "manage01");
    let (step, why) = lab.failure();
    assert_eq!((step.as_str(), inits(&lab)), ("version:manage01", 0));
    assert!(why.contains("5.1.6"), "{why}");
}

#[test]
fn an_installation_without_a_domain_does_not_need_the_vendor() {
    for version in ["5.0", "5.1"] {
        let mut lab = lab(fixture(
            world(version),
            format!(r#"{{"version": "{version}"}}"#),
        ));
        let warnings = lab.plan().unwrap().warnings;
        let warning = warnings
            .iter()
            .find(|warning| warning.code == "rainbond.no-domain")
            .expect("a warning");
        assert!(warning.message.contains("10.99.0.100.nip.io"));
        // The vendor's server does not answer in this world.
        done(&mut lab);
        assert!(lab.world().memory["region/rainbond"].ends_with("\t10.99.0.100.nip.io"));
    }
}

#[test]
fn the_vendors_placeholder_is_no_domain_of_the_cluster() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    let row = region(VIP).replace("abc123.grapps.cn", "pass.grapps.cn");
    lab.world().memory.insert("region/rainbond".into(), row);
    let plan = lab.plan().unwrap();
    assert!(
        plan.steps
            .iter()
            .all(|step| !step.id.starts_with("domain:"))
    );
}

#[test]
fn a_password_that_the_installer_would_change_is_refused() {
    let manifest = arcus_plan::manifest::Manifest::read(env!("CARGO_MANIFEST_DIR")).unwrap();
    let keeps = |password: &str| manifest.permissions.secrets["exdb"].accepts(password.as_bytes());
    for good in [
        "Ab-,=+%@._-1",
        "a-Password.of+35@chars_that_is=kept",
        "abcdef",
    ] {
        assert!(keeps(good), "{good}");
    }
    for bad in [
        "Ab:cd1",
        "Ab/cd1",
        "@bcdef",
        "%bcdef",
        ",bcdef",
        "=",
        "012345",
        "1.1000",
        "0x1f00",
        "yes",
        "null",
        "False",
        "with blank",
        "quo'te",
        "dollar$x",
        "",
    ] {
        assert!(!keeps(bad), "{bad}");
    }
}

#[test]
fn compute_nodes_are_installed_one_at_a_time_by_5_0_only() {
    for (fixture, alone) in [(of_5_0(), true), (of_5_1(), false)] {
        let lab = lab(fixture);
        let second = lab.step("add:compute02").after;
        assert_eq!(second.contains(&"install:compute01".into()), alone);
    }
}

#[test]
fn a_node_without_ssh_on_port_22_is_refused_before_the_first_change() {
    for closed in [
        &["manage01"][..],
        &["compute01"],
        &["manage01", "manage02", "compute02"],
    ] {
        let lab = lab(of_5_1());
        for node in closed {
            lab.world().machine(node).sockets[0].port = 2222;
        }
        let problem = refusal(&lab, "rainbond.ssh-port");
        assert!(
            problem
                .message
                .contains(&format!("port 22 of {},", closed.join(", "))),
            "{}",
            problem.message
        );
    }
    // A node that is down is no reason, and an installed one needs no login.
    let mut lab = lab(of_5_1());
    lab.world().machine("compute02").reachable = false;
    assert!(lab.plan().is_ok());
    lab.world().machine("compute02").reachable = true;
    done(&mut lab);
    lab.world().machine("compute02").sockets[0].port = 2222;
    assert!(lab.plan().is_ok());
}

#[test]
fn a_gateway_whose_installation_failed_is_installed_by_the_next_apply() {
    let mut lab = lab(of_5_1());
    lab.world()
        .memory
        .insert("gateway-fails-on".into(), "manage02".into());
    let (step, why) = lab.failure();
    assert_eq!(step, "install:manage02");
    assert!(why.contains("gateway failed"), "{why}");
    lab.world().memory.remove("gateway-fails-on");
    // Rainbond forgets the failure as soon as the agent reports.
    lab.world().pass(60);
    let performed = done(&mut lab);
    assert!(
        performed.contains(&"delete:manage02".into())
            && performed.contains(&"install:manage02".into()),
        "{performed:?}"
    );
    assert!(lab.world().at("manage02").runs("rbd-gateway.service"));
    assert!(lab.converge().unwrap().performed().is_empty());
}
