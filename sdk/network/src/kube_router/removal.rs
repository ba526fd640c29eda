//! Ends kube-router, and removes its rules. If only its pods ended, the rules would keep every new pod closed.

use super::{DaemonSet, NAME, NAMESPACE, Settings, ask_rules, boot, daemon_set, enforcers};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::prelude::*;

/// The script that removes the rules. A node has it for as long as it can have those.
fn remover<C: Settings>() -> String {
    format!("{}/open-pods", C::FOLDER)
}

/// A node that has this file needs [`remove`], unless the cluster enforces policies.
pub fn ask_remover<C: Settings>() -> Ask<Option<FileFact>> {
    probe::file(remover::<C>())
}

pub(super) fn write_remover<C: Settings>(node: &Node, plan: &mut Plan) -> Planned {
    let program = file(remover::<C>()).content(include_str!("open-pods.sh"));
    plan.file("open-program", node, program.mode(0o700))
}

/// Plans the removal from these nodes.
pub fn remove<C: Settings>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    plan: &mut Plan,
) -> Result<(), Problem> {
    if nodes.is_empty() || cluster.offers.kubernetes.is_none() {
        return Ok(());
    }
    let addon = Addon::find(cluster, None)?;
    let words = [
        "--namespace",
        NAMESPACE,
        "delete",
        "daemonset,serviceaccount,clusterrole,clusterrolebinding",
        NAME,
        "--ignore-not-found",
    ];
    let requests = [daemon_set().on(addon.leader), enforcers().on(addon.leader)];
    let open_at_boot = Vec::from_iter(nodes.iter().map(|node| boot::remove::<C>(node, plan)));
    let deleted = plan
        .command("end-policies", addon.leader, addon.kubectl(&words))
        .until(requests, "kube-router has ended", 120)
        .title("stop enforcing network policies")
        .after(&open_at_boot);
    let path = remover::<C>();
    for (node, at_boot) in nodes.iter().zip(open_at_boot) {
        let expect = "the node has no rules of kube-router";
        let opened = plan
            .command("open", node, ["sh", &path])
            .until([ask_rules().on(node)], expect, 10)
            .title("open all pods of the node")
            .after([&deleted]);
        plan.absent("forget-policies", node, &path)
            .after([&opened, &at_boot]);
    }
    Ok(())
}

/// Evaluates `end-policies`. A daemon set has no pods if an apply has ended before the marks.
pub(super) fn is_gone<C>(cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.object::<DaemonSet>(0)? {
        Some(_) => unmet("its daemon set still exists"),
        None => have_ended(cluster, case),
    }
}

/// Evaluates `pull-again`.
pub(super) fn have_ended<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.objects::<Pod>()?.first() {
        None => met(),
        Some(pod) => unmet(format!("the pod {} still exists", pod.name)),
    }
}

/// Evaluates `open`.
pub(super) fn is_open<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    match case.get::<Output>(0)?.text().contains("KUBE-ROUTER") {
        true => unmet("it has such rules"),
        false => met(),
    }
}
