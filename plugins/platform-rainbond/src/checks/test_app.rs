//! The application that a drill starts, and its route.

use crate::config::Config;
use crate::config::layout::{self, Kubernetes};
use crate::facts::{console, running};
use arcus_kubernetes::{api, pods, yaml};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

const OBJECTS: &str = "/run/arcus-use-rainbond.application.yaml";
const ROUTE: &str = "/run/arcus-use-rainbond.route.yaml";
/// Namespace of the test application, and its page.
const NAME: &str = "arcus-drill";
pub const PAGE: &str = "/arcus-drill";
/// Seconds of the wait for its pod and its page.
pub const STARTS: u32 = 180;

/// Adds the steps, and returns the requests of the goal `answers`.
pub fn start(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    victim: &Node,
    steps: &mut Plan,
) -> [Request; 2] {
    let runner = kubernetes.leader;
    let absent = |path: &str| Action::Absent(path.into());
    let objects = file(OBJECTS).content(application(&cluster.config.drill_image, victim));
    steps
        .file("test-objects", runner, objects)
        .undo(absent(OBJECTS));
    let end = [
        "kubectl",
        "--kubeconfig",
        kubernetes.kubeconfig,
        "delete",
        "namespace",
        NAME,
        "--ignore-not-found",
        "--timeout=180s",
    ];
    let start = run(&kubernetes.apply(OBJECTS));
    steps
        .action("test-pod", runner, "start the test application", start, 200)
        .until(
            [running::list(NAME).on(runner)],
            "the test application runs",
            STARTS,
        )
        .undo(run(&end));
    // Only now: Rainbond's ingress controller can miss a change of a Service's pods, but never a new Service.
    steps
        .file("test-route", runner, file(ROUTE).content(route()))
        .undo(absent(ROUTE));
    let pages = pages(cluster).map(|(_, page)| page.on(runner));
    let publish = run(&kubernetes.apply(ROUTE));
    steps
        .action("answers", runner, "give it a route", publish, 200)
        .until(
            pages.clone(),
            "the test application answers at the gateway",
            STARTS,
        )
        .undo(run(&end));
    pages
}

/// Who must answer, and the probe of its page.
fn pages(cluster: &Cluster<Config>) -> [(&'static str, Ask<Output>); 2] {
    let page = |url: String| probe::query("answers", [url.as_str()]);
    let own = page(format!("http://{}{PAGE}", layout::address(cluster)));
    let info = page(console::url(cluster) + console::INFO);
    [("the test application", own), ("the console", info)]
}

pub fn run(argv: &[&str]) -> Action {
    Action::Command(Command {
        argv: argv.iter().map(ToString::to_string).collect(),
        ..Command::default()
    })
}

/// An object of the test application.
fn object(version: &str, kind: &str, key: &str, content: Value) -> Value {
    json!({ "apiVersion": version, "kind": kind, "metadata": { "name": NAME, "namespace": NAME }, key: content })
}

/// One pod that begins on the victim.
fn application(image: &str, victim: &Node) -> String {
    let labels = json!({ "app": NAME });
    let on_victim = json!({ "key": "metadata.name", "operator": "In", "values": [victim.name] });
    let pod = json!({
        "terminationGracePeriodSeconds": 1,
        "securityContext": { "runAsUser": 1001, "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
        "affinity": { "nodeAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": [
            { "weight": 100, "preference": { "matchFields": [on_victim] } },
        ] } },
        "containers": [{
            "name": "web",
            "image": image,
            "imagePullPolicy": "IfNotPresent",
            "command": ["httpd", "-f", "-p", "8080", "-h", "/www"],
            "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
            "volumeMounts": [{ "name": "page", "mountPath": "/www" }],
        }],
        "volumes": [{ "name": "page", "configMap": { "name": NAME } }],
    });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let deployment = json!({ "selector": { "matchLabels": labels }, "template": template });
    yaml::documents(&[
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAME } }),
        object("v1", "ConfigMap", "data", json!({ NAME: "ok" })),
        object("apps/v1", "Deployment", "spec", deployment),
    ])
}

/// A Service and a route, as Rainbond writes them for an application.
fn route() -> String {
    let service = json!({ "selector": { "app": NAME }, "ports": [{ "port": 8080 }] });
    let backend = json!({ "serviceName": NAME, "servicePort": 8080 });
    let rule = json!({ "name": NAME, "match": { "paths": [PAGE] }, "backends": [backend] });
    let route = json!({ "http": [rule] });
    yaml::documents(&[
        object("v1", "Service", "spec", service),
        object("apisix.apache.org/v2", "ApisixRoute", "spec", route),
    ])
}

/// Evaluates `test-pod`.
pub fn pod_runs(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let all = pods::active(case.objects()?);
    pods::are_ready(&all)?;
    match all.is_empty() {
        true => unmet("it has no pod yet"),
        false => met(),
    }
}

/// Evaluates `answers`.
pub fn all_answer(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for (who, page) in pages(cluster) {
        let output = case.fact(page)?;
        if !output.is_ok() {
            return unmet(format!("{who} does not answer: {}", api::reason(output)));
        }
    }
    met()
}
