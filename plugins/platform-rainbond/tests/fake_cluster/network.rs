//! Simulates who reaches Rainbond: its Services, its network policies, and the rules of the nodes.
//!
//! `memory["policy"]` has the applied policies. With `memory["ignores policies"]`, the pod network enforces none.

use crate::api::{PODS, with_field};
use crate::operator::PORTS;
use arcus_kubernetes::fake::pod;
use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};
use serde_json::json;

pub const GATE: &str = "arcus-rainbond-gate.service";
pub const BUILDS: &str = "arcus-rainbond-builds.service";
const POLICY: &str = "/var/lib/arcus-rainbond/policy.yaml";

pub fn simulate(world: &mut World) {
    world.serve("networking.k8s.io/v1/networkpolicies", |world| {
        let metadata = json!({ "namespace": "rbd-system", "name": "arcus-platform" });
        let from = admitted(world).into_iter();
        let from = Vec::from_iter(from.map(|it| json!({ "ipBlock": { "cidr": it } })));
        let policy = json!({ "metadata": metadata, "spec": { "ingress": [{ "from": from }] } });
        Vec::from_iter(world.memory.contains_key("policy").then_some(policy))
    });
    world.serve("v1/services", |world| {
        let service = |(name, address)| {
            let metadata = json!({ "namespace": "rbd-system", "name": name });
            json!({ "metadata": metadata, "spec": { "clusterIP": address } })
        };
        let all = [
            ("rbd-app-ui", "10.96.0.7"),
            ("rbd-api-websocket", "10.96.0.6"),
        ];
        let all = all.into_iter().filter(|_| is_installed(world));
        all.map(service).collect()
    });
    world.serve(PODS, |world| {
        let name_servers = ["k2", "w1"].map(|it| pod("kube-system", &format!("coredns-{it}"), it));
        Vec::from_iter(name_servers.into_iter().filter(|_| is_installed(world)))
    });
    world.simulate(programs);
}

/// A pod of Rainbond with its address and the label of its component.
pub fn component(name: &str, address: &str, node: &str) -> serde_json::Value {
    let pod = pod("rbd-system", &format!("{name}-x"), node);
    let pod = with_field(pod, "metadata.labels.name", name);
    with_field(pod, "status.podIP", address)
}

fn is_installed(world: &World) -> bool {
    world.memory.contains_key("settings")
}

/// The addresses that the applied policy lets in.
pub fn admitted(world: &World) -> Vec<String> {
    let lines = world
        .memory
        .get("policy")
        .into_iter()
        .flat_map(|it| it.lines());
    let blocks = lines.filter_map(|line| line.trim().strip_prefix("cidr: "));
    blocks.map(|it| it.trim_matches('"').to_owned()).collect()
}

fn programs(world: &mut World, run: &Invocation) -> Option<Output> {
    let words: Vec<&str> = run.argv.iter().map(String::as_str).collect();
    let script = String::from_utf8_lossy(&run.stdin);
    let written = world.text(&run.node, POLICY);
    Some(match words[..] {
        ["kubectl", _, _, "apply", .., POLICY] => {
            world.memory.insert("policy".into(), written?);
            run.prints("")
        }
        ["kubectl", _, _, _, "diff", .., POLICY] => {
            match written.is_some() && written.as_ref() == world.memory.get("policy") {
                true => run.prints(""),
                false => Output {
                    status: 1,
                    ..run.prints("diff -u -N /tmp/a /tmp/NetworkPolicy.rbd-system.arcus-platform\n")
                },
            }
        }
        ["curl", .., url] if url.ends_with(":7070/console/config/info") => {
            let address = url.trim_start_matches("http://").split(':').next()?;
            let node = world.at(world.by_address(address)?);
            match node.runs(PORTS) && !node.runs(GATE) || node.memory.contains_key("no console") {
                true => run.fails(22, "curl: (22) The requested URL returned error: 503\n"),
                false => run.prints(""),
            }
        }
        ["sh"] => {
            let targets = script.split("targets='/").nth(1)?.split('\'').next()?;
            let is_cut = world.at(&run.node).memory.contains_key("pods are cut off");
            let answer = |target| match is_cut && script.contains("from='pod'") {
                true => "0 000",
                false => answer(world, target),
            };
            let lines = targets
                .split('/')
                .map(|it| format!("{it} {}\n", answer(it)));
            run.prints(String::from_iter(lines))
        }
        _ => return None,
    })
}

/// The number of connections, and the status.
fn answer(world: &World, target: &str) -> &'static str {
    let (address, port) = target.split_once(':').expect("a port");
    let Some(node) = world.by_address(address).map(|it| world.at(it)) else {
        let has = |key| world.memory.contains_key(key);
        let is_closed = has("policy") && !has("ignores policies");
        return if is_closed { "0 000" } else { "1 404" };
    };
    match port {
        _ if port == "80" || !node.runs(PORTS) => "1 200",
        "7070" if node.memory.contains_key("slow console") => "1 000",
        "7070" if node.runs(GATE) => "1 401",
        _ => "0 000",
    }
}
