//! `failover: fast` in a new cluster, and in one that runs.

use crate::common::{CONFIG, FEW, assert_resumable, faults, only, set, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::fake::{Fixture, Lab, World};

fn fast(world: World) -> Fixture {
    with(CONFIG, world).given(|given| given.fast_failover = true)
}

fn bare() -> Fixture {
    fast(world(&FEW))
}

fn running() -> Fixture {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&FEW)));
    lab.apply();
    let mut world = lab.world().clone();
    for node in ["k1", "k2"] {
        (world.machine(node).memory).insert("slow".into(), String::new());
    }
    fast(world)
}

#[test]
fn kube_proxy_has_its_timeouts_before_nodes_join() {
    let report = Lab::<Kubeadm>::new(bare()).apply();
    let place = |id| report.performed().iter().position(|it| *it == id).unwrap();
    assert!(place("timeouts:kube-proxy") < place("join:k2"));
}

#[test]
fn a_new_cluster_starts_with_the_fast_election() {
    let mut lab = Lab::<Kubeadm>::new(bare());
    let report = lab.apply();
    assert!(!report.performed().iter().any(|id| id.contains("election")));
    assert!(lab.world().memory["settings"].contains("leader-elect-lease-duration"));
    assert!(faults(&lab).is_empty(), "{:#?}", faults(&lab));
    let slow = |world: &mut World| set(world, "k2", "slow", "");
    only(&mut lab, "election@k2", "elects slowly", slow).follow();
    let edit = |world: &mut World| drop(world.memory.remove("env coredns"));
    only(&mut lab, "timeouts", "coredns waits", edit).follow();
}

#[test]
fn a_running_cluster_changes_one_control_plane_at_a_time() {
    let mut lab = Lab::<Kubeadm>::new(running());
    let groups = ["election:k1", "election:k2"].map(|id| lab.step(id).group);
    assert!(groups[0].is_some() && groups[0] == groups[1]);
    lab.apply();
    assert!(lab.world().memory["settings"].contains("leader-elect-lease-duration"));
    assert!(faults(&lab).is_empty(), "{:#?}", faults(&lab));
}

#[test]
fn the_change_of_a_running_cluster_can_be_resumed_after_each_step() {
    assert_resumable(&running());
}

#[test]
fn an_interrupted_change_runs_again_although_the_manifests_have_the_arguments() {
    let mut lab = Lab::<Kubeadm>::new(running());
    lab.apply();
    (lab.world().machine("k2").jobs).insert("election:k2".into(), crate::common::interrupted());
    assert!(lab.apply().performed().contains(&"election:k2"));
}

#[test]
fn a_missing_manifest_is_restored_before_it_gets_the_fast_election() {
    let lab = Lab::<Kubeadm>::new(running());
    set(&mut lab.world(), "k2", "parts", "kube-scheduler missing\n");
    assert!(lab.step("election:k2").after.contains(&"parts:k2".into()));
}
