//! The quick checks of `arcus status`, and the steps that are no drift.

use crate::common::installed;
use arcus_sdk::contract::checks::Outcome;

#[test]
fn the_summaries_follow_the_loss_of_control_planes() {
    let lab = installed();
    (lab.world().machine("k2").memory).insert("days".into(), "90".into());
    let summaries = || {
        let checks = lab.health().unwrap().into_iter();
        Vec::from_iter(checks.filter(|it| it.node.is_none()).map(|it| it.detail))
    };
    let failed = || {
        let checks = lab.health().unwrap().into_iter();
        Vec::from_iter(
            checks
                .filter(|it| it.outcome == Outcome::Failed)
                .map(|it| it.id),
        )
    };
    let nodes = format!("{0} of {0} ready", lab.world().nodes.len());
    let certificate = "next to expire: pki/apiserver.crt on k2, in 90 days";
    assert_eq!(
        summaries(),
        [&nodes, "3 of 3 members are healthy", certificate]
    );
    assert!(failed().is_empty());
    lab.world().machine("k1").reachable = false;
    assert_eq!(summaries()[1], "2 of 3 members are healthy");
    lab.world().machine("k2").reachable = false;
    assert_eq!(failed(), ["api", "etcd", "etcd-quorum"]);
}

#[test]
fn after_a_week_all_steps_are_routine() {
    let mut lab = installed();
    lab.world().pass(8 * 86_400);
    let manifest = arcus_plan::manifest::Manifest::read(env!("CARGO_MANIFEST_DIR")).unwrap();
    let routine = manifest.routine_steps.iter().map(|it| format!("{it}:k1"));
    assert_eq!(lab.apply().performed(), Vec::from_iter(routine));
}
