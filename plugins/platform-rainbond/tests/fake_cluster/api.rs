//! The objects that Kubernetes has for the state of Rainbond in `memory`.

use crate::database::{OWN, data_on};
use crate::network::component;
use crate::operator::of;
use arcus_kubernetes::fake::pod;
use arcus_sdk::fake::World;
use serde_json::{Value, json};

pub const PODS: &str = "v1/pods";
pub const CLASSES: &str = "storage.k8s.io/v1/storageclasses";

fn object(name: &str, spec: Value) -> Value {
    json!({ "metadata": { "namespace": "rbd-system", "name": name }, "spec": spec })
}

/// Sets a field, by a path such as `status.replicas`.
pub fn with_field(mut object: Value, path: &str, value: impl Into<Value>) -> Value {
    *path.split('.').fold(&mut object, |it, key| &mut it[key]) = value.into();
    object
}

/// A workload whose copies are ready and current.
pub fn workload(name: &str, count: u32, container: Value) -> Value {
    let spec = json!({ "replicas": count, "template": { "spec": { "containers": [container] } } });
    let status = json!({ "replicas": count, "readyReplicas": count, "updatedReplicas": count });
    with_field(object(name, spec), "status", status)
}

pub fn on_port_80(pod: Value) -> Value {
    with_field(
        pod,
        "spec.containers",
        json!([{ "ports": [{ "hostPort": 80 }] }]),
    )
}

pub fn serve(world: &mut World) {
    world.serve("v1/nodes", |_| {
let node = |(name, cpu, memory)| json!({ "metadata": { "name": name }, "status": { "conditions": [{ "type": "Ready", "status": "True" }], "allocatable": { "cpu": cpu, "memory": memory } } });
let sizes = [("k1", "4", "8Gi"), ("k2", "4", "8Gi"), ("w1", "3500m", "8000000Ki")]; sizes.map(node).into() });
    world.serve(CLASSES, |world| {
let class = |(provisioner, id)| json!({ "metadata": { "name": "local-path", "annotations": { "arcus": id } }, "provisioner": provisioner });
Vec::from_iter(of(world, "class").split_once(' ').map(class)) });
    world.serve("v1/secrets", |world| {
let revision = |version, status: &str| { let labels = json!({ "owner": "helm", "name": "rainbond", "version": version, "status": status }); with_field(object(version, json!({})), "metadata.labels", labels) };
let both = |last: &String| vec![revision("10", last), revision("9", "superseded")];
world.memory.get("release").map(both).unwrap_or_default() });
    let mut installed = |resource, objects: fn(&World) -> Vec<Value>| {
        world.serve(resource, move |world| {
            match world.memory.contains_key("settings") {
                true => objects(world),
                false => vec![],
            }
        });
    };
    installed("rainbond.io/v1alpha1/rainbondclusters", |world| {
        vec![object("rainbondcluster", settings(world))]
    });
    installed("rainbond.io/v1alpha1/rbdcomponents", components);
    installed("apps/v1/deployments", deployments);
    installed(PODS, pods);
    installed("apps/v1/statefulsets", |world| {
        let database = workload("rbd-db", 1, json!({ "image": "mysql:8" }));
        let database = with_field(database, "status.updatedReplicas", 0);
        let path = "spec.template.spec.priorityClassName";
        vec![with_field(database, path, of(world, "priority"))]
    });
    installed("apps/v1/daemonsets", |world| {
        let status =
            json!({ "desiredNumberScheduled": 2, "numberReady": 2, "updatedNumberScheduled": 2 });
        let standby = |image| workload("arcus-database-image", 0, json!({ "image": image }));
        let mut all = vec![with_field(object("rbd-chaos", json!({})), "status", status)];
        all.extend(world.memory.get("standby").map(standby));
        all
    });
    installed("v1/persistentvolumeclaims", |world| {
        let claim = object("data", json!({ "storageClassName": of(world, "claims") }));
        let mut claim = with_field(claim, "status.phase", "Bound");
        if of(world, &data_on(OWN)) == "older" {
            claim["metadata"]["annotations"] = json!({ "arcus/outdated": "true" });
        }
        vec![claim]
    });
}

