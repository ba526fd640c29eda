//! Replicas with a local volume in upgrades, reboots and removals. The fake cluster panics if two are down at once.

use crate::common::{FEW, KUBELET, with};
use crate::upgrade::{NEW, OLD, old};
use arcus_kubernetes::fake::{self, local_replica};
use arcus_kubernetes::paths::PODS_BEFORE_DRAIN;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Lab, Trouble};

const NEVER: u64 = 1 << 40;

/// `replicas`: the node of each, and the seconds that it needs to start.
fn lab(config: &str, replicas: &[(&'static str, u64)]) -> Lab<Kubeadm> {
    let mut world = old(&FEW);
    for (node, seconds) in replicas {
        local_replica(&mut world, node, *seconds);
        world
            .memory
            .insert(format!("pods {node}"), "evicting pod shop/db\n".into());
    }
    Lab::new(with(config, world))
}

fn stops_at(lab: &mut Lab<Kubeadm>, wanted: &str) {
    let Err(Trouble::Failed { step, why }) = lab.converge() else {
        panic!("it has not stopped at {wanted}");
    };
    assert_eq!(step, wanted);
    let text = format!(
        "shop/db-k2 is CrashLoopBackOff; to continue without it, run `rm {PODS_BEFORE_DRAIN}` on k2"
    );
    assert!(why.contains(&text), "{why}");
}

#[test]
fn an_upgrade_waits_three_minutes_for_each_replica_also_if_it_is_interrupted() {
    let mut lab = lab(NEW, &[("k2", 180), ("w1", 180)]);
    let runs = (1..100).find(|_| {
        // Each run first looks for the packages of each old node again, and then makes one further step.
        let steps = lab.steps();
        let repeated = steps.iter().filter(|it| it.id.starts_with("repository:"));
        lab.crash_after(Some(repeated.count() + 1));
        match lab.converge() {
            Err(Trouble::Crashed) => false,
            other => other.unwrap().is_done(),
        }
    });
    assert!(runs > Some(5), "{runs:?}");
    for node in ["k2", "w1"] {
        let world = lab.world();
        let ready: u64 = world.memory[&format!("db {node}")].parse().unwrap();
        assert!((1..=world.now).contains(&ready));
        assert!(world.read(node, PODS_BEFORE_DRAIN).is_none());
    }
}

#[test]
fn a_replica_that_never_returns_stops_each_apply_until_the_operator_gives_it_up() {
    let mut lab = lab(NEW, &[("k2", NEVER)]);
    for _ in 0..2 {
        stops_at(&mut lab, "local-pods:k2");
        assert_eq!(lab.world().at("w1").memory["kubelet"], "1.33.4");
    }
    lab.world().remove("k2", PODS_BEFORE_DRAIN);
    lab.apply();
    assert_eq!(lab.world().at("w1").memory["kubelet"], "1.34.3");
}

#[test]
fn the_state_at_the_drain_counts_and_not_that_at_the_plan() {
    let ready_in = |seconds: u64| {
        let lab = lab(NEW, &[("k2", NEVER)]);
        let time = lab.world().now + seconds;
        lab.world().memory.insert("db k2".into(), time.to_string());
        lab
    };
    stops_at(&mut ready_in(10), "local-pods:k2");
    assert!(
        ready_in(NEVER)
            .apply()
            .performed()
            .contains(&"restart-kubelet:w1")
    );
}

#[test]
fn no_node_reboots_while_the_replica_of_an_earlier_one_is_down() {
    let mut lab = lab(OLD, &[("k2", NEVER), ("w1", 180)]);
    lab.before_reboot("k2");
    lab.apply();
    lab.after_reboot("k2");
    stops_at(&mut lab, "local-pods:k2");
    lab.before_reboot("w1");
    stops_at(&mut lab, "other-local-pods:k2");
    lab.world().memory.insert("db k2".into(), "0".into());
    lab.apply();
    let begun = lab.world().now;
    lab.after_reboot("w1");
    lab.apply();
    assert!(lab.world().now >= begun + 180);
}

#[test]
fn a_cordon_that_would_keep_a_replica_away_is_refused() {
    let mut lab = lab(NEW, &[("w1", 1)]);
    fake::set(&mut lab.world(), "w1", "cordoned", true.into());
    assert_eq!(lab.refusal()[0].code, "kubernetes.local-pod-cordoned");
    lab.before_reboot("w1");
    assert_eq!(lab.refusal()[0].code, "kubernetes.local-pod-cordoned");
    // The operator deletes the pod.
    lab.world().memory.insert("db w1".into(), NEVER.to_string());
    lab.apply();
}

#[test]
fn a_node_that_is_removed_or_replaced_names_only_its_own_volumes() {
    let mut lab = lab(OLD, &[("k2", 1), ("w1", 1)]);
    let warnings = |lab: &Lab<Kubeadm>| {
        let mut all = lab.plan().unwrap().warnings;
        all.retain(|it| it.code == "kubernetes.data-loss");
        all
    };
    assert_eq!(warnings(&lab), []);
    lab.removing("w1");
    let [removed] = warnings(&lab).try_into().unwrap();
    assert_eq!(
        removed.message,
        "the PVC shop/data-w1 loses its local volume, /local/db on w1"
    );
    let said = format!("{removed:?}");
    let (_, later) = said.split_once("create a new PV ").unwrap();
    assert!(later.contains("pvc/data-w1 pod/db-w1 pv/drive-w1`"));
    lab.planning();
    lab.world().remove("w1", KUBELET);
    assert_eq!(warnings(&lab), [removed]);
}
