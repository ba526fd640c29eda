//! Removes a node: moves its pods away, deletes it from the API, and uninstalls RKE2.

use crate::config::Config;
use crate::nodes::{is_member, votes};
use crate::state::{State, first_file, unit};
use crate::{paths, snapshot};
use arcus_kubernetes::admin;
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::layout::{self, Endpoint};
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_kubernetes::{job, mark};
use arcus_sdk::prelude::*;

/// Plans the removal. `Err`: the node must stay.
pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    if !layout::all(cluster).iter().any(|own| own.name == node.name) {
        return Ok(());
    }
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let Some(state) = state.without(node) else {
        let message = format!(
            "{} is the only server that answers, so the cluster would end with it",
            node.name
        );
        return Err(problem("kubernetes.last-one", message)
            .on(node)
            .help("add another server first")
            .into());
    };
    mark::check_removal(cluster, node, &state.machine(node).mark, state.entry(node))?;
    let local = LocalVolumes::read(cluster, state.admin());
    local.warn_of_loss(node, plan);
    let mut before = Vec::new();
    if layout::is_control_plane(node) {
        let nodes = state.listed.as_ref().or_problem()?;
        if let Some(problem) = majority_without(nodes, node) {
            return Err(problem.into());
        }
        before.push(snapshot::plan(&state, snapshot::FRESH, &[], plan));
    }
    let is_listed = state.entry(node).is_some();
    // The pods of a dead machine cannot end. They are deleted with its entry.
    if state.answers(node) && is_listed {
        // If the node stays in the end, the next apply lets new pods run there.
        if !state.stays_closed(node) {
            before.push(admin::close(node, "removal", &before, plan));
        }
        before.push(local.drains.for_good(node, &before, plan));
    }
    // RKE2 would register its node again.
    let stopped = plan
        .service("stop", node, unit(node))
        .stopped()
        .disabled()
        .after(&before);
    // If the machine is dead, its entry is deleted all the same.
    let mut after = match state.answers(node) {
        true => vec![stopped],
        false => before,
    };
    if is_listed {
        // The other servers remove it from etcd.
        after.push(state.admin().delete(node, &after, plan));
    }
    let uninstalled = plan
        .job("uninstall", node, ["rke2-uninstall.sh"])
        .until(
            [
                probe::file(first_file(node)).on(node),
                probe::job(format!("uninstall:{}", node.name)).on(node),
            ],
            "the machine has no RKE2",
            30,
        )
        .title("uninstall RKE2, with all data of pods on this machine: /etc/rancher/rke2, /etc/rancher/node, /etc/cni, /opt/cni/bin, /var/lib/kubelet, /var/lib/rancher/rke2")
        .timeout_s(900)
        .disrupts(Disruption::Data)
        .after(&after);
    for (verb, path) in [
        ("forget-mark", paths::MARK),
        ("forget-release", paths::RELEASE),
        ("forget-token", paths::TOKEN),
        ("forget-registries", paths::OWN_REGISTRIES),
        ("forget-closed", paths::CLOSED),
    ] {
        plan.absent(verb, node, path).after([&uninstalled]);
    }
    if state.machine(node).facts.may_write_kubectl() {
        plan.absent("forget-kubectl", node, paths::KUBECTL_IN_PATH)
            .after([&uninstalled]);
    }
    Ok(())
}

/// Refuses to remove a member of etcd if the others would have no majority.
fn majority_without(nodes: &[Listed], node: &Node) -> Option<Problem> {
    let members: Vec<&Listed> = nodes.iter().filter(|entry| is_member(entry)).collect();
    let others = || members.iter().filter(|entry| entry.name != node.name);
    let (rest, healthy) = (
        others().count(),
        others().filter(|entry| votes(entry).is_ok()).count(),
    );
    let message = format!(
        "only {healthy} of the {rest} other members of etcd are healthy: without {}, nothing could be changed any more",
        node.name
    );
    (rest < members.len() && healthy * 2 <= rest).then(|| {
        problem("kubernetes.no-majority", message)
            .on(node)
            .help("start the other servers first")
    })
}

/// Evaluates `uninstall`.
pub fn is_uninstalled(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let job = case.job()?.as_ref();
    match (case.file(first_file(case.node()?))?, job) {
        (_, Some(job)) if job.running => unmet(job::progress("rke2-uninstall.sh", job)),
        (None, _) => met(),
        (Some(_), Some(job)) if job.status != Some(0) => {
            unmet(job::failure("rke2-uninstall.sh", job))
        }
        (Some(_), _) => unmet("the machine has RKE2"),
    }
}
