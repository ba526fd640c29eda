//! `hardening: cis`, for new and for running clusters.

use crate::common::hardening::{PROTECTED, SERVING};
use crate::common::{CONFIG, FEW, assert_resumable, faults, offer, with, world};
use crate::edits::edited;
use arcus_kubernetes_kubeadm::Kubeadm;
use arcus_sdk::contract::checks::Outcome;
use arcus_sdk::fake::{Fixture, Lab};

const HARDENED: &str = r#"{"version": "1.34.3", "hardening": "cis"}"#;

fn bare() -> Fixture {
    with(HARDENED, world(&FEW))
}

arcus_sdk::properties!(Kubeadm, bare);

fn applied(fixture: Fixture) -> Lab<Kubeadm> {
    let mut lab = Lab::new(fixture);
    lab.apply();
    lab
}

/// The checks that do not pass, as `node/id`.
fn bad(lab: &Lab<Kubeadm>) -> Vec<String> {
    lab.bad_checks().into_iter().map(|it| it.0).collect()
}

#[test]
fn without_the_line_one_warning_names_all_twelve_checks() {
    let bad = applied(with(CONFIG, world(&FEW))).bad_checks();
    assert_eq!((bad.len(), &bad[0].1.outcome), (1, &Outcome::Warned));
    let all =
        "1.1.12, 1.2.5, 1.2.15, 1.2.16, 1.2.17, 1.2.18, 1.2.19, 1.2.30, 1.3.2, 1.4.1, 4.1.1, 4.1.9";
    assert!(bad[0].1.detail.ends_with(all), "{bad:?}");
}

#[test]
fn a_new_and_a_running_cluster_pass_all_checks() {
    for fixture in [bare(), edited(CONFIG, HARDENED)] {
        let lab = applied(fixture);
        assert_eq!(lab.bad_checks(), []);
        let checks = lab.checks().into_iter();
        // Two control planes and a worker.
        assert_eq!(
            checks.filter(|it| it.0.contains("cis-")).count(),
            2 * 12 + 2
        );
    }
}

/// The fake refuses an API server that would not reach each kubelet.
#[test]
fn adding_and_removing_the_line_can_be_resumed_after_each_step() {
    assert_resumable(&edited(CONFIG, HARDENED));
    assert_resumable(&edited(HARDENED, CONFIG));
    let removed = applied(edited(HARDENED, &HARDENED.replace("cis", "none")));
    assert_eq!(faults(&removed), []);
    let settings = removed.world().memory["settings"].clone();
    assert!(
        !settings.contains("audit") && !settings.contains("profiling"),
        "{settings}"
    );
}

#[test]
fn a_lost_certificate_and_open_files_are_found_and_restored() {
    let mut lab = applied(bare());
    for (name, node, key, count) in [
        ("serving-certificate@k1", "k1", SERVING, 1),
        ("cis-4-1-1@w1", "w1", PROTECTED, 2),
        ("cis-4-1-9@w1", "w1", PROTECTED, 2),
        ("cis-1-1-12@k2", "k2", PROTECTED, 3),
    ] {
        lab.advice(name, "", |it| drop(it.machine(node).memory.remove(key)))
            .by_hand("run `arcus apply`", |lab| {
                assert_eq!(bad(lab).len(), count, "{:?}", bad(lab))
            })
            .follow();
    }
    assert_eq!(lab.bad_checks(), []);
}

#[test]
fn an_upgrade_protects_the_files_that_it_has_replaced() {
    let fixture = edited(HARDENED, &HARDENED.replace("1.34.3", "1.34.4"));
    let mut lab = Lab::<Kubeadm>::new(fixture);
    offer(&mut lab.world(), "1.34.4");
    lab.apply();
    assert_eq!(lab.bad_checks(), []);
}

#[test]
fn settings_of_the_operator_win_with_a_warning() {
    let own = r#""cis", "api-server": {"audit-log-maxage": "7"}, "kubelet": {"serverTLSBootstrap": false}"#;
    let lab = applied(with(&HARDENED.replace(r#""cis""#, own), world(&FEW)));
    let bad = lab.bad_checks();
    assert_eq!(bad.len(), 2 * 2, "{bad:?}");
    for (id, check) in bad {
        assert!(
            id.contains("cis-1-2-5") || id.contains("cis-1-2-17"),
            "{id}"
        );
        assert_eq!(check.outcome, Outcome::Warned);
    }
}

#[test]
fn a_node_with_another_address_is_refused_before_the_first_change() {
    let lab = Lab::<Kubeadm>::new(edited(CONFIG, HARDENED));
    arcus_kubernetes::fake::set(&mut lab.world(), "k2", "address", "192.168.7.7".into());
    assert_eq!(lab.refusal()[0].code, "kubernetes.other-address");
}

#[test]
fn control_planes_that_join_again_after_a_restore_get_certificates() {
    let mut world = applied(bare()).world().clone();
    world.pass(3_600);
    world.machine("k1").memory.remove("etcd");
    let fixture = with(HARDENED, world).given(|it| it.artifacts = vec!["etcd-snapshot".into()]);
    let mut lab = Lab::<Kubeadm>::new(fixture);
    lab.repairing();
    lab.apply();
    lab.planning();
    let steps = lab.apply();
    let performed = steps.performed();
    let place = |id: &str| performed.iter().position(|step| *step == id);
    assert!(
        place("join:k2").is_some() && place("join:k2") < place("approve:k2"),
        "{performed:?}"
    );
    assert_eq!(lab.bad_checks(), []);
}

#[test]
fn a_change_that_fails_stops_at_the_first_node() {
    let wrong = r#""cis", "kubelet": {"maxPods": 200}, "api-server": {"no-such-flag": "1"}"#;
    let mut lab = Lab::<Kubeadm>::new(edited(HARDENED, &HARDENED.replace(r#""cis""#, wrong)));
    assert_eq!(lab.failure().0, "settings:k1");
    assert!(!lab.world().at("k2").jobs.contains_key("settings:k2"));
}

/// The host would report the second write as a change by others.
#[test]
fn no_file_has_two_steps() {
    let all = HARDENED.replace('}', r#", "taints": {"w1": ["a:NoSchedule"]}}"#);
    let lab = Lab::<Kubeadm>::new(edited(CONFIG, &all));
    (lab.world().machine("k1").memory).insert("days".into(), "20".into());
    let mut written = std::collections::BTreeMap::new();
    for step in lab.plan().unwrap().steps {
        if let arcus_sdk::prelude::Action::File(file) = step.action {
            let earlier = written.insert((step.node, file.path), step.id.clone());
            assert_eq!(earlier, None, "{}", step.id);
        }
    }
}

#[test]
fn a_plan_has_two_round_trips_at_most_and_grows_in_line_with_the_workers() {
    assert!(applied(bare()).round_trips().unwrap() <= 2);
    let size = |count: usize| {
        let workers = Vec::from_iter(
            (0..count).map(|it| (format!("x{it}"), format!("10.99.0.{}", 110 + it))),
        );
        let mut nodes = FEW.to_vec();
        nodes.extend(
            workers
                .iter()
                .map(|(name, address)| (&**name, &**address, &["worker"][..])),
        );
        let plan = Lab::<Kubeadm>::new(with(HARDENED, world(&nodes))).plan();
        plan.unwrap()
            .steps
            .iter()
            .map(|it| 1 + it.after.len())
            .sum::<usize>()
    };
    assert_eq!(size(2) + size(10), 2 * size(6));
}
