//! Runs metrics-server, for `kubectl top` and autoscalers. It needs the certificates of `serving.rs`.

use crate::config::{Config, layout, paths};
use crate::facts::state::State;
use crate::steps::keys::serving;
use crate::steps::shared::membership;
use arcus_kubernetes::{api, pods};
use arcus_sdk::prelude::*;
use arcus_sdk::quoted;

const OBJECTS: &str = "/var/lib/arcus-kubernetes/metrics.yaml";
const VERSION: &str = "v0.8.1";
/// Time in seconds until it answers. Nodes download its image first.
const READY_S: u32 = 600;

/// `None`: the cluster has no metrics-server of Arcus.
pub fn image(config: &Config) -> Option<String> {
    // As for CoreDNS, mirrors have no folder for it.
    config.metrics.then(|| match config.image_repository() {
        public @ "registry.k8s.io" => format!("{public}/metrics-server/metrics-server:{VERSION}"),
        other => format!("{other}/metrics-server:{VERSION}"),
    })
}

pub fn mistake(config: &Config) -> Option<Problem> {
    (config.metrics && !config.has_serving_certificates()).then(|| {
        let message = "metrics-server needs serving certificates for the kubelets";
        let help = format!(
            "remove `{}: false` from `kubelet`, or remove this line",
            serving::FIELD
        );
        problem("kubernetes.metrics-certificates", message)
            .at("/metrics")
            .help(help)
    })
}

/// The API for metrics.
struct Service {
    is_own: bool,
    /// Why it does not answer.
    trouble: Option<String>,
}

/// Reads the query `metrics`. `None`: the cluster has no such API.
fn service(answer: &Output) -> Result<Option<Service>, String> {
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

fn ask() -> Ask<Output> {
    probe::query("metrics", [])
}

/// Adds the steps after those that change the nodes.
pub fn plan(cluster: &Cluster<Config>, state: &State<'_>, after: &[Planned], plan: &mut Plan) {
    let Some(image) = image(&cluster.config) else {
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
    let argv = membership::admin(state).kubectl(&["apply", "--filename", OBJECTS]);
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

fn answers(answer: &Output) -> Result<(), String> {
    let service = service(answer)?.ok_or("metrics-server is not installed")?;
    service.trouble.map_or(Ok(()), Err)
}

/// Evaluates `metrics`.
pub fn is_ready(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(answers(case.get(0)?)?)
}

/// Adds the check `metrics`. Without the setting, only if an autoscaler waits for them.
pub fn verify(cluster: &Cluster<Config>, state: &State<'_>, checks: &mut Checks) {
    if cluster.config.metrics {
        let found = cluster.ask_one(state.leader, ask());
        return checks
            .of_cluster("metrics")
            .evaluate(&found, |it| match answers(it) {
                Ok(()) => passed("metrics-server answers"),
                Err(why) => pending(pods::START_S, why),
            });
    }
    let scalers = api::text(&cluster.ask_one(state.leader, probe::query("autoscalers", [])));
    if let Some(first) = scalers.unwrap_or_default().lines().next()
        && cluster
            .ask_one(state.leader, ask())
            .is_known_and(|it| matches!(service(it), Ok(None)))
    {
        checks.of_cluster("metrics").warned(format!(
            "the autoscaler {first} gets no metrics; write `metrics: true` below `kubeadm`"
        ));
    }
}
