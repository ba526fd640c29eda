//! Removes Kubernetes from all machines, or from one that leaves the cluster.

use crate::config::{Config, layout, paths};
use crate::facts::answers;
use crate::facts::state::State;
use arcus_kubernetes::{job, mark};
use arcus_sdk::prelude::*;

probes! {
    struct Traces(node: &Node) {
        note: Observed<Option<FileFact>> = probe::content(paths::MARK, 100),
        kubelet: Observed<Option<FileFact>> = probe::file(paths::KUBELET),
        folder: Observed<Option<DirectoryFact>> = probe::directory(paths::FOLDER),
        jobs: [Observed<Option<JobFact>>; 2] = ["init", "join"].map(|verb| answers::job(verb, node)),
    }
}

/// `Err`: others have installed Kubernetes on a machine. It needs the address and the storage, so all of it stays.
pub fn reset(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let nodes = layout::all(cluster);
    let seen = cluster.survey(survey::each_of(nodes.clone(), Traces::ask));
    for node in nodes {
        let Traces {
            note,
            kubelet,
            folder,
            jobs,
        } = seen.of(node);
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

/// Deletes the node from the API, if it is listed.
pub fn delete(
    state: &State<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    state.entry(node)?;
    Some(state.admin().delete(node, after, plan))
}

/// Removes Kubernetes from the machine: its containers, certificates and data.
pub fn clean(node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let (role, etcd) = match layout::is_control_plane(node) {
        true => ("control-plane", ", /var/lib/etcd"),
        false => ("worker", ""),
    };
    let program = reset_program(node, plan);
    plan.job("clean", node, ["sh", paths::RESET, role])
        .until(
            [
                probe::file(paths::KUBELET).on(node),
                answers::job("clean", node).on(node),
            ],
            "the machine has no Kubernetes",
            30,
        )
        .title(format!(
            "remove Kubernetes from {}: its files in /etc/kubernetes, /var/lib/kubelet{etcd}",
            node.name
        ))
        .timeout_s(600)
        .after(after.iter().chain([&program]))
}

/// Evaluates `clean`.
pub fn is_clean(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let job = case.job()?.as_ref();
    match (case.file(paths::KUBELET)?, job) {
        (_, Some(job)) if job.running => unmet(job::progress("kubeadm", job)),
        (None, _) => met(),
        (Some(_), Some(job)) if job.status != Some(0) => unmet(job::failure("kubeadm reset", job)),
        (Some(_), _) => unmet(format!("{} still exists", paths::KUBELET)),
    }
}
