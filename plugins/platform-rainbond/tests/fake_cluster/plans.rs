//! Tests the installation, later changes, and recovery.

use crate::api::{PODS, on_port_80, with_field};
use crate::common::{VALUES, bare, foreign, installed, with, world};
use crate::database::LOGIN;
use arcus_kubernetes::fake::{pod, waiting};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::{Disruption, Step};
use arcus_sdk::contract::inputs::AddressPurpose;
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble};

const DATABASE: &str = r#"{"database": {"host": "10.99.0.9", "user": "rainbond"}}"#;
const EXISTING: &str = r#"{"existing": true}"#;

pub fn step<'a>(steps: &'a [Step], id: &str) -> &'a Step {
    let found = steps.iter().find(|step| step.id == id);
    found.unwrap_or_else(|| panic!("no step {id}"))
}

/// How often Helm has run.
pub fn runs(lab: &Lab<Rainbond>) -> String {
    lab.world().memory["runs"].clone()
}

/// Replaces a part of the fixture. The machines keep their state.
pub fn change(lab: &mut Lab<Rainbond>, change: impl FnOnce(Fixture) -> Fixture) {
    let fixture = lab.fixture().clone();
    *lab.fixture() = change(fixture);
}

fn problems(lab: &Lab<Rainbond>) -> Vec<Problem> {
    match lab.requirements() {
        Err(Trouble::Refused(problems)) => problems,
        other => panic!("{other:?}"),
    }
}

#[test]
fn volumes_work_before_rainbond_creates_any() {
    let mut lab = Lab::<Rainbond>::new(bare());
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id).unwrap();
    assert!(place("volumes:k1") < place("apply-storage:k1"));
    assert!(place("apply-storage:k1") < place("install:k1"));
    for node in ["k1", "k2", "w1"] {
        assert_eq!(lab.world().at(node).memory["link"], "/srv/shared/rainbond");
    }
}

#[test]
fn a_stale_address_of_the_registry_is_replaced() {
    let mut lab = Lab::<Rainbond>::new(bare());
    let stale = "127.0.0.1 localhost\n10.99.0.11 goodrain.me other\n10.99.0.100 goodrain.me\n";
    lab.world().write("w1", "/etc/hosts", stale);
    lab.apply();
    let hosts = lab.world().text("w1", "/etc/hosts").unwrap();
    assert_eq!(hosts.matches("goodrain.me").count(), 1, "{hosts}");
    assert!(hosts.contains("\n10.99.0.100 goodrain.me\n"), "{hosts}");
}

#[test]
fn helm_runs_again_only_after_a_change() {
    let mut lab = installed(DATABASE);
    lab.apply();
    assert_eq!(runs(&lab), "1");
    change(&mut lab, |fixture| {
        fixture.secret("database-password", "other")
    });
    lab.apply();
    assert_eq!(runs(&lab), "2");
    change(&mut lab, |fixture| {
        fixture.artifact("rainbond-chart", b"6.9.8")
    });
    lab.apply();
    assert_eq!(runs(&lab), "3");
}

#[test]
fn a_later_apply_needs_no_artifacts() {
    let mut lab = installed("{}");
    change(&mut lab, |fixture| {
        let fixture = fixture.without_artifact("helm");
        fixture
            .without_artifact("rainbond-chart")
            .given(|given| given.artifacts.clear())
    });
    lab.apply();
    lab.fixture().config = r#"{"images": "registry.example.com/goodrain"}"#.into();
    lab.apply();
    assert_eq!(runs(&lab), "2");
}

