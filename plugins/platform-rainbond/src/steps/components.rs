//! Gives Rainbond's programs the generated password of MinIO, and switches off their reports.

use crate::config::layout::Kubernetes;
use crate::config::{Config, paths, program, values};
use crate::steps::database;
use crate::steps::ready::READY_S;
use crate::steps::release::{self, HelmRun};
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/var/lib/arcus-rainbond/set-components";

/// Prints what differs from the cluster file, or nothing.
pub fn differences(kubernetes: Kubernetes<'_>) -> Ask<Output> {
    kubernetes.query("components")
}

/// Adds the steps, and returns the last one. `folders`: the step that creates Arcus's folder on each control plane.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    folders: &[(&Node, Planned)],
    helm: &HelmRun,
    plan: &mut Plan,
) -> Planned {
    let reports = if cluster.config.reports() {
        "yes"
    } else {
        "no"
    };
    let script = include_str!("components.sh");
    let program = program::join(PROGRAM, &[("reports", reports)], &[script]);
    let password = text![secret(values::MINIO_SECRET)];
    let password = file(paths::MINIO_PASSWORD).content(password).mode(0o600);
    let (leader, mut before) = (kubernetes.leader, vec![helm.step.clone()]);
    // Nodes store the secrets that they use. So the password outlives the leader.
    for (node, folder) in folders {
        let written = [
            plan.file("minio-password", node, password.clone())
                .title("write MinIO's password"),
            plan.file("components-program", node, program.clone()),
        ]
        .map(|step| step.after([folder]));
        if node.name == leader.name {
            before.extend(written);
        }
    }
    let mut requests = helm.requests.clone();
    requests.extend([program, password].map(|it| probe::file_is(it).on(leader)));
    requests.push(differences(kubernetes).on(leader));
    plan.command(
        "components",
        leader,
        [PROGRAM, kubernetes.kubeconfig, "apply"],
    )
    // A new operator may need its image before it gives MinIO the password.
    .until(requests, "MinIO and its clients have the password", READY_S)
    .title("give Rainbond's programs MinIO's password, and the setting for reports")
    .timeout_s(300)
    .after(&before)
}

/// Evaluates `components`. Helm can create new ones.
pub fn are_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    release::is_installed(cluster, case)?;
    Ok(database::is_same(case.query("components")?)?)
}
