//! The objects that the API of the fake cluster has besides its nodes, from the memory of the world.

use arcus_kubernetes::fake::{self, names};
use arcus_sdk::fake::World;
use serde_json::{Value, json};

pub fn serve(world: &mut World) {
    world.serve("v1/configmaps", config_maps);
    world.serve("v1/pods", pods);
    world.serve("apps/v1/daemonsets", |it| workload(it, "kube-proxy"));
    world.serve("apps/v1/deployments", |it| workload(it, "coredns"));
    world.serve("v1/secrets", |world| {
        let secret = |name: &String| json!({ "metadata": metadata(name) });
        names(world, "secret").iter().map(secret).collect()
    });
    world.serve("apiregistration.k8s.io/v1/apiservices", |world| {
        Vec::from_iter(world.memory.get("metrics").map(|text| {
            let words = Vec::from_iter(text.split('|'));
            json!({
                "metadata": { "name": "v1beta1.metrics.k8s.io", "labels": { "arcus": words[0] } },
                "status": { "conditions": [{ "type": "Available", "status": words[1], "message": words[2] }] },
            })
        }))
    });
}

fn metadata(name: &str) -> Value {
    let app = if name.starts_with("coredns") {
        "kube-dns"
    } else {
        "kube-proxy"
    };
    json!({ "namespace": "kube-system", "name": name, "labels": { "k8s-app": app } })
}

fn config_maps(world: &World) -> Vec<Value> {
    let mut settings = world.memory["settings"].clone();
    // kubeadm stores the settings in its own style.
    if settings.contains("\"leader-elect-") {
        settings = settings.replace('"', "").replace("\n    - ", "\n  - ");
        settings = settings.replace("\n      value", "\n    value");
    }
    let map =
        |name, key: &str, text: &str| json!({ "metadata": metadata(name), "data": { key: text } });
    let stored = |name, key| map(name, key, &world.memory[&format!("map {name}")]);
    vec![
        map("kubeadm-config", "ClusterConfiguration", &settings),
        map("coredns", "Corefile", ""),
        stored("kubelet-config", "kubelet"),
        stored("kube-proxy", "config.conf"),
    ]
}

fn workload(world: &World, name: &str) -> Vec<Value> {
    if world.memory.contains_key(&format!("deleted {name}")) {
        return Vec::new();
    }
    let variables = world.memory.get(&format!("env {name}")).into_iter();
    let variables = variables.flat_map(|it| it.split(' ').filter_map(|it| it.split_once('=')));
    let env =
        Vec::from_iter(variables.map(|(name, value)| json!({ "name": name, "value": value })));
    let template = json!({ "spec": { "containers": [{ "env": env }] } });
    vec![json!({ "metadata": metadata(name), "spec": { "replicas": 2, "template": template } })]
}

/// kube-proxy on each node, and a name server on the first one, or on two after a restart. The memory of a node can say
/// why its name server does not start, and when that ends.
fn pods(world: &World) -> Vec<Value> {
    let pod = |name: &str, node: &str| {
        let mut pod = fake::pod("", "", node);
        pod["metadata"] = metadata(&format!("{name}-{node}"));
        let kind = if name == "kube-proxy" {
            "DaemonSet"
        } else {
            "ReplicaSet"
        };
        pod["metadata"]["ownerReferences"] = json!([{ "kind": kind, "controller": true }]);
        pod
    };
    let (nodes, is_spread) = (names(world, "node"), world.memory.contains_key("spread"));
    let mut pods = Vec::from_iter(nodes.iter().map(|node| pod("kube-proxy", node)));
    if world.memory.contains_key("crowded") {
        let mut second = pod("coredns", "k1");
        second["metadata"]["name"] = "coredns-z".into();
        pods.push(second);
    }
    let is_spread = is_spread && !world.memory.contains_key("crowded");
    for node in nodes.iter().take(1 + usize::from(is_spread)) {
        let of = |key: &str| world.machines.get(node.as_str())?.memory.get(key);
        let ends = of("name server waits until").map(|time| time.parse::<u64>().unwrap());
        pods.push(match of("name server waits") {
            Some(why) if ends.is_none_or(|ends| world.now < ends) => {
                fake::waiting(pod("coredns", node), why)
            }
            _ => pod("coredns", node),
        });
    }
    // One that was evicted, and one that was replaced. Neither counts.
    let [mut evicted, mut replaced] =
        ["coredns-a", "coredns-b"].map(|it| fake::waiting(pod(it, "k1"), ""));
    evicted["status"]["phase"] = "Failed".into();
    replaced["metadata"]["deletionTimestamp"] = "2026-12-22T23:39:00Z".into();
    pods.push(evicted);
    pods.extend(is_spread.then_some(replaced));
    pods
}