#[test]
fn an_interrupted_installation_continues_and_keeps_its_data() {
    let mut lab = Lab::<Rainbond>::new(bare());
    {
        let memory = &mut lab.world().memory;
        memory.insert("fails helm".into(), "Error: context canceled\n".into());
        memory.insert("data".into(), "users".into());
    }
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "install:k1" && why.contains("context canceled"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(step(&lab.plan().unwrap().steps, "recover:k1").disrupts, []);
    let report = lab.apply();
    assert!(report.performed().contains(&"recover:k1"));
    assert_eq!(lab.world().memory["data"], "users");
}

#[test]
fn passwords_are_only_in_files_for_root() {
    let lab = installed(DATABASE);
    let plan = format!("{:?}", lab.plan().unwrap());
    assert!(!plan.contains("value-of-database-password"));
    let world = lab.world();
    for (name, machine) in &world.machines {
        for (path, file) in &machine.files {
            let text = String::from_utf8_lossy(&file.content);
            let has_password = text.contains("value-of-database-password");
            assert_eq!(
                has_password,
                (path == VALUES && name == "k1") || (path == LOGIN && name != "w1"),
                "{path} of {name}"
            );
            assert!(!has_password || file.mode == 0o600);
        }
    }
}

#[test]
fn another_storage_class_of_this_name_is_refused() {
    let lab = Lab::<Rainbond>::new(bare());
    let class = "rancher.io/local-path ";
    lab.world().memory.insert("class".into(), class.into());
    match lab.plan() {
        Err(Trouble::Refused(problems)) => {
            assert_eq!(problems[0].code, "rainbond.storage-class");
            assert!(problems[0].message.ends_with("of rancher.io/local-path"));
        }
        other => panic!("{other:?}"),
    }
    installed(r#"{"storage-class": "local-path"}"#);
}

#[test]
fn an_application_on_port_80_is_refused_before_the_first_installation() {
    let mut lab = Lab::<Rainbond>::new(bare());
    let add = |lab: &Lab<Rainbond>, phase: &str| {
        let pod = on_port_80(arcus_kubernetes::fake::pod("default", "app-x", "k2"));
        lab.world()
            .put_object(PODS, with_field(pod, "status.phase", phase));
    };
    add(&lab, "Running");
    match lab.plan() {
        Err(Trouble::Refused(problems)) => {
            assert_eq!(problems[0].code, "rainbond.ports");
            let message = "default/app-x uses port 80 of k2, which Rainbond's gateway needs";
            assert_eq!(problems[0].message, message);
        }
        other => panic!("{other:?}"),
    }
    add(&lab, "Succeeded");
    lab.apply();
    add(&lab, "Running");
    assert_eq!(lab.round_trips(), Ok(1), "it asks for pods again");
}

#[test]
fn rainbond_of_others_gets_the_virtual_address_and_keeps_its_settings() {
    let mut lab = Lab::<Rainbond>::new(with(EXISTING, foreign()));
    let steps = lab.plan().unwrap().steps;
    let risks = [Disruption::Adopt, Disruption::Outage];
    assert_eq!(step(&steps, "point:rainbond@k1").disrupts, risks);
    lab.apply();
    let world = lab.world();
    assert_eq!(
        world.memory["settings"],
        "example.com/own|k1 k2|10.99.0.100 10.99.0.100 10.99.0.100|k1 k2"
    );
    assert_eq!(world.memory["class"], "rancher.io/local-path ");
    assert!(!world.memory.contains_key("runs"), "Helm has run");
    let hosts = world.text("w1", "/etc/hosts").unwrap();
    assert!(hosts.contains("10.99.0.100 goodrain.me"), "{hosts}");
}

#[test]
fn apply_waits_until_a_new_gateway_node_has_its_gateway() {
    let mut world = foreign();
    world.memory.insert("old gateways".into(), "k1".into());
    let lab = Lab::<Rainbond>::new(with(EXISTING, world));
    let trouble = crate::common::why_not_ready(&lab);
    assert!(
        trouble.contains("waiting for rbd-gateway on k2"),
        "{trouble}"
    );
}

#[test]
fn a_gateway_that_a_drain_has_doubled_moves_within_the_approved_plan() {
    let mut lab = Lab::<Rainbond>::new(with(EXISTING, foreign()));
    lab.apply();
    let approved = lab.plan().unwrap().steps;
    lab.world()
        .memory
        .insert("old gateways".into(), "k1".into());
    let second = waiting(pod("rbd-system", "rbd-gateway-b", "k1"), "CrashLoopBackOff");
    lab.world().put_object(crate::api::PODS, second);
    for id in ["move-gateway:k1", "ready:k1"] {
        let needs = format!("{:?}", step(&approved, id).needs);
        assert!(
            needs.contains("kubernetes.joined") && needs.contains("k2"),
            "{needs}"
        );
    }
    assert!(lab.apply().performed().contains(&"move-gateway:k1"));
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn rainbond_of_others_changes_only_for_a_virtual_address() {
    let fixture = with(EXISTING, foreign()).given(|given| given.offers.gateway = None);
    let mut lab = Lab::<Rainbond>::new(fixture);
    let before = lab.world().memory.clone();
    lab.apply();
    // Only its network policies are new.
    lab.world().memory.remove("policy");
    assert_eq!(lab.world().memory, before);
    assert!(
        !lab.world()
            .text("k1", "/etc/hosts")
            .unwrap()
            .contains("goodrain.me")
    );
}

#[test]
fn rainbond_of_others_is_not_installed_again() {
    match Lab::<Rainbond>::new(with("{}", foreign())).plan() {
        Err(Trouble::Refused(problems)) => assert_eq!(problems[0].code, "rainbond.existing"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn nodes_learn_the_registry_and_gateways_their_ports() {
    let lab = Lab::<Rainbond>::new(bare());
    let requirements = lab
        .requirements()
        .unwrap_or_else(|trouble| panic!("{trouble}"));
    let [registry] = requirements.registries.as_slice() else {
        panic!("{:?}", requirements.registries);
    };
    let (user, _) = registry.login.clone().unwrap();
    assert_eq!(
        (registry.name.as_str(), user.as_str()),
        ("goodrain.me", "admin")
    );
    assert_eq!(registry.secret(), Some("hub-password"));
    assert_eq!(requirements.health[0].purpose, AddressPurpose::Users);
    let gateway = requirements
        .machines
        .iter()
        .find(|machine| machine.role == "gateway");
    assert_eq!(
        gateway.unwrap().ports,
        [
            80, 443, 6060, 7070, 7080, 8099, 8443, 8889, 9009, 9180, 12379
        ]
    );
}

#[test]
fn clusters_that_rainbond_cannot_use_are_refused() {
    let none = with("{}", world()).given(|given| {
        given.offers.kubernetes = None;
        given.offers.storage.clear();
    });
    let found = problems(&Lab::new(none));
    let codes: Vec<&str> = found.iter().map(|problem| problem.code.as_str()).collect();
    assert_eq!(codes, ["rainbond.no-kubernetes", "rainbond.no-storage"]);
    assert!(found[0].help.as_ref().unwrap().contains("use: rainbond-5"));

    let mut old = world();
    old.node("g1", "10.99.0.31", &["gateway"]);
    let old = with("{}", old).given(|given| {
        given.offers.kubernetes.as_mut().unwrap().version = "1.23.17".into();
    });
    let found = problems(&Lab::new(old));
    let codes: Vec<&str> = found.iter().map(|problem| problem.code.as_str()).collect();
    assert_eq!(codes, ["rainbond.kubernetes-version", "rainbond.no-pods"]);
}

#[test]
fn one_gateway_gets_one_copy_of_each_component() {
    let mut world = world();
    world.nodes[1].roles.retain(|role| role != "gateway");
    let mut lab = Lab::<Rainbond>::new(with("{}", world));
    lab.apply();
    assert!(
        lab.world()
            .text("k1", VALUES)
            .unwrap()
            .contains("replicas: 1\n")
    );
}

#[test]
fn a_wrong_helm_is_found_without_kubernetes() {
    for (version, says) in [
        ("v3.19.0+gabc", "`v3.19.0+gabc`"),
        ("", "Exec format error"),
    ] {
        let mut lab = Lab::<Rainbond>::new(bare());
        lab.world().memory.insert("helm".into(), version.into());
        let steps = lab.plan().unwrap().steps;
        for id in ["folder:k1", "helm:k1", "helm-version:k1"] {
            assert!(
                step(&steps, id).needs.is_empty(),
                "{id} waits for another plugin"
            );
        }
        let trouble = lab.converge().expect_err(version).to_string();
        assert!(
            trouble.contains(says) && trouble.contains("--artifact helm="),
            "{trouble}"
        );
        assert!(!lab.world().memory.contains_key("runs"));
    }
}

/// The simulation of Helm refuses a chart with other definitions.
#[test]
fn an_upgrade_applies_definitions_first_and_can_be_interrupted() {
    let upgrade = || {
        let mut world = installed("{}").world().clone();
        world.pass(3_600);
        with("{}", world).artifact("rainbond-chart", b"6.9.8")
    };
    let mut lab = Lab::<Rainbond>::new(upgrade());
    assert!(lab.apply().performed().contains(&"definitions:k1"));
    arcus_sdk::fake::properties::every_prefix_can_be_resumed::<Rainbond>(upgrade);
}

#[test]
fn a_storage_class_without_volumes_can_be_corrected() {
    let mut lab = installed(r#"{"storage-class": "nsf"}"#);
    lab.world().memory.insert("claims".into(), String::new());
    lab.fixture().config = r#"{"storage-class": "nfs"}"#.into();
    lab.apply();
    assert_eq!(lab.world().memory["used class"], "nfs");
}

#[test]
fn an_unfinished_helm_run_of_others_is_removed_only_with_consent() {
    let mut lab = installed("{}");
    for status in ["pending-upgrade", "pending-rollback", "uninstalling"] {
        lab.world().memory.insert("release".into(), status.into());
        let steps = lab.plan().unwrap().steps;
        let recover = step(&steps, "recover:rainbond@k1");
        assert_eq!(recover.disrupts, [Disruption::Adopt]);
        lab.apply();
        assert_eq!(lab.world().memory["release"], "deployed");
    }
}