fn named(names: &str) -> Vec<Value> {
    Vec::from_iter(names.split_whitespace().map(|it| json!({ "name": it })))
}

fn settings(world: &World) -> Value {
    let text = of(world, "settings");
    let [images, gateways, addresses, builders] = Vec::from_iter(text.split('|'))[..] else {
        panic!("wrong settings: {text}")
    };
    let mut addresses = addresses.split_whitespace();
    let for_users = Vec::from_iter(addresses.next());
    let gateway = |name| json!({ "name": name, "internalIP": addresses.next().unwrap_or("") });
    let gateways = Vec::from_iter(gateways.split(' ').map(gateway));
    let login = of(world, "login");
    let database = match Vec::from_iter(login.lines())[..] {
        [host, port, ..] if !host.is_empty() => {
            json!({ "host": host, "port": port.parse::<u16>().ok() })
        }
        _ => Value::Null,
    };
    json!({ "regionDatabase": database, "imageHub": { "domain": of(world, "registry") }, "rainbondImageRepository": images, "gatewayIngressIPs": for_users, "nodesForGateway": gateways, "nodesForChaos": named(builders) })
}

fn pods(world: &World) -> Vec<Value> {
    let settings = of(world, "settings");
    let nodes = world.memory.get("old gateways").map(String::as_str);
    let nodes = nodes.or(settings.split('|').nth(1)).unwrap_or_default();
    let gateway = |node| pod("rbd-system", &format!("rbd-gateway-{node}"), node);
    let job = pod("rbd-system", "hosts-job-x", "k1");
    let job = with_field(job, "status", json!({ "phase": "Succeeded" }));
    let others = [component("rbd-api", "10.244.1.5", "k1"), job];
    nodes.split(' ').map(gateway).chain(others).collect()
}

fn consoles(world: &World) -> u32 {
    of(world, "consoles").parse().unwrap_or(1)
}

fn placed(world: &World, key: &str, object: Value) -> Value {
    let path = "metadata.annotations.arcus-placement";
    with_field(object, path, of(world, key))
}

/// The operator leaves the chart's number of copies in the gateway's component.
fn components(world: &World) -> Vec<Value> {
    let gateway = json!({ "replicas": 2, "image": of(world, "gateway image") });
    let variables = named(&format!("DB_TYPE {}", of(world, "variables")));
    let console = json!({ "replicas": consoles(world), "image": "ui", "env": variables });
    let api = object("rbd-api", json!({ "image": of(world, "api image") }));
    let api = with_field(api, "status.readyReplicas", 2);
    vec![
        placed(world, "placement", api),
        placed(world, "gateway rule", object("rbd-gateway", gateway)),
        object("rbd-chaos", json!({})),
        placed(world, "placement", object("rbd-app-ui", console)),
    ]
}

/// Tests can replace two of them: `memory` then has their JSON, or nothing for a missing one.
fn deployments(world: &World) -> Vec<Value> {
    let variable = |name, key| json!({ "name": name, "value": of(world, key) });
    let variables = [
        variable("ARCUS_SETTINGS", "installed id"),
        variable("STORAGE_CLASS_NAME", "used class"),
    ];
    let operator = workload("rainbond-operator", 1, json!({ "env": variables }));
    let path = "spec.template.metadata.annotations.arcus";
    let operator = with_field(operator, path, of(world, "changed id"));
    let or = |key: &str, usual| match world.memory.get(key) {
        Some(text) => serde_json::from_str(text).ok(),
        None => Some(usual),
    };
    let console =
        json!({ "image": "ui", "env": [{ "name": "REGION_TCP_DOMAIN", "value": "10.99.0.100" }] });
    let mut all = vec![
        placed(world, "placement", operator),
        workload("rbd-gateway", 1, json!({})),
    ];
    all.extend(or("broken api", workload("rbd-api", 2, json!({}))));
    all.extend(or(
        "old console",
        workload("rbd-app-ui", consoles(world), console),
    ));
    all
}
