//! Runs metrics-server, for `kubectl top` and autoscalers. It needs the certificates of `serving.rs`.

use crate::config::{Config, downloads, layout, paths};
use crate::facts::state::State;
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

const OBJECTS: &str = "/var/lib/arcus-kubernetes/metrics.yaml";
/// Time in seconds until it answers. Nodes download its image first.
const READY_S: u32 = 600;

/// The API for metrics.
pub struct Service {
    is_own: bool,
    /// Why it does not answer.
    trouble: Option<String>,
}

/// Reads the query `metrics`. `None`: the cluster has no such API.
pub fn service(answer: &Output) -> Result<Option<Service>, String> {
    if !answer.is_ok() {
        return Err(api::reason(answer));
    }
    Ok(match Vec::from_iter(answer.text().splitn(3, '|'))[..] {
        [label, available, message] => Some(Service {
            is_own: label == "metrics",
            trouble: (available != "True")
                .then(|| format!("metrics-server does not answer: {message}")),
        }),
        _ => None,
    })
}

pub fn ask() -> Ask<Output> {
    probe::query("metrics", [])
}

/// Adds the steps after those that change the nodes.
pub fn plan(cluster: &Cluster<Config>, state: &State<'_>, after: &[Planned], plan: &mut Plan) {
    let Some(image) = downloads::metrics_image(&cluster.config) else {
        return remove(cluster, plan);
    };
    let leader = state.leader;
    let found = cluster.ask_one(leader, ask());
    if found.is_known_and(|it| matches!(service(it), Ok(Some(Service { is_own: false, .. })))) {
        let help = "remove this line, or uninstall the other metrics-server first";
        let message = "others already serve the API metrics.k8s.io";
        return plan.problem(
            problem("kubernetes.other-metrics", message)
                .at("/metrics")
                .help(help),
        );
    }
    let nodes = layout::all(cluster);
    let text = include_str!("metrics.yaml").replace("<replicas>", &nodes.len().min(2).to_string());
    let objects = file(OBJECTS).content(text.replace("<image>", &quoted(&image)));
    let written = plan
        .file("metrics-objects", leader, objects.clone())
        .after(after);
    let argv = state.admin().kubectl(&["apply", "--filename", OBJECTS]);
    let requests = [
        probe::file_is(objects).on(leader),
        probe::query("metrics-difference", []).on(leader),
    ];
    let applied = plan
        .command("apply-metrics", leader, argv)
        .until(requests, "the API has the objects of metrics-server", 30)
        .title("run metrics-server")
        .after([&written])
        .after(after)
        .needs(milestone::KUBERNETES_JOINED, nodes);
    plan.wait(
        "metrics",
        leader,
        [ask().on(leader)],
        "metrics-server answers",
        READY_S,
    )
    .after([&applied]);
}

/// Without certificates it would fail, and then no namespace could be deleted.
fn remove(cluster: &Cluster<Config>, plan: &mut Plan) {
    let nodes = layout::control_planes(cluster);
    let files = cluster.ask_each(nodes.iter().copied(), probe::file(OBJECTS));
    for node in nodes
        .into_iter()
        .filter(|it| files.of(it).is_known_and(Option::is_some))
    {
        let argv = [
            "kubectl",
            "--kubeconfig",
            paths::ADMIN,
            "delete",
            "--ignore-not-found",
            "--filename",
            OBJECTS,
        ];
        let deleted = plan
            .command("delete-metrics", node, argv)
            .until([ask().on(node)], "metrics-server is gone", 30)
            .title("remove metrics-server");
        plan.absent("forget-metrics", node, OBJECTS)
            .after([&deleted]);
    }
}

/// Evaluates `delete-metrics`.
pub fn is_deleted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match service(case.get(0)?)? {
        Some(Service { is_own: true, .. }) => unmet("it still serves its API"),
        _ => met(),
    }
}

pub fn answers(answer: &Output) -> Result<(), String> {
    let service = service(answer)?.ok_or("metrics-server is not installed")?;
    service.trouble.map_or(Ok(()), Err)
}

/// Evaluates `metrics`.
pub fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(answers(case.get(0)?)?)
}
