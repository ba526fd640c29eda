//! Starts a pod on each node, as the pods of applications are started, and uses from it what they use.

use crate::{api, layout, pods};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Time in seconds in which the network of a new pod must work.
const CONNECT_S: u32 = 45;

/// What the test needs to know of a cluster. The manifest needs the checks `test-pod` and `storage-closed`, and the
/// queries `test-pods`, `in-test-pod`, `storage-from-pod`, `test-pod-log` and `end-test-pods`.
#[derive(Clone, Copy)]
pub struct Test<'a> {
    /// The control plane that runs `kubectl`.
    pub leader: &'a Node,
    /// Nodes as the API lists them.
    pub listed: &'a [api::Listed],
    /// The image with which every pod begins. So each node has it.
    pub image: &'a str,
    /// The cluster has name servers.
    pub has_names: bool,
}

impl Test<'_> {
    /// Adds the check `test-pod` for each node that answers and is Ready.
    pub fn verify<C>(
        self,
        cluster: &Cluster<C>,
        answers: impl Fn(&Node) -> bool,
        checks: &mut Checks,
    ) {
        let Self {
            leader,
            listed,
            image,
            has_names,
        } = self;
        let takes_pods = |own: &&api::Listed| {
            own.not_ready.is_none() && !own.taints.iter().any(|taint| taint.ends_with(":NoExecute"))
        };
        let mut nodes = layout::all(cluster);
        nodes.retain(|node| {
            answers(node) && api::find(listed, &node.name).is_some_and(|own| takes_pods(&own))
        });
        if nodes.is_empty() {
            return;
        }
        let (count, image) = (
            listed.iter().filter(takes_pods).count().to_string(),
            format!("/{image}"),
        );
        let text =
            match cluster.ask_one(leader, probe::query("test-pods", [count.as_str(), &image])) {
                Unknown(problem) if problem.code == "query.skipped" => return,
                Unknown(problem) => return checks.of_cluster("test-pod").unanswered(&problem),
                Known(output) if !output.is_ok() => {
                    return checks
                        .of_cluster("test-pod")
                        .pending(CONNECT_S, api::reason(&output));
                }
                Known(output) => output.text(),
            };
        let all: Vec<Vec<&str>> = text
            .lines()
            .map(|line| line.splitn(3, ' ').collect())
            .filter(|pod: &Vec<_>| pod.len() == 3)
            .collect();
        let runs = |pod: &&Vec<&str>| pod[2].starts_with("Running");
        let pod_on = |name: &str| all.iter().filter(|pod| pod[1] == name).max_by_key(runs);
        let running: Vec<(&Node, &str)> = nodes
            .iter()
            .filter_map(|node| Some((*node, pod_on(&node.name).filter(runs)?[0])))
            .collect();
        let names = if has_names { "yes" } else { "no" };
        let mut batch = cluster.batch();
        let inside = batch.each_of(
            running
                .iter()
                .map(|(node, pod)| (*node, probe::query("in-test-pod", [*pod, names]))),
        );
        let logs = batch.one(
            leader,
            running
                .iter()
                .map(|(_, pod)| probe::query("test-pod-log", [*pod]))
                .collect::<Vec<_>>(),
        );
        let mut got = batch.send();
        let (inside, logs) = (got.take(inside), got.take(logs));
        for node in nodes.iter().filter(|node| inside.get(&node.name).is_none()) {
            let why = pod_on(&node.name)
                .or(pod_on(""))
                .map_or("the controller manager has not created it", |pod| {
                    pod[2].trim()
                });
            checks
                .on(node, "test-pod")
                .pending(pods::START_S, format!("it does not start: {why}"));
        }
        for ((node, _), log) in running.iter().zip(logs) {
            let both: Observed<Vec<Output>> = [inside.of(node).clone(), log].into_iter().collect();
            checks.on(node, "test-pod").evaluate(&both, |both| {
                match both.iter().position(|output| !output.is_ok()) {
                    None => passed("it starts, reaches a Service, and `kubectl logs` reaches it"),
                    Some(0) => pending(
                        CONNECT_S,
                        format!(
                            "it does not reach the Service `kubernetes`: {}",
                            api::reason(&both[0])
                        ),
                    ),
                    Some(_) => pending(
                        CONNECT_S,
                        format!("`kubectl logs` fails: {}", api::reason(&both[1])),
                    ),
                }
            });
        }
        verify_closed(cluster, &running, checks);
        // Slow pods stay for the next attempt. Their Job ends them after two minutes.
        if running.len() == nodes.len() {
            cluster.ask_one(leader, probe::query("end-test-pods", []));
        }
    }
}

/// Adds the check `storage-closed` for each node with its test pod, if the cluster file closes the storage.
fn verify_closed<C>(cluster: &Cluster<C>, pods: &[(&Node, &str)], checks: &mut Checks) {
    let mut hosts = BTreeMap::<u16, Vec<&str>>::new();
    let offers = cluster.offers.storage.iter();
    for (host, (first, last)) in offers.flat_map(|(_, offer)| shared::servers(offer)) {
        if first == last {
            hosts.entry(first).or_default().push(host);
        }
    }
    if cluster.preparation.storage_clients.is_none() || hosts.is_empty() {
        return;
    }
    let mut batch = cluster.batch();
    let seen = batch.each_of(pods.iter().map(|(node, pod)| {
        let query = |(port, hosts): (&u16, &Vec<&str>)| {
            probe::query(
                "storage-from-pod",
                [*pod, &hosts.join(","), &port.to_string()],
            )
        };
        (*node, Vec::from_iter(hosts.iter().map(query)))
    }));
    let seen = batch.send().take(seen);
    for (node, _) in pods {
        let all: Observed<Vec<Output>> = seen.of(node).iter().cloned().collect();
        checks.on(node, "storage-closed").evaluate(&all, |all| {
            let reached = String::from_iter(all.iter().map(OutputText::text));
            match (reached.lines().next(), all.iter().find(|it| !it.is_ok())) {
                (Some(server), _) => failed(format!("a pod reaches {server}")),
                (None, Some(output)) => pending(CONNECT_S, api::reason(output)),
                (None, None) => passed("a pod reaches no server of the storage"),
            }
        });
    }
}
