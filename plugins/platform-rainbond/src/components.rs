//! The components of Rainbond, and all pods of the cluster.

use crate::config::Config;
use crate::layout::Kubernetes;
use crate::requirements::PORTS;
use crate::{release, storage};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds until all components run. Their images have several GB.
const READY_S: u32 = 3600;
/// Component that is not used with an external registry. It never gets ready then.
const HUB: &str = "rbd-hub";
/// Number of pods that a message names.
const MAX_NAMED: usize = 5;

/// Waits until Rainbond runs.
pub fn wait(kubernetes: Kubernetes<'_>, installed: &Planned, plan: &mut Plan) -> Planned {
    let leader = kubernetes.leader;
    plan.wait(
        "ready",
        leader,
        [kubernetes.query("components").on(leader)],
        "all components of Rainbond run",
        READY_S,
    )
    .after([installed])
}

/// Evaluates `ready`.
pub fn are_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.get::<Output>(0)?;
    let waiting = waiting(cluster, output);
    match (waiting.is_empty(), output.stdout.is_empty()) {
        (_, true) => unmet("Rainbond has no components yet"),
        (true, _) => met(),
        (false, _) => unmet(format!("waiting for {}", waiting.join(", "))),
    }
}

/// Components without enough running copies. Each line has a name, the running copies, `/` and all copies.
fn waiting(cluster: &Cluster<Config>, output: &Output) -> Vec<String> {
    let is_waiting = |line: &str| {
        let (name, copies) = line.split_once(' ')?;
        let (running, wanted) = copies.split_once('/')?;
        let count = |text: &str| text.parse::<u32>().unwrap_or_default();
        let is_unused = name == HUB && cluster.config.registry.is_some();
        let runs = count(running) >= count(wanted).max(1);
        (!runs && !is_unused).then(|| name.to_owned())
    };
    output.text().lines().filter_map(is_waiting).collect()
}

/// The state of all components.
pub fn finding(cluster: &Cluster<Config>, output: &Output) -> Finding {
    let waiting = waiting(cluster, output);
    match output.text().lines().count() {
        0 => failed("Kubernetes has none"),
        count if waiting.is_empty() => passed(format!("{count} run")),
        _ => failed(format!("not ready: {}", waiting.join(", "))),
    }
}

/// A pod, as the query `pods` prints it.
struct Pod {
    namespace: String,
    name: String,
    node: String,
    phase: String,
    is_ready: bool,
    /// Why its containers do not start, such as `ImagePullBackOff`.
    reason: String,
    /// Ports of the node that it uses.
    ports: Vec<u16>,
}

fn pods(output: &Output) -> Vec<Pod> {
    let pod = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let [namespace, name, node, phase, ready, reason, ports] = fields.as_slice() else {
            return None;
        };
        let ports = ports.split(' ').filter_map(|port| port.parse().ok());
        Some(Pod {
            namespace: (*namespace).to_owned(),
            name: (*name).to_owned(),
            node: (*node).to_owned(),
            phase: (*phase).to_owned(),
            is_ready: *ready == "True",
            reason: (*reason).to_owned(),
            ports: ports.collect(),
        })
    };
    output.text().lines().filter_map(pod).collect()
}

/// Pods of Rainbond and of its volumes that do not run.
pub fn pods_finding(output: &Output) -> Finding {
    let is_own =
        |pod: &Pod| [release::NAMESPACE, storage::NAMESPACE].contains(&pod.namespace.as_str());
    let own: Vec<Pod> = pods(output).into_iter().filter(is_own).collect();
    let broken = own
        .iter()
        .filter(|pod| !pod.is_ready && pod.phase != "Succeeded");
    let all_may_settle = broken.clone().all(may_settle);
    let broken: Vec<String> = broken
        .map(|pod| {
            let why = if pod.reason.is_empty() {
                &pod.phase
            } else {
                &pod.reason
            };
            let node = if pod.node.is_empty() {
                "no node"
            } else {
                &pod.node
            };
            format!("{} on {node}: {why}", pod.name)
        })
        .collect();
    match broken.len() {
        0 => passed(format!("{} run", own.len())),
        count => {
            let named = broken[..count.min(MAX_NAMED)].join("; ");
            let detail = format!("{count} of {} are not ready: {named}", own.len());
            match all_may_settle {
                true => pending(POD_START_S, detail),
                false => failed(detail),
            }
        }
    }
}

/// Time in seconds that a check waits for new pods, such as the operator after a change of its settings.
const POD_START_S: u32 = 120;

/// Whether no container reports why it cannot start. The phase does not count: a replaced pod is `Failed` for a moment.
fn may_settle(pod: &Pod) -> bool {
    let is_normal = |reason: &str| ["ContainerCreating", "PodInitializing"].contains(&reason);
    pod.reason.split_whitespace().all(is_normal)
}

/// What frees the port in [`taken_port`].
pub const FREE_PORT: &str =
    "remove its application or ingress controller, or keep it away from the gateways";

/// A pod of others that takes a port of the gateway, such as that of another ingress controller.
pub fn taken_port(output: &Output, gateways: &[&Node]) -> Option<String> {
    let is_gateway = |pod: &Pod| gateways.iter().any(|node| node.name == pod.node);
    let has_ended = |pod: &Pod| ["Succeeded", "Failed"].contains(&pod.phase.as_str());
    pods(output)
        .into_iter()
        .filter(|pod| pod.namespace != release::NAMESPACE && is_gateway(pod) && !has_ended(pod))
        .find_map(|pod| {
            let port = pod.ports.iter().find(|port| PORTS.contains(port))?;
            Some(format!(
                "{}/{} uses port {port} of {}",
                pod.namespace, pod.name, pod.node
            ))
        })
}

/// Whether the ports are free for the gateway.
pub fn ports_finding(output: &Output, gateways: &[&Node]) -> Finding {
    match taken_port(output, gateways) {
        Some(taken) => failed(format!("{taken}: {FREE_PORT}")),
        None => passed("only Rainbond's gateway uses them"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_wait_only_for_pods_without_an_error() {
        let finding = |reason: &str| {
            pods_finding(&Output {
                status: 0,
                stdout: format!("rbd-system\toperator\tk2\tPending\tFalse\t{reason}\t\n").into(),
                stderr: vec![],
                truncated: false,
            })
        };
        let detail = |why: &str| format!("1 of 1 are not ready: operator on k2: {why}");
        assert_eq!(finding(""), pending(POD_START_S, detail("Pending")));
        assert_eq!(finding("ErrImagePull"), failed(detail("ErrImagePull")));
    }
}
