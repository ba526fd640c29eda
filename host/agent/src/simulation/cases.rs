//! Scenarios that need exact times, or a third fault. Seeds would find them only rarely.

use super::rules::Rule;
use super::run::run;
use super::scenario::Kind::*;
use super::scenario::Writer::*;
use super::scenario::{K1, K2, K3, K4, Scenario};

/// Returns the events.
#[track_caller]
pub fn survives(scenario: Scenario) -> String {
    let outcome = run(scenario);
    let events = outcome.events.join("\n");
    assert!(outcome.violation.is_none(), "{events}");
    events
}

/// The writer's node is fenced, and keeps running.
fn cut_off() -> Scenario {
    Scenario::new(Deployment, K1).with(ApiCut, K1, 4..28)
}

#[test]
fn the_kernel_or_the_storage_alone_keeps_a_fence() {
    for (nft_works, storage_refuses) in [(true, false), (false, true), (false, false)] {
        let outcome = run(Scenario {
            nft_works,
            storage_refuses,
            ..cut_off().with_defaults()
        });
        let wanted = (!nft_works && !storage_refuses).then_some((Rule::OneWriter, K1));
        assert_eq!(outcome.violation.map(|it| (it.rule, it.node)), wanted);
    }
}

#[test]
fn a_node_is_fenced_also_without_fast_failover() {
    for writer in [Deployment, StatefulSet, HostPath] {
        for fault in [ApiCut, PowerLoss] {
            let events = survives(Scenario {
                is_fast: false,
                ..Scenario::new(writer, K1)
                    .with(fault, K1, 4..44)
                    .with_defaults()
            });
            assert!(events.contains("its kubelet does not report"), "{events}");
            assert!(events.contains("fenced, so its pods"), "{events}");
        }
    }
}

#[test]
fn a_fence_holds_when_a_server_loses_its_rules() {
    survives(cut_off().with(TableFlush, K2, 26..27));
    survives(cut_off().with(FirewallReload, K2, 26..27));
    survives(
        cut_off()
            .with(PowerLoss, K2, 25..26)
            .with(AgentStop, K2, 25..28),
    );
}

#[test]
fn a_restore_of_etcd_lifts_no_fence() {
    // The node returns long after the restore, or with it.
    for end in [40, 26] {
        let scenario = Scenario::new(Deployment, K1).with(ApiCut, K1, 4..end);
        survives(scenario.with(OldState, K1, 26..30));
    }
}

#[test]
fn a_removed_node_stays_fenced() {
    // After its fence, and before it counts as lost.
    for removal in [20..21, 6..7] {
        let scenario = Scenario::new(Deployment, K4).with(Isolation, K4, 4..24);
        let events = survives(scenario.with(Removal, K4, removal));
        assert!(
            events.contains("it was removed, and stays fenced"),
            "{events}"
        );
    }
}

#[test]
fn a_claim_with_mixed_modes_has_one_writer() {
    survives(Scenario::new(MixedModes, K1).with(Drain, K1, 4..8));
}

#[test]
fn a_pod_with_a_host_path_waits_for_the_fence() {
    survives(
        Scenario::new(HostPath, K1)
            .with(ApiCut, K1, 4..36)
            .with(AgentStop, K2, 4..36),
    );
}

#[test]
fn a_pod_with_another_storage_waits_for_the_operator() {
    let events = survives(Scenario::new(InlineNfs, K1).with(ApiCut, K1, 4..24));
    assert!(
        events.contains("pods with volumes of another storage wait"),
        "{events}"
    );
}

/// Kubernetes gives up on the node, and the replacement waits on k3, whose agent would mount the volume.
#[test]
fn without_a_confirmed_fence_the_volume_stays_attached() {
    for writer in [Deployment, StatefulSet] {
        let scenario = Scenario::new(writer, K1)
            .with(ApiCut, K1, 4..54)
            .with(AgentStop, K2, 4..54)
            .with(Drain, K2, 4..54)
            .with(ForceDelete, K1, 20..21);
        survives(scenario);
    }
}

