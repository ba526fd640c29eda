//! Removes Kubernetes from all machines, and moves pods away for a reboot.

use crate::config::layout::{self, Endpoint};
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::steps::machine::KUBELET_UNIT;
use crate::steps::nodes::upgrade;
use crate::steps::shared::membership;
use arcus_kubernetes::{admin, budgets, mark};
use arcus_sdk::prelude::*;

/// `Err`: others have installed Kubernetes on a machine. It needs the address and the storage, so all of it stays.
pub fn reset(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let nodes = layout::all(cluster);
    let mut batch = cluster.batch();
    let seen = batch.each_of(nodes.iter().map(|node| {
        let jobs = ["init", "join"].map(|verb| probe::job(format!("{verb}:{}", node.name)));
        (
            *node,
            (
                probe::content(paths::MARK, 100),
                probe::file(paths::KUBELET),
                probe::directory(paths::FOLDER),
                jobs.to_vec(),
            ),
        )
    }));
    let seen = batch.send().take(seen);
    for node in nodes {
        let (note, kubelet, folder, jobs) = seen.of(node);
        let is_installed = kubelet.as_ref().or_problem()?.is_some();
        let is_ours = jobs.iter().any(|job| job.is_known_and(Option::is_some));
        if mark::is_foreign(cluster, note) || is_installed && !is_ours {
            let message = format!(
                "Arcus has not installed the Kubernetes on {} for this cluster, so it removes nothing",
                node.name
            );
            let help = "if nobody needs that Kubernetes, run `kubeadm reset` on the node, then `arcus reset` again";
            plan.problem(problem("reset.adopted", message).on(node).help(help));
        } else if folder.is_known_and(Option::is_some) {
            let program = reset_program(node, plan);
            plan.job("reset", node, ["sh", paths::RESET])
                .stdin(vec![Piece::Text(format!("{}\n", cluster.cluster_id))])
                .until(
                    [probe::directory(paths::FOLDER).on(node)],
                    "the machine has no Kubernetes",
                    10,
                )
                .of(format!("{}@{}", cluster.name, node.name))
                .title(format!(
                    "remove Kubernetes with its pods and images: /etc/kubernetes, {}/var/lib/kubelet, /var/lib/cni, /var/log/pods, /var/log/containers, /var/lib/arcus-kubernetes",
                    if layout::is_control_plane(node) { "/var/lib/etcd, " } else { "" }
                ))
                .timeout_s(900)
                .disrupts(Disruption::Data)
                .after([&program]);
        }
    }
    Ok(())
}

/// Writes the script that checks the folders of Kubernetes, and deletes them.
pub fn reset_program(node: &Node, plan: &mut Plan) -> Planned {
    let program = file(paths::RESET)
        .content(include_str!("reset.sh"))
        .mode(0o600);
    plan.file("reset-program", node, program)
}

/// Evaluates `reset`.
pub fn is_reset(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<DirectoryFact>>(0)? {
        None => met(),
        Some(_) => unmet("Kubernetes is installed"),
    }
}

pub fn before_reboot(
    cluster: &Cluster<Config>,
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    if !layout::runs_pods(node) {
        return Ok(());
    }
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let blocking = budgets::blocking(cluster, state.leader);
    if !blocking.is_empty() {
        return Err(blocking);
    }
    let closed = (!state.stays_closed(node)).then(|| admin::close(node, "reboot", &[], plan));
    let drained = membership::admin(&state).drain(node, closed.as_slice(), plan);
    upgrade::others_are_healthy(cluster, "others-before-restart", node, &[drained], plan);
    Ok(())
}

pub fn after_reboot(
    cluster: &Cluster<Config>,
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    if !layout::runs_pods(node) {
        return Ok(());
    }
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let expect = format!("{} is Ready", node.name);
    let back = plan.wait(
        "rebooted",
        node,
        upgrade::restart_probes(&state, node),
        &expect,
        2 * upgrade::READY_S,
    );
    if state.is_closed(node) {
        let admin = membership::admin(&state);
        let opened = admin.uncordon(node, &[back], plan);
        plan.absent("opened", node, paths::CLOSED)
            .title("remove the note about new pods")
            .after([&opened]);
        admin.settle(node, KUBELET_UNIT, &[opened], plan);
    }
    Ok(())
}
