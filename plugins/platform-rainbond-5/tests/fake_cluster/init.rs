//! Installation of the first node: the right arguments, and never a second `init`.

use crate::common::*;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::facts::JobFact;
use arcus_sdk::fake::{Lab, Trouble};

#[test]
fn init_of_5_1_gets_all_settings() {
    let config = r#"{"version": "5.1", "eip": "192.0.2.1", "domain": "apps.example.org", "installer-checks": false}"#;
    let lab = lab(fixture(world("5.1"), config));
    assert_eq!(
        argv(&lab.step("init:manage01")),
        [
            "/opt/arcus/grctl",
            "init",
            "--role",
            "manage,gateway",
            "--rainbond-version",
            "5.1",
            "--install-type",
            "online",
            "--iip",
            "10.99.0.11",
            "--eip",
            "192.0.2.1",
            "--vip",
            VIP,
            "--domain",
            "apps.example.org",
            "--network",
            "calico",
            "--pod-cidr",
            "10.244.0.0/16",
            "--enable-check",
            "disable",
            "--storage",
            "gfs",
            "--storage-args",
            "10.99.0.31:/data /grdata glusterfs backupvolfile-server=10.99.0.32,log-level=WARNING 0 0",
        ]
    );
    let init = lab.step("init:manage01");
    assert!(init.once && matches!(&init.action, Action::Job(job) if job.ignore_exit_status));
    let needs: Vec<&str> = init
        .needs
        .iter()
        .map(|need| need.milestone.as_str())
        .collect();
    assert_eq!(needs, ["storage.mounted", "network.ready", "vip.answering"]);
}

/// More would slow down each first plan. Add probes to an existing batch instead.
#[test]
fn bare_nodes_are_read_in_two_round_trips() {
    assert_eq!(lab(of_5_1()).round_trips(), Ok(2));
}

#[test]
fn a_storage_server_does_not_mount_the_shared_directory() {
    let mut fixture = of_5_1();
    fixture.given.offers.storage[0].1.local = vec!["manage01".into()];
    let mut lab = lab(fixture);
    assert!(
        !argv(&lab.step("init:manage01"))
            .iter()
            .any(|word| word.starts_with("--storage"))
    );
    let warned = |lab: &Lab<arcus_platform_rainbond_5::Rainbond>| {
        lab.plan()
            .unwrap()
            .warnings
            .iter()
            .any(|problem| problem.code == "rainbond.exports")
    };
    assert!(warned(&lab), "its exports are written over");
    done(&mut lab);
    assert!(!warned(&lab), "that was once");
}

#[test]
fn init_of_5_0_gets_its_own_roles() {
    let lab = lab(of_5_0());
    let init = lab.step("init:manage01");
    assert_eq!(
        argv(&init),
        [
            "/opt/arcus/grctl",
            "init",
            "--role",
            "master",
            "--rainbond-version",
            "5.0",
            "--install-type",
            "online",
            "--iip",
            "10.99.0.11",
            "--vip",
            VIP,
            "--domain",
            "10.99.0.100.nip.io",
            "--network",
            "calico",
            "--pod-cidr",
            "10.244.0.0/16",
        ]
    );
    assert!(
        init.needs
            .iter()
            .all(|need| need.milestone != "vip.answering"),
        "`grctl` does not use the virtual address"
    );
}

#[test]
fn no_command_contains_a_password() {
    for fixture in [of_5_0(), of_5_1()] {
        for step in lab(fixture).plan().unwrap().steps {
            if let Action::Command(command) | Action::Job(command) = &step.action {
                let bad =
                    |word: &String| word == "-p" || word.contains("pass") || word.contains(".pub");
                assert!(!command.argv.iter().any(bad), "{:?}", command.argv);
            }
        }
    }
}

#[test]
fn the_order_of_the_file_does_not_matter() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab.world().nodes.reverse();
    assert!(lab.converge().unwrap().performed().is_empty());
    assert_eq!(inits(&lab), 1);
    lab.fixture().config = r#"{"version": "5.1", "init-node": "manage02"}"#.into();
    let problem = lab.refusal().remove(0);
    assert_eq!(
        (problem.code.as_str(), problem.pointer.as_deref()),
        ("rainbond.init-node-moved", Some("/init-node"))
    );
    assert!(problem.message.contains("manage01"), "{}", problem.message);
}

