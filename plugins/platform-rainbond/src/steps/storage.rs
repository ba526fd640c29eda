//! Volumes that work on all nodes, in the shared directory.
//!
//! Rainbond's code names the storage class `local-path` for volumes of applications. The class that its operator creates
//! ties each volume to one node. But the operator keeps a class that exists. So Arcus creates it first, with the same
//! program as provisioner, and lets it use the shared directory.
//!
//! If the cluster has the agent, that serves the class in place of this program: `host/agent/src/controller/classes.rs`.

use crate::config::layout::Kubernetes;
use crate::config::provisioner::{self, CLASS, PROVISIONER};
use crate::config::{Config, paths};
use crate::facts::setup::Class;
use arcus_sdk::prelude::*;

/// Lets a step wait until the agent serves claims on all nodes. A new agent starts in a later round, and a wait for
/// Rainbond's pods would keep this round from ending.
pub fn after_agent(cluster: &Cluster<Config>, step: Planned) -> Planned {
    match cluster.config.has_volumes() && provisioner::has_agent(cluster) {
        true => step.needs(
            milestone::AGENT_RUNNING,
            arcus_kubernetes::layout::answering(cluster),
        ),
        false => step,
    }
}

/// Refuses a node that has something else in the place of the link. The kubelet creates a folder there if a pod starts
/// before the link exists. `found`: the answer to the query `no-link`.
pub fn refuse_folder(
    cluster: &Cluster<Config>,
    node: &Node,
    found: &Observed<Output>,
    plan: &mut Plan,
) {
    if found.is_known_and(|it| !it.stdout.is_empty()) {
        let (link, name) = (paths::VOLUMES, &node.name);
        let message = format!(
            "{link} on {name} is a folder or file, and must be a link to {}: pods may have written to the node's own disk",
            target(cluster)
        );
        plan.problem(problem("rainbond.link", message).on(node).help(format!(
            "run `mv {link} {link}.local` on {name}, then `arcus apply`; then delete the pods of {name} that have volumes, and copy what you need from that folder"
        )));
    }
}

/// Prepares a node, so that its pods find the volumes.
pub fn prepare(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    // Where the shared directory is not mounted, the link leads nowhere. So pods wait there, and do not write to the
    // machine's own disk.
    let target = target(cluster);
    let argv = ["ln", "--symbolic", "--force", "--no-target-directory"];
    plan.command(
        "link",
        node,
        argv.into_iter().chain([target.as_str(), paths::VOLUMES]),
    )
    .until(
        [probe::query("link", []).on(node)],
        "the link leads to the shared directory",
        10,
    )
    .title("link to the volumes in the shared directory");
}

/// The folder of all volumes in the shared directory.
fn target(cluster: &Cluster<Config>) -> String {
    format!("{}/rainbond", cluster.config.shared_directory)
}

/// Whether this output of `readlink` is right.
pub fn is_link(cluster: &Cluster<Config>, output: &Output) -> bool {
    output.text().trim() == target(cluster)
}

/// Evaluates `link`.
pub fn is_linked(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_link(cluster, case.get::<Output>(0)?) {
        true => met(),
        false => unmet(format!("{} does not lead there", paths::VOLUMES)),
    }
}

/// Adds the steps that create the storage class, and returns the last one.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    class: &Observed<Option<Class>>,
    folder: &Planned,
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    if let Known(Some(class)) = class
        && class.provisioner != PROVISIONER
    {
        let other = &class.provisioner;
        let message = format!("Kubernetes already has a storage class `{CLASS}`, of {other}");
        plan.problem(problem("rainbond.storage-class", message).help(format!(
            "write `storage-class: {CLASS}` to keep it, with volumes that belong to one node each; or delete it with `kubectl delete storageclass {CLASS}`, which keeps its volumes"
        )));
    }
    let volumes = plan
        .directory("volumes", leader, target(cluster), 0o755)
        .needs(milestone::STORAGE_MOUNTED, [leader]);
    let objects = file(paths::STORAGE).content(provisioner::text(cluster));
    let written = plan
        .file("storage", leader, objects.clone())
        .title("write the storage class")
        .after([folder]);
    let applied = plan
        .command("apply-storage", leader, kubernetes.apply(paths::STORAGE))
        .until(
            [
                probe::file_is(objects).on(leader),
                probe::get::<Class>(CLASS).on(leader),
            ],
            "the storage class exists",
            10,
        )
        .title(format!(
            "create the storage class {CLASS} for volumes that work on all nodes"
        ))
        .after([&volumes, &written])
        .needs(milestone::KUBERNETES_JOINED, [leader]);
    after_agent(cluster, applied)
}

/// Evaluates `apply-storage`.
pub fn is_applied(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let id = cluster.stable_uuid(&provisioner::objects(cluster));
    let has_id = case.objects::<Class>()?.iter().any(|it| it.id == id);
    match has_id && case.files_match()? {
        true => met(),
        false => unmet("the storage class does not exist, or has other settings"),
    }
}
