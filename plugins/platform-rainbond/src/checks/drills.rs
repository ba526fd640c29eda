//! Drills `rainbond-*`: a node fails while people use the console, the registry and an application.

use crate::config::layout::{self, Kubernetes};
use crate::config::{AdminPassword, Config, paths};
use crate::facts::components::{self, DATABASE};
use crate::steps::release::NAMESPACE;
use crate::steps::{console, placement};
use arcus_kubernetes::{api, pods, yaml};
use arcus_sdk::get;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

const PROGRAM: &str = "/usr/local/sbin/arcus-use-rainbond";
const PASSWORD: &str = "/run/arcus-use-rainbond.password";
const HUB_LOGIN: &str = "/run/arcus-use-rainbond.hub-login";
const LOGGED_IN: &str = "/run/arcus-use-rainbond.logged-in";
const OBJECTS: &str = "/run/arcus-use-rainbond.application.yaml";
const ROUTE: &str = "/run/arcus-use-rainbond.route.yaml";
/// Namespace of the test application, and its page.
const NAME: &str = "arcus-drill";
const PAGE: &str = "/arcus-drill";
/// Milliseconds between two requests to the application, and between two uses of the console or the registry.
const EVERY: u32 = 250;
const EVERY_USE: u32 = 1_000;
/// Longest outages in milliseconds: twice the usual bound, because a busy machine starts pods more slowly.
const CONSOLE: u32 = 90_000;
const REGISTRY: u32 = 60_000;
const APPLICATION: u32 = 60_000;
/// Seconds of an isolation, of the wait for pods, and of the wait until all components run again.
const ISOLATION: u32 = 120;
const STARTS: u32 = 180;
const RETURNS: u32 = 300;

pub fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
    let gateway = cluster.offers.gateway.as_ref();
    // Without fast failover, Kubernetes leaves the database on a lost node.
    if !cluster.fast_failover || gateway.is_none() || layout::gateways(cluster).len() < 2 {
        return Ok(Vec::new());
    }
    let kubernetes = Kubernetes::of(cluster)?;
    let mut batch = cluster.batch();
    let interfaces = batch.each(layout::gateways(cluster), probe::interfaces());
    let listed = kubernetes.pods_of(NAMESPACE);
    let created = probe::file(paths::ADMIN_CREATED);
    let asked = batch.each(cluster.named(kubernetes.names), (listed, created));
    let mut got = batch.send();
    let (interfaces, asked) = (got.take(interfaces), got.take(asked));
    let listed = asked
        .iter()
        .find_map(|(_, (listed, _))| pods::current(listed.known()?).ok());
    let listed = listed.unwrap_or_default();
    let logs_in = cluster.config.admin.password == AdminPassword::Given
        || asked
            .iter()
            .any(|(_, (_, created))| created.is_known_and(Option::is_some));

    let database = placement::of(&listed, DATABASE).next();
    let database = layout::all(cluster)
        .into_iter()
        .find(|node| database.is_some_and(|pod| pod.node == node.name));
    let holder = layout::gateways(cluster).into_iter().find(|node| {
        let has_address =
            |all: &Vec<NetworkInterface>| all.with_address(layout::address(cluster)).is_some();
        interfaces.of(node).is_known_and(has_address)
    });
    let mut drills = Vec::new();
    for (part, victim) in [("database", database), ("gateway", holder)] {
        let Some(victim) = victim.filter(|node| can_fail(cluster, kubernetes, node)) else {
            continue;
        };
        let mut others = cluster.named(kubernetes.names).into_iter();
        let Some(leader) = others.find(|node| node.name != victim.name) else {
            continue;
        };
        let id = |fault| format!("rainbond-{part}-{fault}");
        let title = |what| format!("{what} {}, which has Rainbond's {part}", victim.name);
        for drill in [
            DrillBuilder::isolate(id("isolate"), title("isolate"), victim, ISOLATION),
            DrillBuilder::power(id("power"), title("power off"), victim),
        ] {
            let kubernetes = Kubernetes {
                leader,
                ..kubernetes
            };
            drills.push(complete(cluster, kubernetes, victim, logs_in, drill));
        }
    }
    Ok(drills)
}

/// Whether Kubernetes and the storage work without this node.
fn can_fail(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>, node: &Node) -> bool {
    let mut storage = cluster.offers.storage.iter();
    (!kubernetes.names.contains(&node.name) || kubernetes.names.len() > 2)
        && !storage.any(|(_, offer)| offer.local.contains(&node.name))
        && layout::workers(cluster)
            .iter()
            .any(|it| it.name != node.name)
}