#[test]
fn no_second_init_while_the_first_manager_is_silent() {
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab.world().nodes.reverse();
    lab.world().machine("manage01").reachable = false;
    let report = lab.converge().unwrap();
    assert!(report.performed().is_empty(), "{:?}", report.performed());
    assert!(!report.is_done());
    let plan = lab.plan().unwrap();
    let init = plan
        .steps
        .iter()
        .find(|step| step.id.starts_with("init:"))
        .unwrap();
    assert_eq!(
        init.id, "init:manage01",
        "the others have members of etcd, so the bootstrap is the silent one"
    );
    assert!(matches!(init.action, Action::Deferred(_)));
    assert_eq!(plan.warnings[0].code, "rainbond.bootstrap-unknown");
    assert_eq!(inits(&lab), 1);
}

#[test]
fn init_waits_until_every_manager_answers() {
    for silent in ["manage01", "manage02", "manage03"] {
        let mut lab = lab(of_5_1());
        lab.world().machine(silent).reachable = false;
        let report = lab.converge().unwrap();
        assert!(
            report.performed().iter().all(|id| !id.starts_with("init:")),
            "{silent}: {:?}",
            report.performed()
        );
        assert_eq!(inits(&lab), 0);
        lab.world().machine(silent).reachable = true;
        done(&mut lab);
        assert_eq!(inits(&lab), 1);
    }
}

#[test]
fn a_running_init_is_found_on_any_manager() {
    let lab = lab(of_5_1());
    lab.world().nodes.swap(0, 1);
    lab.world()
        .write("manage01", "/opt/rainbond/.init/uuid", "x");
    let job = JobFact {
        running: true,
        status: None,
        started_s: 1,
        tail: b" --- Installing etcd... --- \n".to_vec(),
    };
    lab.world()
        .machine("manage01")
        .jobs
        .insert("init:manage01".into(), job);
    let plan = lab.plan().unwrap();
    assert!(
        plan.steps
            .iter()
            .any(|step| step.id == "init:manage01" && matches!(step.action, Action::Job(_)))
    );
    assert!(
        plan.steps
            .iter()
            .all(|step| !["init:manage02", "upload:manage01"].contains(&step.id.as_str()))
    );
}

#[test]
fn two_installed_first_nodes_are_refused() {
    let lab = lab(of_5_1());
    for node in ["manage01", "manage03"] {
        lab.world().write(node, MARK, "5.1\n");
    }
    let problem = lab.refusal().remove(0);
    assert_eq!(problem.code, "rainbond.two-clusters");
    assert!(
        problem.message.contains("manage01 and manage03"),
        "{}",
        problem.message
    );
}

#[test]
fn an_unfinished_init_is_reported_and_never_repeated() {
    let mut lab = lab(of_5_1());
    lab.world()
        .memory
        .insert("init-breaks".into(), "yes".into());
    let (step, why) = lab.failure();
    assert_eq!(step, "init:manage01");
    assert!(why.contains("FAILED! => {\"msg\": \"no space\"}"), "{why}");
    lab.world().memory.remove("init-breaks");
    for _ in 0..2 {
        let problem = lab.refusal().remove(0);
        assert_eq!(problem.code, "rainbond.half-init");
        assert!(problem.message.contains("no space"), "{}", problem.message);
        let help = problem.help.unwrap();
        assert!(
            help.contains("/opt/arcus/grctl init --role manage,gateway")
                && help.contains("rm -rf /opt/rainbond/.init"),
            "{help}"
        );
        lab.world().nodes.reverse();
    }
    assert_eq!(inits(&lab), 1);
}

#[test]
fn after_a_reset_the_next_apply_runs_init() {
    let mut lab = lab(of_5_1());
    lab.world()
        .memory
        .insert("init-breaks".into(), "yes".into());
    lab.failure();
    lab.world().memory.remove("init-breaks");
    lab.world().remove("manage01", "/opt/rainbond/.init/uuid");
    done(&mut lab);
    assert_eq!(inits(&lab), 2);
}

#[test]
fn data_of_a_cluster_on_another_manager_is_refused() {
    let lab = lab(of_5_1());
    lab.world()
        .write("manage02", "/opt/rainbond/data/etcd/member/snap", "x");
    let problem = lab.refusal().remove(0);
    assert_eq!(
        (problem.code.as_str(), problem.node.as_deref()),
        ("rainbond.remains", Some("manage02"))
    );
}

#[test]
fn an_init_without_effect_fails_and_can_be_repeated() {
    let mut lab = lab(of_5_1());
    lab.world().memory.insert("init-lies".into(), "yes".into());
    let (step, why) = lab.failure();
    assert_eq!(step, "init:manage01");
    assert!(
        why.contains("without /opt/rainbond/.rainbond.success"),
        "{why}"
    );
    lab.world().memory.remove("init-lies");
    done(&mut lab);
}

