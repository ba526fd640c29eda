//! Starts a pod on each node, as the pods of applications are started, and uses from it what they use.

use crate::{api, layout, pods};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Time in seconds in which the network of a new pod must work.
const CONNECT_S: u32 = 45;
/// Exit status of `in-test-pod` if only the name of the Service fails.
const NO_NAME: i32 = 53;
/// The kind of Kubernetes' own network policies. Each of them can only allow more than the others.
const PLAIN_POLICY: &str = "networkpolicy.networking.k8s.io/";

/// What the test needs to know of a cluster. The manifest includes `installer.toml`, and needs the checks `test-pod`,
/// `cut-off-pods`, `search-domains` and `storage-closed`.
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

/// A line of the query `test-pods`.
#[derive(Debug)]
struct Started<'a> {
    name: &'a str,
    /// Empty until the pod is scheduled.
    node: &'a str,
    /// The phase, and why the pod waits.
    state: &'a str,
}

impl<'a> Started<'a> {
    fn all(text: &'a str) -> Result<Vec<Self>, String> {
        let pod = |line: &'a str| match Vec::from_iter(line.splitn(3, ' '))[..] {
            [name, node, state] => Ok(Self { name, node, state }),
            _ => Err(format!("cannot read this line about a test pod: {line}")),
        };
        text.lines().filter(|it| !it.is_empty()).map(pod).collect()
    }
}

survey! {
    struct Attempt(leader: &Node, pods: &[(&Node, &str)], has_names: bool) {
        reached: PerNode<Observed<Output>> = inside(pods, has_names, "1"),
        cut_off: PerNode<Observed<Output>> = survey::each(pods.iter().map(|it| it.0), probe::query("cut-off-pods", [])),
        logs: Vec<Observed<Output>> = survey::one(leader, Vec::from_iter(pods.iter().map(|(_, pod)| probe::query("test-pod-log", [*pod])))),
    }
}

/// Connects to the API from inside each pod.
fn inside(
    pods: &[(&Node, &str)],
    has_names: bool,
    attempt: &str,
) -> Survey<PerNode<Observed<Output>>> {
    let names = if has_names { "yes" } else { "no" };
    let each = |pod| probe::query("in-test-pod", [pod, names, attempt]);
    survey::pairs(pods.iter().map(|(node, pod)| (*node, each(*pod))))
}

impl Test<'_> {
    /// Adds the check `test-pod` for each node that answers and is Ready.
    pub fn verify<C>(
        self,
        cluster: &Cluster<C>,
        answers: impl Fn(&Node) -> bool,
        checks: &mut Checks,
    ) {
        let nodes = self.nodes(cluster, answers);
        if !nodes.is_empty() {
            let started = cluster.ask_one(self.leader, self.start());
            self.finish(cluster, &nodes, &started, checks);
        }
    }

    /// The nodes that are tested.
    pub fn nodes<C>(self, cluster: &Cluster<C>, answers: impl Fn(&Node) -> bool) -> Vec<&Node> {
        let mut nodes = layout::all(cluster);
        nodes.retain(|it| answers(it) && api::find(self.listed, &it.name).is_some_and(takes_pods));
        nodes
    }

    /// Starts the pods, if it is sent to the leader. That takes seconds, in which the nodes can answer other probes.
    pub fn start(self) -> Ask<Output> {
        let count = self.listed.iter().filter(|it| takes_pods(it)).count();
        let image = format!("/{}", self.image);
        probe::query("test-pods", [count.to_string().as_str(), &image])
    }

    /// Adds the checks from the answer to [`Test::start`], and ends the pods.
    pub fn finish<C>(
        self,
        cluster: &Cluster<C>,
        nodes: &[&Node],
        started: &Observed<Output>,
        checks: &mut Checks,
    ) {
        let leader = self.leader;
        let text = match started {
            Unknown(problem) if problem.code == "query.skipped" => return,
            Unknown(problem) => return checks.of_cluster("test-pod").unanswered(problem),
            Known(output) if !output.is_ok() => {
                return (checks.of_cluster("test-pod")).pending(CONNECT_S, api::reason(output));
            }
            Known(output) => output.text(),
        };
        let all = match Started::all(&text) {
            Ok(all) => all,
            Err(why) => return checks.of_cluster("test-pod").pending(CONNECT_S, why),
        };
        let runs = |pod: &&Started<'_>| pod.state.starts_with("Running");
        let pod_on = |name: &str| all.iter().filter(|pod| pod.node == name).max_by_key(runs);
        let running: Vec<(&Node, &str)> = nodes
            .iter()
            .filter_map(|node| Some((*node, pod_on(&node.name).filter(runs)?.name)))
            .collect();
        let waiting = |node: &&&Node| !running.iter().any(|(own, _)| own.name == node.name);
        for node in nodes.iter().filter(waiting) {
            let why = match pod_on(&node.name).or(pod_on("")) {
                Some(pod) => format!(
                    "{}{}",
                    pod.state.trim(),
                    last_warning(cluster, leader, pod.name)
                ),
                None => "the controller manager has not created it".to_owned(),
            };
            checks
                .on(node, "test-pod")
                .pending(pods::START_S, format!("it does not start: {why}"));
        }
        self.verify_running(cluster, &running, checks);
        verify_closed(cluster, &running, checks);
        // Slow pods stay for the next attempt. Their Job ends them after five minutes.
        if running.len() == nodes.len() {
            cluster.ask_one(leader, probe::query("end-test-pods", []));
        }
    }

    /// Adds the checks for these nodes with their pods.
    fn verify_running<C>(self, cluster: &Cluster<C>, pods: &[(&Node, &str)], checks: &mut Checks) {
        let Attempt {
            mut reached,
            cut_off,
            logs,
        } = cluster.survey(Attempt::ask(self.leader, pods, self.has_names));
        let mut policies = String::new();
        if reached.known().any(|(_, output)| !output.is_ok()) {
            let allowed = cluster.ask_one(self.leader, probe::query("allow-test-pods", []));
            policies = allowed.known().map(OutputText::text).unwrap_or_default();
        }
        if !policies.is_empty() {
            reached = cluster.survey(inside(pods, self.has_names, "2"));
        }
        for ((node, _), log) in pods.iter().zip(logs) {
            let both: Observed<Vec<Output>> = [reached.of(node).clone(), log].into_iter().collect();
            let check = checks.on(node, "test-pod");
            check.evaluate(&both, |both| finding(&both[0], &both[1], &policies));
            (checks.on(node, "cut-off-pods")).evaluate(cut_off.of(node), without_network);
            if self.has_names && reached.of(node).is_known_and(OutputText::is_ok) {
                (checks.on(node, "search-domains")).evaluate(reached.of(node), wildcards);
            }
        }
    }
}

