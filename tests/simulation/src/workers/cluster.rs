//! `examples/kubernetes` with further workers: its file, its machines and its applications.

use arcus_kubernetes::fake;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};
use serde_json::{Value, json};

use crate::programs::{agent, gluster, keepalived, kubeadm, routes};
use crate::{api, scenario};

pub const SERVERS: [&str; 3] = ["k1", "k2", "k3"];
/// On each worker.
const PODS: usize = 30;
const CLAIMS: usize = 3;
const TRAEFIK: &str = "objects /var/lib/arcus-traefik/objects.yaml";

/// Name and address.
pub fn worker(number: usize) -> (String, String) {
    (format!("w{number:03}"), format!("10.99.0.{}", 140 + number))
}

pub fn file(workers: usize) -> String {
    let line =
        |(name, address)| format!("  - {{ name: {name}, address: {address}, roles: [worker] }}\n");
    let lines = String::from_iter((1..=workers).map(worker).map(line));
    let example = include_str!("../../../../examples/kubernetes/cluster.yaml");
    // The simulation has no kube-router.
    let example = example.replace("  routes:\n", "  routes:\n    policies: false\n");
    let (before, after) = example.rsplit_once("storage] }\n").expect("its last node");
    format!("{before}storage] }}\n{lines}{after}")
}

pub fn bare(workers: usize) -> World {
    let mut world = scenario::empty_world();
    for (name, number) in SERVERS.into_iter().zip(11..) {
        let roles = "control-plane, worker, gateway, storage";
        scenario::add_node(&mut world, name, &format!("10.99.0.{number}"), roles);
    }
    for (name, address) in (1..=workers).map(worker) {
        world.node(&name, &address, &["worker"]);
    }
    // 7 kB. Most of a real pod is such a tree, in `managedFields`.
    let field = |it| {
        (
            format!("k:{{\"name\":\"VARIABLE_{it}\"}}"),
            json!({ ".": {}, "f:name": {}, "f:value": {} }),
        )
    };
    world.memory.insert(
        api::PADDING.into(),
        Value::from_iter((0..110).map(field)).to_string(),
    );
    world.simulate(others);
    serve_traefik(&mut world);
    // The later ones answer any script.
    kubeadm::simulate(&mut world);
    routes::simulate(&mut world);
    agent::simulate(&mut world);
    gluster::simulate(&mut world);
    keepalived::simulate(&mut world);
    world
}

/// The programs of `machines`, and `kubectl` for the objects of Traefik and the agent.
fn others(world: &mut World, run: &Invocation) -> Option<Output> {
    let words = Vec::from_iter(run.argv.iter().map(String::as_str));
    if let ["ss", "-tn", ..] | ["find", "/var/log/pods/", ..] = words[..] {
        return Some(run.prints(""));
    }
    let path = words.iter().skip_while(|it| **it != "--filename").nth(1)?;
    if words[0] != "kubectl" || path.contains("arcus-kubernetes") {
        return None;
    }
    let (key, Some(text)) = (format!("objects {path}"), world.text(&run.node, path)) else {
        return Some(run.fails(2, "error: the path does not exist"));
    };
    if words.contains(&"apply") {
        world.memory.insert(key.clone(), text.clone());
    }
    Some(Output {
        status: i32::from(world.memory.get(&key) != Some(&text)),
        ..run.prints("diff -u -N /tmp/LIVE/v1.Namespace..a /tmp/MERGED/v1.Namespace..a\n")
    })
}

fn serve_traefik(world: &mut World) {
    world.on_tick(|world| {
        for node in SERVERS {
            if world.memory.contains_key(TRAEFIK)
                && world.at(node).sockets.iter().all(|it| it.port != 80)
            {
                world.machine(node).listen(80, "traefik");
                world.machine(node).listen(443, "traefik");
                world.put_object(
                    "v1/pods",
                    fake::pod("arcus-ingress", &format!("traefik-{node}"), node),
                );
            }
        }
    });
    let rollout = json!({ "metadata": { "namespace": "arcus-ingress", "name": "traefik" } });
    world.put_object("apps/v1/daemonsets", rollout);
}

pub fn start_applications(world: &mut World, workers: usize) {
    world.serve("v1/pods", move |_| {
        let pod = |it| {
            fake::pod(
                "a",
                &format!("application-{it}"),
                &worker(1 + it % workers).0,
            )
        };
        (0..workers * PODS).map(pod).collect()
    });
    let mut folders = String::new();
    for number in 0..workers * CLAIMS {
        let name = format!("data-{number:060}");
        let claim = json!({
            "metadata": { "namespace": "a", "name": name },
            "spec": { "storageClassName": "arcus", "volumeName": name },
            "status": { "phase": "Bound" },
        });
        world.put_object("v1/persistentvolumeclaims", claim);
        world.put_object(agent::VOLUMES, agent::volume(&name, "ReadWriteMany", None));
        folders += &format!("{name}\n");
    }
    world.memory.insert("folders".into(), folders);
}
