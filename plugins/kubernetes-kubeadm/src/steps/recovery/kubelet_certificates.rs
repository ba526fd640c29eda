//! Replaces the expired client certificates of kubelets. A kubelet does not start without one.

use crate::config::{Config, layout, paths};
use crate::facts::node_report::NodeReport;
use crate::facts::state::{Standing, State};
use crate::facts::{answers, releases};
use crate::steps::nodes::invitation;
use crate::steps::shared::{kubeadm_config, programs};
use arcus_sdk::prelude::*;

/// A control plane has the key of the authority, so it needs no API for this.
pub fn sign(state: &State<'_>, node: &Node, plan: &mut Plan) -> Option<Planned> {
    state.report(node).has_expired().then(|| {
        let program = programs::repair("sign-program", node, &[], plan);
        plan.job(
            "sign",
            node,
            [paths::REPAIR, "sign", &node.name, &node.address],
        )
        .until(
            [probe::query("node-report", []).on(node)],
            "its certificate is valid",
            10,
        )
        .title("give the kubelet a new certificate")
        .after([&program])
    })
}

pub fn were_just_signed(cluster: &Cluster<Config>, state: &State<'_>, within_s: u32) -> bool {
    let age = |node: &&Node| {
        let job = cluster
            .ask_one(node, answers::job("sign", node))
            .or_problem()
            .ok()??;
        state
            .report(node)
            .seconds
            .evidence()?
            .parse::<u64>()
            .ok()?
            .checked_sub(job.started_s)
    };
    state
        .members()
        .iter()
        .filter_map(age)
        .any(|it| it < within_s.into())
}

/// Gives kubelets whose certificate has expired a token, with which they ask for a new one.
pub fn request(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let all = layout::all(cluster);
    let has_expired = |node: &&Node| state.report(node).has_expired();
    let expired: Vec<&Node> = all.iter().copied().filter(has_expired).collect();
    if expired.is_empty() {
        let has_token = || {
            cluster
                .ask_one(state.leader, probe::file(paths::INVITATION))
                .is_known_and(Option::is_some)
        };
        if all
            .iter()
            .all(|node| state.standing(node) == Standing::Joined)
            && has_token()
        {
            invitation::revoke(state, &Default::default(), None, &Known(()), plan);
        }
        return Ok(());
    }
    let gate = invitation::invite(
        cluster,
        releases::version(cluster, state)?,
        state,
        false,
        &[],
        plan,
    );
    for node in expired {
        let kubeconfig = file(paths::BOOTSTRAP)
            .content(kubeadm_config::bootstrap(state.endpoint))
            .mode(0o600);
        let written = [
            plan.file("bootstrap-file", node, kubeconfig).after(&gate),
            programs::repair("bootstrap-program", node, &[], plan),
        ];
        plan.job("bootstrap", node, [paths::REPAIR, "bootstrap"])
            .until(
                [probe::query("node-report", []).on(node)],
                "its certificate is valid",
                10,
            )
            .title("give the kubelet a new certificate")
            .after(&written);
    }
    let later = Unknown(problem(
        "kubernetes.changes",
        "the kubelets have their certificates",
    ));
    invitation::revoke(state, &Default::default(), None, &later, plan);
    Ok(())
}

/// Evaluates `bootstrap` and `sign`.
pub fn has_certificate(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match NodeReport::of(case.get(0)?).expiry() {
        Some((_, false)) => met(),
        _ => unmet("its certificate has expired"),
    }
}
