//! Tests upgrades: one node at a time, from any interruption, and only to versions that Kubernetes allows.

use crate::common::{self, FEW, NODES, assert_resumable, offer, with, world};
use arcus_kubernetes::fake::set;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

pub const OLD: &str = r#"{"version": "1.33.4", "package-version": "1.33.4-1.1"}"#;
pub const NEW: &str = r#"{"version": "1.34.3"}"#;

type Nodes<'a> = &'a [(&'a str, &'a str, &'a [&'a str])];

/// A cluster with version 1.33.4, and packages of 1.34.3.
pub fn old(nodes: Nodes<'_>) -> World {
    let mut bare = world(nodes);
    offer(&mut bare, "1.33.4");
    let mut lab = Lab::<Kubeadm>::new(with(OLD, bare));
    lab.apply();
    let mut world = lab.world().clone();
    offer(&mut world, "1.34.3");
    world.pass(3_600);
    world
}

fn upgrade() -> Fixture {
    with(NEW, old(&FEW))
}

#[test]
fn each_node_is_upgraded_after_the_one_before() {
    let mut lab = Lab::<Kubeadm>::new(with(NEW, old(&NODES)));
    let report = lab.apply();
    let performed = report.performed();
    let mut wanted = Vec::new();
    for name in ["k1", "k2", "k3", "w1", "w2"] {
        for verb in [
            "kubeadm",
            "upgrade",
            "drain",
            "kubelet",
            "restart-kubelet",
            "uncordon",
        ] {
            wanted.push(match verb {
                "upgrade" => format!("upgrade:{name}@1.34.3"),
                _ => format!("{verb}:{name}"),
            });
        }
    }
    let ours: Vec<&str> = performed
        .iter()
        .copied()
        .filter(|id| wanted.iter().any(|own| own == id))
        .collect();
    assert_eq!(ours, wanted);
    let place = |id: &str| performed.iter().position(|own| *own == id);
    assert!(place("snapshot:k1").is_some() && place("snapshot:k1") < place("kubeadm:k1"));
    let pulled = Vec::from_iter(performed.iter().filter(|id| id.starts_with("pull:")));
    assert_eq!(pulled, [&"pull:k2@1.34.3", &"pull:k3@1.34.3"]);
    assert!(place("pull:k3@1.34.3") < place("uncordon:k1"));
    assert!(place("pull:k3@1.34.3") < place("forget-pull:k3"));
    let world = lab.world();
    for (name, ..) in NODES {
        assert_eq!(world.at(name).memory["kubelet"], "1.34.3");
        assert!(!world.memory[&format!("node {name}")].contains("\"cordoned\":true"));
    }
    assert_eq!(world.memory["inits"], "1");
}

#[test]
fn an_upgrade_can_be_interrupted_after_any_step() {
    assert_resumable(&upgrade());
}

/// Arcus and the machine that moves the pods away were switched off in the middle.
fn half_drained(world: &mut World, name: &str) {
    set(world, name, "cordoned", true.into());
    let pods = "evicting pod default/app (dry run)\n";
    world.memory.insert(format!("pods {name}"), pods.into());
    let job = world.machine("k1").jobs.entry(format!("drain:{name}"));
    job.or_insert(common::interrupted());
}

#[test]
fn only_pods_that_tolerate_all_taints_may_return_after_a_drain() {
    let succeeds = |tolerant: &str| {
        let mut world = old(&FEW);
        half_drained(&mut world, "w1");
        world.memory.insert("tolerant pods".into(), tolerant.into());
        let report = Lab::<Kubeadm>::new(with(NEW, world)).converge();
        report.is_ok_and(|report| report.performed().contains(&"restart-kubelet:w1"))
    };
    assert!(succeeds("default/app "));
    assert!(!succeeds("default/other "));
}

#[test]
fn an_interrupted_drain_continues() {
    let mut world = old(&FEW);
    half_drained(&mut world, "w1");
    world.write("w1", "/var/lib/arcus-kubernetes/closed", "upgrade");
    let mut lab = Lab::<Kubeadm>::new(with(NEW, world));
    let pending = lab.pending().unwrap();
    assert!(
        pending[0]
            .message
            .contains("the upgrade of w1 has not finished")
    );
    assert!(lab.apply().performed().contains(&"drain:w1"));
    let world = lab.world();
    assert!(!world.memory.contains_key("pods w1"));
    assert!(!world.memory["node w1"].contains("\"cordoned\":true"));
}

