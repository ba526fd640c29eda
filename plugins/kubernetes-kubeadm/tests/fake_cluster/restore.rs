//! Tests how a snapshot of etcd is restored after its data is lost.

use crate::common::{CONFIG, NODES, installed, interrupted, listed, members, with, world};
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Fixture, Lab, Trouble, World};

/// A cluster whose etcd has no majority, because two control planes have lost their data.
fn broken() -> World {
    let mut world = installed().world().clone();
    world.pass(3_600);
    for name in ["k1", "k3"] {
        world.machine(name).memory.remove("etcd");
    }
    world
}

fn with_snapshot(world: World) -> Fixture {
    with(CONFIG, world).given(|given| given.artifacts = vec!["etcd-snapshot".into()])
}

fn repairing(fixture: Fixture) -> Lab<Kubeadm> {
    let mut lab = Lab::new(fixture);
    lab.repairing();
    lab
}

#[test]
fn a_snapshot_is_restored_on_one_control_plane_and_the_others_join_it() {
    let mut lab = repairing(with_snapshot(broken()));
    let steps = lab.plan().unwrap().steps;
    let risks = steps
        .iter()
        .filter(|step| step.disrupts == [Disruption::Data]);
    assert_eq!(
        risks.map(|step| &step.id).collect::<Vec<_>>(),
        ["restore:etcd@k1"]
    );
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id);
    let order = [
        "read-snapshot:k1",
        "stop-etcd:k2",
        "stop-etcd:k3",
        "restore:etcd@k1",
    ];
    let places = order.map(|id| place(id).unwrap_or_else(|| panic!("{id}: {performed:#?}")));
    assert!(places.is_sorted(), "{performed:#?}");
    assert_eq!(members(&lab.world()), ["k1"]);

    lab.planning();
    let report = lab.apply();
    assert!(report.performed().contains(&"join:k3"));
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
    // The same snapshot is not restored again: the data is newer now.
    lab.repairing();
    assert_eq!(
        lab.plan().unwrap().warnings[0].code,
        "kubernetes.restored-before"
    );
    assert!(lab.apply().performed().is_empty());
}

#[test]
fn data_that_the_snapshot_replaces_is_saved_if_the_api_answers() {
    let mut world = installed().world().clone();
    world.pass(3_600);
    let mut lab = repairing(with_snapshot(world));
    let report = lab.apply();
    let performed = report.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id);
    let order = [
        "read-snapshot:k1",
        "snapshot:k1",
        "keep-snapshot:k1",
        "stop-etcd:k2",
        "restore:etcd@k1",
    ];
    let places = order.map(|id| place(id).unwrap_or_else(|| panic!("{id}: {performed:#?}")));
    assert!(places.is_sorted(), "{performed:#?}");
}

#[test]
fn a_restore_can_be_interrupted_after_any_step() {
    let fixture = || with_snapshot(broken());
    let mut whole = repairing(fixture());
    let steps = whole.apply().performed().len();
    for prefix in 0..=steps {
        let mut lab = repairing(fixture());
        lab.crash_after(Some(prefix));
        let _ = lab.converge();
        lab.crash_after(None);
        lab.world().pass(2);
        lab.apply();
        assert_eq!(members(&lab.world()), ["k1"], "after {prefix} steps");
    }
}

#[test]
fn a_snapshot_that_was_only_read_is_not_restored_instead_of_another() {
    let read = |step: &&str| *step == "read-snapshot:k1";
    let whole = repairing(with_snapshot(broken())).apply();
    let place = whole.performed().iter().position(read).unwrap();
    let mut lab = repairing(with_snapshot(broken()));
    lab.crash_after(Some(place + 1));
    let _ = lab.converge();
    lab.world().pass(2);
    let world = lab.world().clone();
    let mut lab = repairing(with_snapshot(world).artifact("etcd-snapshot", b"another"));
    let report = lab.apply();
    assert!(report.performed().iter().any(read));
}

#[test]
fn an_etcd_that_lost_its_data_is_not_taken_for_the_cluster() {
    let mut world = installed().world().clone();
    let memory = &mut world.machine("k1").memory;
    memory.insert("new etcd".into(), String::new());
    let lab = Lab::<Kubeadm>::new(with(CONFIG, world));
    let Err(Trouble::Refused(problems)) = lab.plan() else {
        panic!("it was planned")
    };
    assert_eq!(problems[0].code, "kubernetes.two-clusters");
}

