//! Scenarios with a storage outside the cluster, whose fence is a list of addresses.

use super::cases::survives;
use super::rules::Rule;
use super::run::run;
use super::scenario::Kind::*;
use super::scenario::Writer::*;
use super::scenario::{K1, K2, K3, K4, LOSSES, Scenario};

fn at(home: usize) -> Scenario {
    Scenario::new(StatefulSet, home).outside()
}

#[test]
fn each_loss_is_fenced_with_one_order_for_each_address() {
    for fault in LOSSES.into_iter().chain([StorageCut]) {
        let end = if fault == StorageCut { 60 } else { 40 };
        let events = survives(at(K1).with(fault, K1, 4..end));
        for order in [" block 10.99.0.11", " block 10.1.0.11", "unblock 10.1.0.11"] {
            assert_eq!(events.matches(order).count(), 1, "{order}\n{events}");
        }
    }
}

#[test]
fn a_program_that_does_nothing_gives_two_writers() {
    let outcome = run(Scenario {
        storage_refuses: false,
        ..at(K1).with(ApiCut, K1, 4..28)
    });
    assert_eq!(outcome.violation.map(|it| it.rule), Some(Rule::OneWriter));
}

#[test]
fn a_program_that_fails_or_hangs_is_no_fence_and_another_node_tries() {
    for fault in [ProgramFails, ProgramStalls] {
        let one = at(K1).with(ApiCut, K1, 4..40).with(fault, K2, 4..38);
        assert!(survives(one.clone()).contains("fenced, so its pods"));
        let events = survives(one.with(fault, K3, 4..44).with(fault, K2, 4..44));
        assert!(!events.contains("fenced, so its pods"), "{events}");
        let says = "no such program";
        assert_eq!(events.contains(says), fault == ProgramFails, "{events}");
    }
}

/// k2 stands still between its order to lift the fence and the request. k1 returns, gets the writer again, and is lost again.
#[test]
fn a_late_order_never_lifts_a_fence_that_holds() {
    let events = survives(
        at(K1)
            .with(ApiCut, K1, 4..24)
            .with(ProgramStalls, K2, 22..90)
            .with(Drain, K2, 50..56)
            .with(Drain, K3, 50..56)
            .with(ApiCut, K1, 60..110),
    );
    let late = events.find("k2 may still lift an earlier fence");
    assert!(late.is_some(), "{events}");
    assert!(events.rfind("fenced, so its pods") > late, "{events}");
}

#[test]
fn a_late_order_to_block_is_undone() {
    survives((at(K1).with(PowerLoss, K1, 4..24)).with(ProgramStalls, K2, 4..50));
}

#[test]
fn the_lost_node_never_lifts_its_own_fence() {
    let events = survives(
        at(K1)
            .with(ApiCut, K1, 4..24)
            .with(Freeze, K1, 26..60)
            .with(SlowApi, K1, 60..66),
    );
    let is_own = |line: &str| line.contains("block 10.") && line.contains("k1 agent");
    assert!(events.contains("k2 agent"), "{events}");
    assert!(!events.lines().any(is_own), "{events}");
}

#[test]
fn a_restore_of_etcd_lifts_no_fence() {
    for end in [40, 26] {
        survives(at(K1).with(ApiCut, K1, 4..end).with(OldState, K1, 26..30));
    }
}

#[test]
fn a_removed_node_stays_fenced() {
    let events = survives(at(K4).with(Isolation, K4, 4..24).with(Removal, K4, 20..21));
    assert!(
        events.contains("it was removed, and stays fenced"),
        "{events}"
    );
}

#[test]
fn an_evicted_client_is_replaced_without_a_fence() {
    let events = survives(at(K1).with(Eviction, K1, 6..7));
    assert!(!events.contains("block 10."), "{events}");
}
