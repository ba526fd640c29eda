//! Where Rainbond's pods run, so that it survives the loss of a node. The chart has no values for this.
//!
//! The operator copies `affinity` from a component to its workload. It overwrites every other change of a workload,
//! except of the database. So only the database and the operator itself can get a priority.

use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::{Config, paths, provisioner, values};
use crate::facts::components::{CONSOLE, Component, Components, DATABASE, GATEWAY, OPERATOR};
use crate::facts::console::State;
use crate::facts::leader::Observations;
use crate::facts::running;
use crate::steps::ready::{self, ANSWERS_S};
use crate::steps::release::{self, HelmRun};
use crate::steps::{admin, standby, storage};
use arcus_kubernetes::pods::{self, Pod};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// Components with several copies, beside those on every gateway or build node.
pub const COPIED: [&str; 4] = ["rbd-api", CONSOLE, "rbd-hub", "rbd-worker"];
const PRIORITY: &str = "arcus-platform";
/// The database does not restart for its priority. Its next pod gets it, and only a new pod needs it.
const DATABASE_PATCH: &str = r#"{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null},"template":{"spec":{"priorityClassName":"arcus-platform"}}}}"#;
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Adds the steps after Helm's run, and returns the last ones.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    helm: &HelmRun,
    plan: &mut Plan,
) -> Vec<Planned> {
    let leader = kubernetes.leader;
    let listed = || Components::on(leader);
    // Two consoles that start at the same time would both create or upgrade the tables.
    let expect = "Rainbond's console runs";
    let started = plan.wait("started", leader, listed(), expect, ready::READY_S);
    let started = storage::after_agent(cluster, started.after([&helm.step]));
    let has_console = !observed.components.is_known_and(Components::lacks_console);
    let objects = file(paths::PLACEMENT).content(copies(cluster, has_console).text);
    let written = plan.file("placement", leader, objects).after([&helm.step]);
    let placed = plan
        .command("place", leader, kubernetes.apply(paths::PLACEMENT))
        .until(
            helm.requests.iter().cloned().chain(listed()),
            "Rainbond has the rules",
            ANSWERS_S,
        )
        .title("put the copies of Rainbond's components on different nodes")
        .after([&started, &written]);
    let mut last = vec![placed.clone()];
    if cluster.config.database.is_none() {
        let patch = [
            "patch",
            "statefulset",
            DATABASE,
            "--type",
            "merge",
            "--patch",
            DATABASE_PATCH,
        ];
        let patched = plan
            .command("prioritise", leader, kubernetes.command(&patch))
            .until(listed(), "the database has its priority", ANSWERS_S)
            .title("give Rainbond's database priority over applications");
        last.push(patched.after([&placed]));
        if provisioner::has_agent(cluster) {
            last.push(standby::plan(
                kubernetes,
                &observed.components,
                &started,
                plan,
            ));
        }
    }
    if has_console {
        last.extend(spread_gateways(
            cluster, kubernetes, observed, &started, plan,
        ));
    }
    last
}

/// The rule restarts all gateways. So a Rainbond that has users gets it only if its operator asks for it.
fn spread_gateways(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    started: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    let leader = kubernetes.leader;
    let has_rule = observed.components.is_known_and(|listed| {
        listed
            .get(GATEWAY)
            .is_some_and(|it| !it.placement.is_empty())
    });
    let has_user = State::known(&observed.console).map(|state| state.has_user);
    if !has_rule && has_user == Some(true) {
        return None;
    }
    let objects = file(paths::GATEWAYS).content(gateways(cluster).text);
    let written = plan.file("gateways", leader, objects).after([started]);
    let title = "keep Rainbond's gateways on different nodes";
    if !has_rule && has_user.is_none() {
        let answers = admin::wait_for_console(kubernetes, started, plan);
        let later = plan.deferred("spread", leader, "the console runs", &["command"]);
        return Some(later.title(title).after([&written, &answers]));
    }
    let spread = plan
        .command("spread", leader, kubernetes.apply(paths::GATEWAYS))
        .until(Components::on(leader), "Rainbond has the rule", ANSWERS_S)
        .title(title)
        .after([&written]);
    Some(match has_user {
        Some(false) => spread,
        _ => spread.disrupts(Disruption::Outage),
    })
}

/// Deletes a gateway that cannot start beside another one. The plan always has this step, since a drain in the same run can cause that.
pub fn move_gateway(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    pods: &Observed<Vec<Pod>>,
    plan: &mut Plan,
) -> Option<Planned> {
    let all = pods::active(pods.known()?.clone());
    running::of(&all, GATEWAY).next()?;
    let (name, title) = match misplaced(cluster, &all) {
        Some((pod, free)) => (
            &*pod.name,
            format!("move the second gateway of {} to {}", pod.node, free.name),
        ),
        None => ("none", "keep one gateway on each node".into()),
    };
    let leader = kubernetes.leader;
    let listed = running::list(NAMESPACE).on(leader);
    let delete = ["delete", "pod", name, "--ignore-not-found"];
    let moved = plan
        .command("move-gateway", leader, kubernetes.command(&delete))
        .until([listed], "no node has two gateways", ANSWERS_S)
        .needs(milestone::KUBERNETES_JOINED, layout::gateways(cluster));
    Some(moved.title(title))
}