#[test]
fn clients_keep_the_brick_of_a_fenced_node_if_their_quorum_needs_it() {
    survives(cut_off().with(BrickDown, K2, 4..28));
    survives(cut_off().with(BrickDown, K2, 18..28));
}

#[test]
fn a_node_rejoins_only_when_no_running_server_refuses_it() {
    let scenario = Scenario::new(Deployment, K4)
        .with(PowerLoss, K4, 4..16)
        .with(AgentStop, K2, 15..34)
        .with(BrickDown, K3, 26..34);
    let events = survives(scenario);
    assert!(
        events.contains("the agent on k2 must lift its fence"),
        "{events}"
    );
}

#[test]
fn a_full_disk_leaves_no_fence_behind() {
    for full in [4..30, 14..30] {
        survives(
            Scenario::new(Deployment, K1)
                .with(PowerLoss, K1, 4..16)
                .with(DiskFull, K2, full),
        );
    }
}

#[test]
fn a_pod_that_must_wait_delays_no_other_volume() {
    for other in [MissingClaim, ForeignVolume] {
        survives(
            Scenario::new(Deployment, K1)
                .with(other, K1, 3..32)
                .with(PowerLoss, K1, 4..32),
        );
    }
}

#[test]
fn a_node_that_is_lost_during_a_migration_returns() {
    survives(
        Scenario::new(Deployment, K1)
            .with(Migration, K1, 4..8)
            .with(PowerLoss, K1, 6..40),
    );
}

#[test]
fn pods_are_rejected_while_their_machine_is_off_but_not_if_it_only_lost_the_api() {
    let off = survives(Scenario::new(Deployment, K1).with(PowerLoss, K1, 4..34));
    assert!(off.contains(r#"\"pod-addresses\":[\"10.244.0."#), "{off}");
    assert!(off.contains("rejects connections to the pods of 10.99.0.11"));
    assert!(!survives(cut_off()).contains("rejects connections"));
}

#[test]
fn clients_keep_the_brick_of_a_fenced_node_if_only_their_disks_need_it() {
    survives(cut_off().with_defaults().with(DiskBrickDown, K2, 4..28));
}

fn with_defaults() -> Scenario {
    Scenario::new(StatefulSet, K1).with_defaults()
}

/// How often a node is fenced.
#[track_caller]
fn fences(scenario: Scenario) -> usize {
    survives(scenario)
        .matches("this node is fenced, and")
        .count()
}

#[test]
fn a_node_without_the_storage_is_fenced_once_and_rejoins_when_its_link_stays() {
    let cut = with_defaults().with(StorageCut, K1, 4..62);
    assert_eq!(fences(cut.with(StorageCut, K1, 68..104)), 1);
}

#[test]
fn the_brick_of_a_node_without_the_storage_still_serves_the_others() {
    let cut = with_defaults().with(CutFromK2, K1, 4..62);
    assert_eq!(fences(cut.with(DiskBrickDown, K3, 4..62)), 1);
}

#[test]
fn no_node_is_fenced_for_a_fault_that_a_fence_does_not_mend() {
    let cut = || with_defaults().with(StorageCut, K1, 4..40);
    for scenario in [
        with_defaults().with(CutFromK2, K1, 4..40),
        cut().with(StorageCut, K2, 4..36),
        cut().with(Migration, K1, 20..24),
        (with_defaults().with(StorageCut, K1, 4..8)).with(SlowStorage, K1, 7..62),
    ] {
        assert_eq!(fences(scenario), 0);
    }
}

#[test]
fn without_the_setting_a_node_without_the_storage_keeps_its_pods() {
    assert_eq!(
        fences(Scenario::new(StatefulSet, K1).with(StorageCut, K1, 4..40)),
        0
    );
}