#[test]
fn an_empty_cluster_replaces_a_lost_one_only_with_consent() {
    let mut lost = installed().world().clone();
    for (name, ..) in &NODES[..3] {
        *lost.machine(name) = world(&NODES).at(name).clone();
    }
    lost.memory
        .retain(|key, _| !key.starts_with("member ") && !key.starts_with("node "));
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, lost));
    let desired = lab.plan().unwrap();
    assert_eq!(desired.warnings[0].code, "kubernetes.lost");
    let init = desired
        .steps
        .iter()
        .find(|step| step.id == "init:k1")
        .unwrap();
    assert_eq!(init.disrupts, [Disruption::Data]);
    lab.apply();
    assert_eq!(listed(&lab.world()), ["k1", "k2", "k3", "w1", "w2"]);
}

#[test]
fn nothing_stops_for_a_damaged_snapshot() {
    let fixture = with_snapshot(installed().world().clone());
    let mut lab = repairing(fixture.artifact("etcd-snapshot", b"damaged"));
    match lab.converge() {
        Err(Trouble::Failed { step, why }) => {
            assert!(
                step == "read-snapshot:k1" && why.contains("missing hash"),
                "{step}: {why}"
            );
        }
        other => panic!("{other:?}"),
    }
    assert!(lab.world().at("k2").memory.contains_key("etcd"));
}

#[test]
fn without_a_majority_the_operator_learns_about_snapshots() {
    let mut lab = repairing(with(CONFIG, broken()));
    let Err(Trouble::Refused(problems)) = lab.plan() else {
        panic!("it was planned")
    };
    assert_eq!(problems[0].code, "kubernetes.no-quorum");
    assert_eq!(
        problems[0].message,
        "etcd does not answer on k1, k3, so it has no majority"
    );
    let help = problems[0].help.as_ref().unwrap();
    assert!(
        help.contains("arcus repair --artifact etcd-snapshot=FILE"),
        "{help}"
    );
    assert_eq!(lab.pending().unwrap()[0].code, "kubernetes.no-quorum");
    lab.planning();
    let warnings = lab.plan().unwrap().warnings;
    assert_eq!(warnings[0].code, "kubernetes.no-quorum");
}

#[test]
fn an_adopted_cluster_whose_only_control_plane_is_down_is_restored_and_not_created_again() {
    let mut lab = Lab::<Kubeadm>::new(with(CONFIG, world(&[NODES[0], NODES[3]])));
    lab.apply();
    let mut machines = lab.world().clone();
    machines.pass(3_600);
    machines.machine("k1").jobs.clear();
    machines.machine("k1").memory.remove("etcd");
    let mut lab = Lab::<Kubeadm>::new(with_snapshot(machines));
    let plan = lab.plan().unwrap();
    assert!(plan.steps.iter().all(|step| step.id != "configure:k1"));
    let is_named = |warning: &arcus_sdk::prelude::Problem| {
        warning.message.starts_with("etcd does not answer on k1")
    };
    assert!(plan.warnings.iter().any(is_named), "{:#?}", plan.warnings);
    lab.repairing();
    lab.apply();
    lab.planning();
    assert!(!lab.apply().performed().contains(&"init:k1"));
}

#[test]
fn a_new_machine_with_another_address_replaces_the_member_that_has_its_name() {
    let mut lab = installed();
    *lab.world().machine("k2") = world(&NODES).at("k2").clone();
    let old = [("member k2", "7"), ("address of member 7", "10.99.0.99")];
    (lab.world().memory).extend(old.map(|(key, value)| (key.into(), value.into())));
    assert!(
        lab.apply()
            .performed()
            .iter()
            .any(|it| it.starts_with("expel:k2"))
    );
    assert_eq!(members(&lab.world()), ["k1", "k2", "k3"]);
}

#[test]
fn the_token_stays_until_a_new_first_control_plane_has_joined() {
    for is_running in [true, false] {
        let lab = installed();
        let mut job = interrupted();
        job.running = is_running;
        lab.world().machine("k1").jobs.insert("join:k1".into(), job);
        lab.world().memory.remove("node k1");
        assert!(lab.step("revoke:k2").after.contains(&"member:k1".into()));
    }
}