/// The second gateway of a node, and a node that has none.
fn misplaced<'a>(cluster: &'a Cluster<Config>, all: &'a [Pod]) -> Option<(&'a Pod, &'a Node)> {
    let is_free = |node: &&Node| running::of(all, GATEWAY).all(|pod| pod.node != node.name);
    running::doubled(all).zip(layout::gateways(cluster).into_iter().find(is_free))
}

/// Parts of objects, as a file with its id. Each object gets the id as an annotation.
struct Rules {
    text: String,
    id: String,
}

fn document(cluster: &Cluster<Config>, mut objects: Vec<Value>) -> Rules {
    let id = cluster.stable_uuid(&yaml::documents(&objects));
    for object in &mut objects {
        object["metadata"]["annotations"] = json!({ "arcus-placement": id });
    }
    let text = yaml::documents(&objects);
    Rules { text, id }
}

fn component(name: &str, spec: Value) -> Value {
    let metadata = json!({ "name": name, "namespace": NAMESPACE });
    json!({ "apiVersion": "rainbond.io/v1alpha1", "kind": "RbdComponent", "metadata": metadata, "spec": spec })
}

fn apart(name: &str) -> Value {
    json!({ "topologyKey": HOSTNAME, "labelSelector": { "matchLabels": { "name": name } } })
}

fn copies(cluster: &Cluster<Config>, has_console: bool) -> Rules {
    let copies = values::replicas(cluster);
    let mut objects = vec![json!({
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": { "name": PRIORITY },
        "value": 1_000_000,
        "description": "Rainbond's own pods, before those of applications",
    })];
    for name in COPIED
        .into_iter()
        .filter(|name| has_console || *name != CONSOLE)
    {
        let mut spec = json!({});
        if name == CONSOLE {
            spec["replicas"] = json!(copies);
        }
        if copies > 1 {
            // An update starts a new copy before it ends an old one, so a strict rule needs a further node.
            spec["affinity"]["podAntiAffinity"] = match layout::workers(cluster).len() > copies {
                true => json!({ "requiredDuringSchedulingIgnoredDuringExecution": [apart(name)] }),
                false => json!({ "preferredDuringSchedulingIgnoredDuringExecution": [
                    { "weight": 100, "podAffinityTerm": apart(name) },
                ] }),
            };
        }
        objects.push(component(name, spec));
    }
    // This restarts the operator. Its first restart also restarts the console, which must not happen in a failover.
    objects.push(json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": { "name": OPERATOR, "namespace": NAMESPACE },
        "spec": { "template": { "spec": { "priorityClassName": PRIORITY } } },
    }));
    document(cluster, objects)
}

/// This `affinity` replaces the operator's own, so it also names the nodes.
fn gateways(cluster: &Cluster<Config>) -> Rules {
    let names: Vec<&String> = layout::gateways(cluster)
        .iter()
        .map(|node| &node.name)
        .collect();
    let nodes =
        json!({ "matchExpressions": [{ "key": HOSTNAME, "operator": "In", "values": names }] });
    let affinity = json!({
        "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [nodes] } },
        "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [apart(GATEWAY)] },
    });
    document(
        cluster,
        vec![component(GATEWAY, json!({ "affinity": affinity }))],
    )
}

/// Evaluates `place`. Each run of Helm resets the console to one copy.
pub fn is_placed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    release::is_installed(cluster, case)?;
    let listed = Components::of(case)?;
    let id = copies(cluster, !listed.lacks_console()).id;
    let mut ours = COPIED.iter().filter_map(|name| listed.get(name));
    let is_placed = |it: &Component| {
        it.placement == id && (it.name != CONSOLE || it.wanted == values::replicas(cluster))
    };
    let has_operator = listed
        .workload(OPERATOR)
        .is_some_and(|it| it.placement == id);
    match has_operator && ours.all(is_placed) {
        true => met(),
        false => unmet("Rainbond has no rules for its copies, or older ones"),
    }
}

/// Evaluates `spread`.
pub fn is_spread(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Components::of(case)?.get(GATEWAY) {
        Some(gateway) if gateway.placement == gateways(cluster).id => met(),
        _ => unmet("Rainbond has no rule for its gateways, or an older one"),
    }
}

/// Evaluates `prioritise`.
pub fn has_priority(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match Components::of(case)?.workload(DATABASE) {
        Some(database) if database.priority == PRIORITY => met(),
        _ => unmet("the database has no priority"),
    }
}

/// Evaluates `move-gateway`.
pub fn has_moved(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match misplaced(cluster, &pods::active(case.objects()?)) {
        Some((pod, _)) => unmet(format!("{} has two gateways", pod.node)),
        None => met(),
    }
}
