//! Test helpers for the network plugins: a simulated kernel, a simulated Kubernetes, and a search for checks.

pub mod kube_router;

use arcus_sdk::contract::checks::Check;
use arcus_sdk::fake::{Fixture, Invocation, World};
use arcus_sdk::prelude::*;
use serde_json::{Value, json};

/// Simulates `modinfo`: a node has the kernel module if its `memory` contains the module's name.
pub fn kernel(world: &mut World, name: &'static str) {
    world.simulate(move |world, run| {
        run.matches(["modinfo", "-F", "filename", name])?;
        Some(match world.at(&run.node).memory.contains_key(name) {
            true => run.prints(format!("/lib/modules/{name}.ko\n")),
            false => run.fails(1, format!("modinfo: ERROR: Module {name} not found.\n")),
        })
    });
}

/// Simulates the query `loss`. In the memory of a machine, `loses` is the percentage of its packets that are lost.
pub fn packet_loss(world: &mut World) {
    world.simulate(|world, run| {
        let target = world.by_address(run.matches(["ping", "-n", "-q", "-f"])?.last()?)?;
        let loses = |node: &str| world.at(node).memory.get("loses")?.parse::<u32>().ok();
        let received = 100 - loses(&run.node).max(loses(target)).unwrap_or(0);
        Some(run.prints(format!("100 packets transmitted, {received} received\n")))
    });
}

/// Nodes of Kubernetes. The first control plane does not hold the virtual address.
const NODES: [(&str, &str, &str); 4] = [
    ("k1", "10.99.0.11", "control-plane"),
    ("k2", "10.99.0.12", "control-plane"),
    ("w1", "10.99.0.21", "worker"),
    ("w2", "10.99.0.22", "worker"),
];
const KUBECONFIG: &str = "/etc/kubernetes/admin.conf";

/// The names of a network.
#[derive(Clone, Copy)]
pub struct Names {
    pub namespace: &'static str,
    pub daemon_set: &'static str,
    /// What its pod writes at its start.
    pub files: &'static [&'static str],
}

/// A running Kubernetes without a network. It has the objects of the last `kubectl apply`. After that, each node runs a
/// pod of the daemon set, and each worker an application.
///
/// In the memory of a machine, `crashes` keeps its pods from getting ready, `was ready` makes them unready until a restart,
/// `drops` all packets to them, `narrow` those above 1400 bytes,
/// and `unloaded` means that containerd has no CNI file. The world's `policies` are namespaces that deny everything.
pub fn kubernetes(names: Names) -> World {
    let mut world = World::new();
    for (name, address, role) in NODES {
        world.node(name, address, &[role]);
    }
    kube_router::simulate(&mut world);
    world.simulate(move |world, run| {
        let words = run.matches(["kubectl", "--kubeconfig", KUBECONFIG])?;
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        Some(kubectl(world, run, names, &words))
    });
    packet_loss(&mut world);
    world.simulate(|world, run| {
        let [.., size, address] = run.matches(["ping", "-n", "-q", "-c", "1"])? else {
            return None;
        };
        let place: usize = address.split('.').nth(2)?.parse().ok()?;
        let target = world.at(NODES[place].0);
        let has = |key: &str| target.memory.contains_key(key);
        let is_protected = address.ends_with(".5") && world.memory.contains_key("policies");
        let is_lost = has("drops") || has("narrow") && size.parse::<u32>().ok()? > 1400;
        Some(match target.reachable && !is_lost && !is_protected {
            true => run.prints("1 received\n"),
            false => run.fails(1, ""),
        })
    });
    world.simulate(move |world, run| on_node(world, run, names));
    world.serve("v1/nodes", nodes);
    world.serve("v1/pods", move |world| pods(world, names));
    world.serve("networking.k8s.io/v1/networkpolicies", |world| {
        let namespaces = world.memory.get("policies").map_or("", String::as_str);
        let policy = |it| json!({ "metadata": { "namespace": it, "name": "deny" } });
        namespaces.split_whitespace().map(policy).collect()
    });
    // A node starts its pod as soon as it learns of the daemon set.
    world.on_tick(move |world| {
        for (node, ..) in NODES {
            let machine = world.at(node);
            let is_new = machine.reachable && !machine.memory.contains_key("started");
            if is_new && world.memory.contains_key("objects") {
                start_pod(world, node, names);
            }
        }
    });
    world
}

/// The programs that read and remove the network's files.
fn on_node(world: &mut World, run: &Invocation, names: Names) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let text = |path: &str| world.text(&run.node, path);
    Some(match words[..] {
        ["stat", _, _, ref paths @ ..] => {
            let line = |path: &&str| Some(format!("{}:{path}\n", text(path)?.len()));
            run.prints(String::from_iter(paths.iter().filter_map(line)))
        }
        // A manifest of a test has only the lines that matter.
        ["grep", "--only-matching", .., path] => {
            let manifest = text(path).unwrap_or_default();
            let lines = manifest.lines().filter(|line| line.contains(':'));
            run.prints(Vec::from_iter(lines).join("\n"))
        }
        ["sh"] => run.prints(world.memory.get("policies").cloned().unwrap_or_default()),
        ["sh", path] => {
            let script = text(path)?;
            for file in names.files.iter().filter(|it| script.contains(*it)) {
                world.remove(&run.node, file);
            }
            run.prints("")
        }
        _ => return None,
    })
}