#[test]
fn a_node_that_stays_after_an_interrupted_removal_accepts_pods_again() {
    let mut lab = Lab::<Kubeadm>::new(with(OLD, old(&FEW)));
    lab.removing("w1");
    // The note, and the beginning of the drain.
    lab.crash_after(Some(2));
    let _ = lab.converge();
    lab.crash_after(None);
    half_drained(&mut lab.world(), "w1");
    lab.planning();
    let performed = lab.apply();
    assert_eq!(performed.performed(), ["uncordon:w1", "opened:w1"]);
    assert!(lab.world().memory.contains_key("pods w1"));
}

#[test]
fn the_next_control_plane_waits_until_this_one_serves_again() {
    let lab = Lab::<Kubeadm>::new(with(NEW, old(&NODES)));
    let steps = lab.plan().unwrap().steps;
    let step = |id: &str| steps.iter().find(|step| step.id == id).unwrap();
    let requests = |id: &str| step(id).goal.as_ref().unwrap().requests.len();
    assert_eq!(
        (
            requests("restart-kubelet:k1"),
            requests("restart-kubelet:w1")
        ),
        (5, 1)
    );
    let mut lab = lab;
    lab.world()
        .machine("k1")
        .memory
        .insert("sick".into(), String::new());
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "restart-kubelet:k1" && why.contains("not healthy"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(lab.world().at("k2").memory["kubelet"], "1.33.4");
}

#[test]
fn a_node_that_accepted_no_pods_before_stays_so() {
    let mut world = old(&FEW);
    let state = r#"{"created": "2", "cordoned": true}"#;
    world.memory.insert("node w1".into(), state.into());
    let mut lab = Lab::<Kubeadm>::new(with(NEW, world));
    let report = lab.apply();
    assert!(!report.performed().contains(&"uncordon:w1"));
    assert!(lab.world().memory["node w1"].contains("\"cordoned\":true"));
}

fn refused(config: &str, world: World) -> Vec<Problem> {
    match Lab::<Kubeadm>::new(with(config, world)).plan() {
        Err(Trouble::Refused(problems)) => problems,
        other => panic!("{config}: {other:?}"),
    }
}

#[test]
fn versions_and_settings_that_the_cluster_cannot_get_are_refused() {
    for (config, code, pointer) in [
        (
            r#"{"version": "1.32.1"}"#,
            "kubernetes.downgrade",
            Some("/version"),
        ),
        (
            r#"{"version": "1.35.0"}"#,
            "kubernetes.skipped",
            Some("/version"),
        ),
        (
            r#"{"version": "1.33.4", "services": "10.97.0.0/16"}"#,
            "kubernetes.fixed",
            Some("/services"),
        ),
    ] {
        let problems = refused(config, old(&FEW));
        let found = (problems[0].code.as_str(), problems[0].pointer.as_deref());
        assert_eq!(found, (code, pointer), "{problems:?}");
    }
}

#[test]
fn nodes_join_before_an_upgrade() {
    let mut world = old(&FEW);
    world.node("w3", "10.99.0.23", &["worker"]);
    let problems = refused(NEW, world);
    assert_eq!(
        (problems[0].code.as_str(), problems[0].node.as_deref()),
        ("kubernetes.upgrade-waits", Some("w3"))
    );
}

#[test]
fn an_upgrade_ignores_the_check_of_the_system_like_the_installation() {
    let mut lab = crate::common::installed();
    crate::common::offer(&mut lab.world(), "1.35.0");
    lab.fixture().config = r#"{"version": "1.35.0", "package-version": "1.35.0-1.1", "ignore-preflight-errors": ["SystemVerification"]}"#.into();
    let step = format!("{:?}", lab.step("upgrade:k1@1.35.0").action);
    assert!(step.contains("SystemVerification"), "{step}");
}