fn takes_pods(node: &api::Listed) -> bool {
    node.not_ready.is_none() && !node.taints.iter().any(|it| it.ends_with(":NoExecute"))
}

/// `policies` has a line for each network policy that can apply to the test pod or to the name servers.
fn finding(inside: &Output, log: &Output, policies: &str) -> arcus_sdk::Finding {
    // Arcus's own policy lets the pod send, but it does not open the name servers, and other kinds come before it.
    let blocks = |policy: &&str| inside.status == NO_NAME || !policy.starts_with(PLAIN_POLICY);
    let service = "it does not reach the Service `kubernetes`";
    match (inside.is_ok(), policies.lines().find(blocks)) {
        (false, None) => pending(CONNECT_S, format!("{service}: {}", api::reason(inside))),
        _ if !log.is_ok() => pending(
            CONNECT_S,
            format!("`kubectl logs` fails: {}", api::reason(log)),
        ),
        (false, Some(policy)) if inside.status == NO_NAME => warned(format!(
            "it starts and reaches a Service, but no name server; {policy} can be the cause: pods need a policy that allows port 53 of the name servers"
        )),
        (false, Some(policy)) => warned(format!(
            "it starts, but {service}; {policy} can be the cause"
        )),
        (true, _) => passed("it starts, reaches a Service, and `kubectl logs` reaches it"),
    }
}

/// Such a pod stays Ready unless its probe uses the network.
fn without_network(found: &Output) -> arcus_sdk::Finding {
    match Vec::from_iter(found.text().lines()).join(", ") {
        _ if !found.is_ok() => unknown(api::reason(found)),
        pods if pods.is_empty() => passed("no pod has lost its network"),
        pods => failed(format!("these pods have lost their network: {pods}")),
    }
}

/// Pods try each search domain first, for all names with fewer than five dots.
fn wildcards(found: &Output) -> arcus_sdk::Finding {
    match Vec::from_iter(found.text().lines()).join(", ") {
        domains if domains.is_empty() => passed("none has a wildcard"),
        domains => failed(format!(
            "every name below {domains} has an address, so pods get that one for outside names, and for full names of Services"
        )),
    }
}

/// What Kubernetes last said against this pod, after a colon. Empty: nothing.
fn last_warning<C>(cluster: &Cluster<C>, leader: &Node, pod: &str) -> String {
    let events = cluster.ask_one(leader, probe::query("test-pod-event", [pod]));
    let text = events.known().map(OutputText::text).unwrap_or_default();
    let last = text.lines().rfind(|line| !line.trim().is_empty());
    last.map(|line| format!(": {}", line.trim()))
        .unwrap_or_default()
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
    let seen = survey::pairs(pods.iter().map(|(node, pod)| {
        let query = |(port, hosts): (&u16, &Vec<&str>)| {
            probe::query(
                "storage-from-pod",
                [*pod, &hosts.join(","), &port.to_string()],
            )
        };
        (*node, Vec::from_iter(hosts.iter().map(query)))
    }));
    let seen = cluster.survey(seen);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_no_pod_is_an_error() {
        let pods = Started::all("a k1 Running \nb  Pending no room\n\n").unwrap();
        assert_eq!((pods[1].node, pods[1].state), ("", "Pending no room"));
        let error = Started::all("a k1 Running \nb k2").unwrap_err();
        assert!(error.ends_with("b k2"), "{error}");
    }
}