#[test]
fn other_versions_are_refused() {
    // The installer has another version.
    let mut other = lab(fixture(world("5.0"), r#"{"version": "5.1"}"#));
    let (step, why) = other.failure();
    assert_eq!(step, "version:manage01");
    assert!(why.contains("for Rainbond 5.0"), "{why}");
    assert_eq!(inits(&other), 0);
    // The installed cluster has another version.
    let mut lab = lab(of_5_1());
    done(&mut lab);
    lab.fixture().config = r#"{"version": "5.0"}"#.into();
    let problem = lab.refusal().remove(0);
    assert_eq!(
        (problem.code.as_str(), problem.pointer.as_deref()),
        ("rainbond.version-differs", Some("/version"))
    );
}

#[test]
fn the_version_of_a_self_built_installer_is_in_its_help() {
    let mut lab = lab(of_5_1());
    lab.world().memory.insert("self-built".into(), "yes".into());
    done(&mut lab);
}

#[test]
fn a_downloaded_installer_must_have_its_digest() {
    let right = arcus_plan::file_match::digest(b"fetched");
    let config = |digest: &str| {
        format!(
            r#"{{"version": "5.1", "grctl": {{"url": "https://example.org/grctl-5.1", "sha256": "{digest}"}}}}"#
        )
    };
    let mut good = lab(fixture(world("5.1"), config(&right)));
    let performed = done(&mut good);
    assert!(
        performed.iter().any(|id| id == "install-grctl:manage01")
            && performed.iter().all(|id| id != "upload:manage01")
    );
    let mut bad = lab(fixture(world("5.1"), config(&"0".repeat(64))));
    let (step, why) = bad.failure();
    assert_eq!(step, "fetch:manage01");
    assert!(why.contains(&right), "{why}");
    assert!(bad.world().read("manage01", "/opt/arcus/grctl").is_none());
    let without = lab(fixture(
        world("5.1"),
        r#"{"version": "5.1", "grctl": {"url": "https://example.org/grctl"}}"#,
    ));
    let Err(Trouble::Refused(problems)) = without.requirements() else {
        panic!("not refused")
    };
    assert_eq!(problems[0].pointer.as_deref(), Some("/grctl/url"));
}

#[test]
fn an_uploaded_installer_must_have_its_digest() {
    let right = arcus_plan::file_match::digest(b"artifact grctl");
    let config =
        |digest: &str| format!(r#"{{"version": "5.1", "grctl": {{"sha256": "{digest}"}}}}"#);
    done(&mut lab(fixture(world("5.1"), config(&right))));
    let (step, _) = lab(fixture(world("5.1"), config(&"0".repeat(64)))).failure();
    assert_eq!(step, "upload:manage01");
}

#[test]
fn the_virtual_address_must_be_on_the_first_node_during_init() {
    let mut lab = lab(of_5_1());
    let address = lab.world().machine("manage01").interfaces[1]
        .addresses
        .pop()
        .unwrap();
    lab.world().machine("manage02").interfaces[1]
        .addresses
        .push(address);
    let (step, why) = lab.failure();
    assert_eq!(step, "address:manage01");
    assert!(why.contains("on another node"), "{why}");
    // After the installation the address may move.
    let address = lab.world().machine("manage02").interfaces[1]
        .addresses
        .pop()
        .unwrap();
    lab.world().machine("manage01").interfaces[1]
        .addresses
        .push(address.clone());
    done(&mut lab);
    lab.world().machine("manage01").interfaces[1]
        .addresses
        .pop();
    lab.world().machine("manage02").interfaces[1]
        .addresses
        .push(address);
    assert!(lab.converge().unwrap().performed().is_empty());
}

#[test]
fn all_mistakes_in_the_file_are_reported_together() {
    let config = r#"{"version": "5.0", "init-node": "compute01", "eip": "10.0.0.1/24"}"#;
    let mut given = fixture(world("5.0"), config);
    given.world.node("edge01", "10.99.0.41", &["gateway"]);
    let Err(Trouble::Refused(problems)) = lab(given).requirements() else {
        panic!("taken")
    };
    let codes: Vec<&str> = problems
        .iter()
        .map(|problem| problem.code.as_str())
        .collect();
    assert_eq!(
        codes,
        ["rainbond.eip", "rainbond.init-node", "rainbond.roles"]
    );
}

#[test]
fn unsupported_networks_are_refused() {
    for (kind, by_platform) in [("midonet", true), ("calico", false), ("cilium", false)] {
        let given = of_5_1().given(|given| {
            let network = given.offers.network.as_mut().unwrap();
            (network.kind, network.by_platform) = (kind.into(), by_platform);
        });
        let Err(Trouble::Refused(problems)) = lab(given).requirements() else {
            panic!("{kind} is not refused")
        };
        assert!(
            problems.len() == 1 && problems[0].code == "rainbond.network",
            "{kind}: {problems:?}"
        );
    }
}
