//! A model of kube-router, which runs on each node that has its label.
//!
//! In the memory of a machine, `lacks image` makes each pull fail, and `backs off` means that its present pod waits for
//! the next one. `rules` are those that an ended kube-router has left.

use arcus_kubernetes::fake::{names, pod};
use arcus_sdk::fake::{Invocation, World};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// In the memory of the world: the objects of kube-router.
const APPLIED: &str = "kube-router";

/// Adds the model. Call it before a simulation of all of `kubectl`.
pub fn simulate(world: &mut World) {
    world.serve("apps/v1/daemonsets", |world| {
        let own = json!({ "metadata": { "namespace": "kube-system", "name": "arcus-policies" } });
        Vec::from_iter(world.memory.contains_key(APPLIED).then_some(own))
    });
    world.serve("v1/pods", |world| {
        Vec::from_iter(hosts(world).iter().map(|node| pod_on(world, node)))
    });
    world.simulate(run);
}

/// The object of a node, with the marks that it has got.
pub fn node(world: &World, name: &str) -> Value {
    let mut node = json!({ "metadata": { "name": name } });
    if let Some(addresses) = world.memory.get(&format!("mark {name}")) {
        node["metadata"]["labels"] = json!({ "arcus/policies": "true" });
        node["metadata"]["annotations"] = json!({ "kube-router.io/pod-cidrs": addresses });
    }
    node
}

/// Whether iptables has the rules of kube-router on this node.
pub fn has_rules(world: &World, node: &str) -> bool {
    let runs = hosts(world).iter().any(|it| it == node) && !waits(world, node);
    runs || world.at(node).memory.contains_key("rules")
}

/// Adds a network policy with these labels.
pub fn add_policy(world: &mut World, namespace: &str, name: &str, labels: &Value) {
    let policy = json!({ "metadata": { "namespace": namespace, "name": name, "labels": labels } });
    world.put_object("networking.k8s.io/v1/networkpolicies", policy);
}

/// The nodes that have a pod of it.
fn hosts(world: &World) -> Vec<String> {
    let mut nodes = names(world, "mark");
    nodes.retain(|_| world.memory.contains_key(APPLIED));
    nodes
}

fn waits(world: &World, node: &str) -> bool {
    let memory = &world.at(node).memory;
    memory.contains_key("lacks image") || memory.contains_key("backs off")
}

fn pod_on(world: &World, node: &str) -> Value {
    let earlier = world.at(node).memory.get("deleted pods");
    let name = format!("policies-{}-{node}", earlier.map_or(0, String::len));
    let mut pod = pod("kube-system", &name, node);
    pod["metadata"]["labels"] = json!({ "app": "arcus-policies" });
    if waits(world, node) {
        let container = json!({ "state": { "waiting": { "reason": "ImagePullBackOff" } } });
        pod["status"] = json!({ "phase": "Pending", "containerStatuses": [container] });
    }
    pod
}

fn run(world: &mut World, run: &Invocation) -> Option<Output> {
    let words = Vec::from_iter(run.argv.iter().map(String::as_str));
    match words[..] {
        [.., "apply", "--filename", path] => {
            let objects = world.text(&run.node, path)?;
            world.memory.insert(APPLIED.into(), objects);
        }
        [.., "diff", "--filename", path] => {
            let objects = world.text(&run.node, path);
            if objects.is_none() || objects.as_ref() != world.memory.get(APPLIED) {
                return Some(run.fails(1, "the objects differ"));
            }
        }
        [.., "patch", "node", node, "--patch-file", path] => {
            let patch: Value = world.text(&run.node, path)?.parse().ok()?;
            let addresses =
                patch["metadata"]["annotations"]["kube-router.io/pod-cidrs"].as_str()?;
            (world.memory).insert(format!("mark {node}"), addresses.into());
        }
        [.., "kube-system", "delete", "pod", _, _, pod] if pod.starts_with("policies-") => {
            let memory = &mut world.machine(pod.rsplit('-').next()?).memory;
            memory.remove("backs off");
            memory.entry("deleted pods".into()).or_default().push('x');
        }
        [.., "delete", _, "arcus-policies", _] => {
            for node in hosts(world) {
                if has_rules(world, &node) {
                    (world.machine(&node).memory).insert("rules".into(), String::new());
                }
            }
            world.memory.remove(APPLIED);
        }
        ["sh", path] if path.ends_with("/open-pods") => {
            world.machine(&run.node).memory.remove("rules");
        }
        ["iptables", "-w", "-S", "FORWARD"] if has_rules(world, &run.node) => {
            return Some(run.prints("-A FORWARD -j KUBE-ROUTER-FORWARD\n"));
        }
        ["iptables", "-w", "-S", "FORWARD"] => {}
        _ => return None,
    }
    Some(run.prints(""))
}
