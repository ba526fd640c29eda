//! Lost machines, new addresses, and one broken part.

use crate::common::{CONFIG, NODES, installed, members, set, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::fake::{Lab, Trouble, World};
use arcus_sdk::prelude::*;

/// Also checks that an apply names the repair.
fn repairing(world: World) -> Lab<Kubeadm> {
    let mut lab = Lab::new(with(CONFIG, world));
    let refusal = lab.refusal();
    assert!(
        refusal[0].help.as_ref().unwrap().contains("`arcus repair`"),
        "{refusal:#?}"
    );
    lab.repairing();
    lab
}

/// Arcus is killed after each step.
fn repair_then_apply(lab: &mut Lab<Kubeadm>) {
    assert!((0..80).any(|_| {
        lab.crash_after(Some(1));
        lab.world().pass(2);
        match lab.converge() {
            Err(Trouble::Crashed) => false,
            ended => ended.unwrap().is_done(),
        }
    }));
    lab.crash_after(None);
    lab.planning();
    lab.apply();
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

fn has_risk(lab: &Lab<Kubeadm>, risk: Disruption) -> bool {
    lab.steps().iter().any(|it| it.disrupts.contains(&risk))
}

fn without_two() -> World {
    let mut lost = installed().world().clone();
    for name in ["k1", "k2"] {
        *lost.machine(name) = world(&NODES).at(name).clone();
    }
    lost
}

fn moved(mut world: World, names: &[&str]) -> World {
    for name in names {
        world.machine(name).memory.remove("etcd");
        set(&mut world, name, "signs", "own-address 192.0.2.1\n");
    }
    world
}

#[test]
fn the_survivor_keeps_its_own_etcd() {
    let mut lab = repairing(without_two());
    assert!(has_risk(&lab, Disruption::Quorum) && has_risk(&lab, Disruption::Data));
    repair_then_apply(&mut lab);
    assert_eq!(lab.world().memory["seed"], "k3");
}

#[test]
fn the_survivor_waits_while_an_old_machine_may_return() {
    let lab = repairing(without_two());
    lab.world().machine("k2").reachable = false;
    assert!(
        lab.refusal()[0]
            .help
            .as_ref()
            .unwrap()
            .contains("install new machines")
    );
    lab.world().machine("k2").reachable = true;
    let mut elsewhere = lab.world().clone();
    elsewhere.nodes[1].address = "10.99.0.52".into();
    elsewhere.on_probe(|_, _, probe| {
        matches!(probe, Probe::Reach((_, 2380))).then_some(Fact::Reach(Reachability::Open))
    });
    assert!(
        repairing(elsewhere).refusal()[0]
            .message
            .contains("an old control plane answers at 10.99.0.12")
    );
}

#[test]
fn only_a_moved_majority_starts_again_from_the_newest_member() {
    let mut built = installed().world().clone();
    set(&mut built, "k2", "revision", "7");
    let worker = NODES[3].0;
    for (names, seed) in [
        (&["k1", "k2", "k3", worker][..], Some("k2")),
        (&["k1", "k3"], Some("k2")),
        (&["k1"], None),
        (&[worker], None),
    ] {
        let mut lab = repairing(moved(built.clone(), names));
        assert!(has_risk(&lab, Disruption::Outage));
        assert_eq!(has_risk(&lab, Disruption::Data), seed.is_some());
        repair_then_apply(&mut lab);
        assert_eq!(lab.world().memory.get("seed").map(String::as_str), seed);
    }
}

#[test]
fn a_move_is_refused_for_a_silent_member_and_for_swapped_lines() {
    let lab = repairing(moved(installed().world().clone(), &["k1", "k2", "k3"]));
    lab.world().machine("k3").reachable = false;
    assert_eq!(lab.refusal()[0].code, "kubernetes.old-member");
    let certificate = crate::programs::der::certificate("k2", "271222");
    set(
        &mut lab.world(),
        "k1",
        "signs",
        &format!("own-address 192.0.2.1\ncertificate {certificate}\n"),
    );
    assert!(
        lab.refusal()[0]
            .message
            .contains("is k2 in Kubernetes, and cannot become k1")
    );
}

#[test]
fn a_damaged_runtime_is_rebuilt_only_with_consent() {
    let mut broken = installed().world().clone();
    set(
        &mut broken,
        "k3",
        "signs",
        "damaged-runtime panic: invalid freelist page\n",
    );
    broken.simulate(|_, run| {
        run.argv
            .get(1)?
            .starts_with("/run/containerd")
            .then(|| run.prints("/t/k8s.io/1\n/t/moby/2\n"))
    });
    let mut lab = repairing(broken);
    assert!(
        lab.step("runtime:k3:containerd")
            .disrupts
            .contains(&Disruption::Data)
    );
    assert!(
        lab.plan().unwrap().warnings[0]
            .message
            .ends_with("namespaces: moby")
    );
    repair_then_apply(&mut lab);
}

#[test]
fn all_nodes_use_the_bundle_that_a_repair_has_brought() {
    let mut broken = installed().world().clone();
    set(&mut broken, "k3", "signs", "damaged-runtime panic\n");
    let mut lab = repairing(broken);
    lab.fixture().given.preparation.bundle = Some(Default::default());
    lab.apply();
    for node in ["k1", "k3", "w1"] {
        let hosts = lab
            .world()
            .text(node, "/etc/containerd/certs.d/_default/hosts.toml");
        assert!(hosts.unwrap().contains(arcus_sdk::bundle::MIRROR), "{node}");
    }
}

#[test]
fn an_old_node_gets_its_name_in_an_apply_and_a_lost_one_also_in_a_repair() {
    let mut lab = installed();
    set(&mut lab.world(), "k1", "signs", "named-after k1\n");
    set(&mut lab.world(), "k2", "signs", "named-after srv-02\n");
    lab.repairing();
    assert_eq!(lab.apply().performed(), ["name-program:k2", "node-name:k2"]);
    lab.planning();
    assert!(lab.apply().performed().contains(&"node-name:k1"));
}
