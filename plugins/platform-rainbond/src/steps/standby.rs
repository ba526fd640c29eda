//! Keeps the database's image on all workers. Otherwise, the console would wait for its download after the loss of a node.

use crate::config::layout::{Kubernetes, NAMESPACE};
use crate::config::{Config, paths};
use crate::facts::components::{Components, DATABASE};
use crate::steps::ready::ANSWERS_S;
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::json;

const NAME: &str = "arcus-database-image";

/// Adds the steps, and returns the last one. `started`: after this step, the database exists.
pub fn plan(
    kubernetes: Kubernetes<'_>,
    listed: &Observed<Components>,
    started: &Planned,
    plan: &mut Plan,
) -> Planned {
    let leader = kubernetes.leader;
    let last = match listed.known().and_then(|it| it.workload(DATABASE)) {
        Some(database) => {
            let objects = file(paths::STANDBY).content(daemon_set(&database.image));
            let written = plan
                .file("standby-objects", leader, objects)
                .after([started]);
            let listed = Components::on(leader);
            plan.command("standby", leader, kubernetes.apply(paths::STANDBY))
                .until(listed, "Kubernetes has the DaemonSet", ANSWERS_S)
                .after([&written])
        }
        None => {
            let why = "the database runs";
            let written = plan
                .deferred("standby-objects", leader, why, &["file"])
                .after([started]);
            plan.deferred("standby", leader, why, &["command"])
                .after([&written])
        }
    };
    last.title("keep the image of Rainbond's database on all workers")
}

/// The kubelet never removes the image of a container that runs.
fn daemon_set(image: &str) -> String {
    let labels = json!({ "name": NAME });
    let pod = json!({
        "automountServiceAccountToken": false,
        // The operator creates it, with the login of the registry.
        "imagePullSecrets": [{ "name": "rbd-hub-credentials" }],
        "terminationGracePeriodSeconds": 0,
        "securityContext": { "runAsUser": 65534, "runAsNonRoot": true },
        "containers": [{ "name": "image", "image": image, "command": ["sleep", "infinity"] }],
    });
    yaml::document(&json!({
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": { "name": NAME, "namespace": NAMESPACE },
        "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } },
    }))
}

/// Evaluates `standby`.
pub fn is_kept(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let listed = Components::of(case)?;
    match listed.workload(NAME).zip(listed.workload(DATABASE)) {
        Some((kept, database)) if kept.image == database.image => met(),
        _ => unmet("the workers lack the image"),
    }
}