fn start_pod(world: &mut World, node: &str, names: Names) {
    for path in names.files {
        world.write(node, path, "written by the pod");
    }
    let memory = &mut world.machine(node).memory;
    memory.remove("unloaded");
    memory.remove("was ready");
    memory.insert("started".into(), String::new());
}

fn kubectl(world: &mut World, run: &Invocation, names: Names, words: &[&str]) -> Output {
    let files = |folder: &str| {
        let read = |name: &str| world.text(&run.node, &format!("{folder}/{name}"));
        Some(read("manifest.yaml")? + &read("kustomization.yaml")?)
    };
    match words {
        ["apply", .., folder] => {
            let objects = files(folder).expect("the files");
            world.memory.insert("objects".into(), objects);
            run.prints("")
        }
        [_, "diff", .., folder] => match (files(folder), world.memory.get("objects")) {
            (None, _) => run.fails(2, format!("error: {folder} does not exist\n")),
            (given, applied) if given.as_ref() == applied => run.prints(""),
            _ => run.fails(1, ""),
        },
        [_, _, "delete", "pod", .., pod] => {
            start_pod(world, pod.trim_start_matches("pod-"), names);
            run.prints("")
        }
        [_, "get", "--raw", "/readyz"] => run.prints("ok"),
        other => panic!("no simulation of kubectl {other:?}"),
    }
}

fn nodes(world: &World) -> Vec<Value> {
    Vec::from_iter(NODES.iter().enumerate().map(|(place, (node, ..))| {
        let message = match world.at(node).memory.contains_key("unloaded") {
            true => "NetworkReady=false reason:NetworkPluginNotReady",
            false => "kubelet is posting ready status",
        };
        let ready = json!({ "type": "Ready", "status": "True", "message": message });
        let mut object = kube_router::node(world, node);
        object["status"] = json!({ "conditions": [ready] });
        // Nodes join after the network's objects exist.
        if world.memory.contains_key("objects") {
            object["spec"] = json!({ "podCIDR": format!("10.244.{place}.0/24") });
        }
        object
    }))
}

fn pods(world: &World, names: Names) -> Vec<Value> {
    let mut pods = Vec::new();
    let nodes = (NODES.iter()).filter(|_| world.memory.contains_key("objects"));
    for (place, (node, address, role)) in nodes.enumerate() {
        let machine = world.at(node);
        let has = |key: &str| machine.memory.contains_key(key);
        let is_ready = machine.reachable && has("started") && !has("crashes") && !has("was ready");
        let ready = json!({
            "type": "Ready",
            "status": if is_ready { "True" } else { "False" },
            "lastTransitionTime": if has("was ready") { "10:09" } else { "10:00" },
        });
        let pod = |namespace: &str, name: &str, owner: &str, ip: &str| {
            json!({
                "metadata": { "namespace": namespace, "name": format!("{name}-{node}"), "labels": { "k8s-app": owner }, "ownerReferences": [{ "name": owner }] },
                "spec": { "nodeName": node, "hostNetwork": ip == *address },
                "status": { "podIP": ip, "conditions": [ready], "containerStatuses": [{ "state": { "running": { "startedAt": "10:01" } } }] },
            })
        };
        pods.push(pod(names.namespace, "pod", names.daemon_set, address));
        if *role == "worker" {
            pods.push(pod("shop", "web", "web-7c5", &format!("10.244.{place}.5")));
        }
    }
    pods
}

/// Gives a node an interface of the network, with an address in its part of the pod range.
pub fn add_interface(world: &mut World, node: &str, name: &str, mtu: u32) {
    let place = NODES
        .iter()
        .position(|(own, ..)| *own == node)
        .expect("a node");
    let interfaces = &mut world.machine(node).interfaces;
    let mut added = interfaces[1].clone();
    (added.name, added.mtu) = (name.into(), mtu);
    added.addresses = vec![format!("10.244.{place}.0/32")];
    interfaces.push(added);
}

/// A fixture with the offers of Kubernetes and of a gateway, whose address is on the second control plane.
pub fn on_kubernetes(manifest: &str, config: &str, world: World) -> Fixture {
    Fixture::new(manifest, config, world)
        .provided(milestone::KUBERNETES_INITIALISED, &["k2"])
        .provided(milestone::KUBERNETES_JOINED, &NODES.map(|(name, ..)| name))
        .given(|given| {
            given.requirements.pods = Some(PodNodes {
                nodes: NODES.map(|(name, ..)| name.to_owned()).to_vec(),
                cni_directory: "/etc/cni/net.d".into(),
                cni_programs: "/usr/lib/cni".into(),
            });
            given.offers.gateway = Some(GatewayOffer {
                address: "10.99.0.100".into(),
                nodes: vec!["k2".into()],
                control_plane: None,
            });
            given.offers.kubernetes = Some(KubernetesOffer {
                version: "1.34.3".into(),
                api: "https://10.99.0.100:6443".into(),
                pods: "10.244.0.0/16".into(),
                services: "10.96.0.0/16".into(),
                kubeconfig: KUBECONFIG.into(),
                nodes: vec!["k1".into(), "k2".into()],
            });
        })
}

/// The check with this id and node. Panics if it does not exist.
pub fn of<'a>(checks: &'a [Check], id: &str, node: Option<&str>) -> &'a Check {
    let found = checks
        .iter()
        .find(|check| check.id == id && check.node.as_deref() == node);
    found.unwrap_or_else(|| panic!("no check {id} on {node:?} in {checks:#?}"))
}