/// Adds the test application, the monitors and the goals. The leader of `kubernetes` measures.
fn complete(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    victim: &Node,
    logs_in: bool,
    mut drill: DrillBuilder,
) -> Drill {
    let (runner, address) = (kubernetes.leader, layout::address(cluster));
    let (url, user) = (console::url(cluster), cluster.config.admin.user.as_str());
    let run = |argv: &[&str]| {
        Action::Command(Command {
            argv: argv.iter().map(ToString::to_string).collect(),
            ..Command::default()
        })
    };
    let absent = |path: &str| Action::Absent(path.into());
    let mut steps = Plan::default();
    let program = file(PROGRAM).content(include_str!("drill.sh")).mode(0o755);
    steps
        .file("test-program", runner, program)
        .undo(absent(PROGRAM));
    if logs_in {
        let password = console::password(cluster, PASSWORD);
        steps
            .file("test-password", runner, password)
            .undo(absent(PASSWORD));
        // Only once: after four wrong passwords, the console blocks the user.
        let pages = format!("{url}/console");
        let login = run(&[PROGRAM, "login", &pages, user]);
        steps
            .action("test-login", runner, "log in to the console", login, 30)
            .until(
                [probe::file(LOGGED_IN).on(runner)],
                "the console has accepted the password",
                5,
            )
            .undo(absent(LOGGED_IN));
        let login = responds("use-console", [pages.as_str(), user]);
        drill = drill.monitor("login", runner, login, EVERY_USE, CONSOLE);
    } else {
        let page = get(address, console::PORT, console::INFO);
        drill = drill.monitor("console", runner, page, EVERY_USE, CONSOLE);
    }
    if cluster.config.registry.is_none() {
        let prepare = run(&[PROGRAM, "prepare", kubernetes.kubeconfig]);
        let prepared = steps.action(
            "test-registry",
            runner,
            "read the login of the registry",
            prepare,
            60,
        );
        prepared
            .until(
                [probe::file(HUB_LOGIN).on(runner)],
                "the node has the login",
                5,
            )
            .undo(absent(HUB_LOGIN));
        drill = drill.monitor(
            "push-and-pull",
            runner,
            responds("use-registry", []),
            EVERY_USE,
            REGISTRY,
        );
    }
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
            [kubernetes.pods_of(NAME).on(runner)],
            "the test application runs",
            STARTS,
        )
        .undo(run(&end));
    // Only now: Rainbond's ingress controller can miss a change of a Service's pods, but never a new Service.
    steps
        .file("test-route", runner, file(ROUTE).content(route()))
        .undo(absent(ROUTE));
    let pages = [
        format!("http://{address}{PAGE}"),
        format!("{url}{}", console::INFO),
    ];
    let pages = pages.map(|page| probe::query("answers", [page.as_str()]).on(runner));
    let publish = run(&kubernetes.apply(ROUTE));
    steps
        .action("answers", runner, "give it a route", publish, 200)
        .until(
            pages.clone(),
            "the test application answers at the gateway",
            STARTS,
        )
        .undo(run(&end));
    drill
        .monitor(
            "application",
            runner,
            get(address, 80, PAGE),
            EVERY,
            APPLICATION,
        )
        .before_fault(steps)
        .during_fault(
            "answers",
            runner,
            pages,
            "the application and the console answer",
            STARTS,
        )
        .after_restore(
            "ready",
            runner,
            components::requests(kubernetes),
            "all components of Rainbond run",
            RETURNS,
        )
        .drill()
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
    let all = pods::current(case.get::<Output>(0)?)?;
    pods::are_ready(&all)?;
    match all.is_empty() {
        true => unmet("it has no pod yet"),
        false => met(),
    }
}

/// Evaluates `answers`.
pub fn all_answer(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for (place, who) in ["the test application", "the console"]
        .into_iter()
        .enumerate()
    {
        let output = case.get::<Output>(place)?;
        if !output.is_ok() {
            return unmet(format!("{who} does not answer: {}", api::reason(output)));
        }
    }
    met()
}

/// Evaluates `test-login` and `test-registry`.
pub fn is_prepared(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<FileFact>>(0)? {
        Some(_) => met(),
        None => unmet("it has not run yet"),
    }
}
