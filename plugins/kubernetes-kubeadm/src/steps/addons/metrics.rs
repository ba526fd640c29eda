//! Runs metrics-server, for `kubectl top` and autoscalers. It needs the certificates of `serving.rs`.

use crate::config::{Config, downloads, layout, paths};
use crate::facts::api_objects::MetricsApi;
use crate::facts::state::State;
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

/// Time in seconds until it answers. Nodes download its image first.
const READY_S: u32 = 600;

/// Adds the steps after those that change the nodes.
pub fn plan(cluster: &Cluster<Config>, state: &State<'_>, after: &[Planned], plan: &mut Plan) {
    let Some(image) = downloads::metrics_image(&cluster.config) else {
        return remove(cluster, state, plan);
    };
    let leader = state.leader;
    let found = state.plane(leader).metrics_api.as_ref();
    if matches!(found, Some(Known(Some(api))) if !api.is_of_arcus()) {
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
    let objects = file(paths::METRICS).content(text.replace("<image>", &quoted(&image)));
    let written = plan
        .file("metrics-objects", leader, objects.clone())
        .after(after);
    let argv = state
        .admin()
        .kubectl(&["apply", "--filename", paths::METRICS]);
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
        [MetricsApi::ask().on(leader)],
        "metrics-server answers",
        READY_S,
    )
    .after([&applied]);
}

/// Without certificates it would fail, and then no namespace could be deleted.
fn remove(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    let has_file = |it: &&Node| state.plane(it).metrics_file.is_known_and(Option::is_some);
    for node in layout::control_planes(cluster).into_iter().filter(has_file) {
        let argv = (state.admin()).kubectl(&[
            "delete",
            "--ignore-not-found",
            "--filename",
            paths::METRICS,
        ]);
        let deleted = plan
            .command("delete-metrics", node, argv)
            .until([MetricsApi::ask().on(node)], "metrics-server is gone", 30)
            .title("remove metrics-server");
        plan.absent("forget-metrics", node, paths::METRICS)
            .after([&deleted]);
    }
}

/// Evaluates `delete-metrics`.
pub fn is_deleted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.object::<MetricsApi>(0)? {
        Some(api) if api.is_of_arcus() => unmet("it still serves its API"),
        _ => met(),
    }
}

pub fn answers(api: Option<&MetricsApi>) -> Result<(), String> {
    match api {
        None => Err("metrics-server is not installed".into()),
        Some(api) if api.available == "True" => Ok(()),
        Some(api) => Err(format!("metrics-server does not answer: {}", api.message)),
    }
}

/// Evaluates `metrics`.
pub fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(answers(case.object(0)?.as_ref())?)
}
