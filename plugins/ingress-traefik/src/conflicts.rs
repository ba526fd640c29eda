//! Finds what others already run where Traefik would: on its ports, or as the default ingress class.

use crate::{Config, PORTS, gateways};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::pods;
use arcus_sdk::prelude::*;

/// All conflicts, as far as the nodes answer.
pub fn find(cluster: &Cluster<Config>, addon: Addon<'_>) -> Vec<Problem> {
    let mut batch = cluster.batch();
    let sockets = batch.each(gateways(cluster), probe::sockets());
    let queries = ["classes", "host-ports", "pods"].map(|id| addon.query(id));
    let answers = batch.one(addon.leader, queries.to_vec());
    let mut got = batch.send();
    let (sockets, answers) = (got.take(sockets), got.take(answers));
    let output = |place: usize| answers[place].known().filter(|output| output.is_ok());
    let text = |place| output(place).map(|it| it.text()).unwrap_or_default();

    let mut found: Vec<Problem> = text(0).lines().filter_map(other_class).collect();
    for node in gateways(cluster) {
        // Without a list of pods, a running Traefik may be this one.
        let is_ours = |process: &str| {
            let has_pod = |output| pods::all(output).iter().any(|pod| pod.node == node.name);
            process == "traefik" && output(2).is_none_or(has_pod)
        };
        for port in PORTS {
            let socket = sockets.of(node).known().and_then(|all| all.tcp(port));
            let program = socket.filter(|socket| !is_ours(&socket.process));
            let program = program.map(|socket| format!("the program {}", socket.process));
            if let Some(user) = program.or_else(|| pod_with(&text(1), node, port)) {
                let message = format!("{user} uses port {port} on {}", node.name);
                let help = "move it to another port, or remove the section `ingress`";
                found.push(problem("traefik.port", message).help(help));
            }
        }
    }
    found
}

fn other_class(line: &str) -> Option<Problem> {
    let (name, how) = match line.split('|').collect::<Vec<_>>()[..] {
        [_, _, "ingress"] => return None,
        [name @ "traefik", ..] => (name, "an ingress class"),
        [name, "true", _] => (name, "the default ingress class"),
        _ => return None,
    };
    let message = format!("Kubernetes already has {how} `{name}`");
    Some(problem("traefik.class", message).help(format!(
        "to keep that ingress, remove the section `ingress`; else run `kubectl delete ingressclass {name}`"
    )))
}

/// The pod that has this port of the node, from the query `host-ports`.
fn pod_with(text: &str, node: &Node, port: u16) -> Option<String> {
    text.lines().find_map(|line| {
        let mut words = line.split(' ');
        let (own, pod) = (words.next()?, words.next()?);
        let has_port = words.any(|word| word.parse() == Ok(port));
        (own == node.name && has_port).then(|| format!("the pod {pod}"))
    })
}
