//! Whether the network works on each node. Where its pod runs but its files are lost, a restart writes them again.

use super::listing::{Kubelet, Pod};
use super::{DaemonSet, SETTLE, cni_programs, connections, control_planes};
use crate::{Policies, cni_file, other_networks};
use arcus_kubernetes::{addon, api};
use arcus_sdk::prelude::*;

/// Seconds until the network runs on all nodes. They download its images first.
const RUNNING_S: u32 = 600;
/// Seconds until a pod of the network has started again.
const RESTART_S: u32 = 240;
/// Seconds in which a kubelet reports a change.
const REPORT_S: u32 = 30;
/// In the message of a node whose container runtime has loaded no CNI file.
const NO_NETWORK: &str = "NetworkPluginNotReady";
/// The goal of a step `restart` that a plan only announces.
const NOT_STARTED: &str = "the pod has not started, so it needs no restart";

survey! {
    /// What a control plane and the nodes say.
    pub struct State(plane: &Node, members: Vec<&Node>, files: Ask<Output>) {
        pods: Observed<Vec<Pod>> = survey::one(plane, probe::list::<Pod>()),
        kubelets: Vec<Kubelet> = survey::one(plane, probe::list::<Kubelet>()).convert(|it| it.or_problem().unwrap_or_default()),
        files: PerNode<Observed<Output>> = survey::each(members, files),
    }

    struct Facts(state: Survey<State>, members: &[&Node], others: Survey<Vec<Problem>>, policies: Survey<Policies>) {
        policies: Policies = policies,
        state: State = state,
        interfaces: PerNode<Observed<Vec<NetworkInterface>>> = survey::each(members.iter().copied(), probe::interfaces()),
        others: Vec<Problem> = others,
    }
}

impl State {
    fn pods(&self) -> &[Pod] {
        self.pods.known().map_or(&[], Vec::as_slice)
    }

    pub fn runs_anywhere(&self, network: &DaemonSet) -> bool {
        self.pods().iter().any(|pod| network.owns(pod))
    }
}

impl DaemonSet {
    fn owns(&self, pod: &Pod) -> bool {
        pod.owner == self.name && pod.namespace == self.namespace
    }

    /// Its ready pod on this node. `Err`: why there is none.
    fn pod_on<'p>(&self, node: &str, pods: &'p [Pod]) -> Result<&'p Pod, String> {
        match pods.iter().find(|pod| self.owns(pod) && pod.node == node) {
            Some(pod) if pod.is_ready() => Ok(pod),
            Some(_) => Err(format!("its pod of {} is not Ready", self.name)),
            None => Err(format!("it has no pod of {}", self.name)),
        }
    }

    /// Its pod on this node, if that has written its files. It is not always ready without them.
    fn started_on<'p>(&self, node: &Node, pods: &'p [Pod]) -> Option<&'p Pod> {
        let mut own = pods.iter().filter(|pod| self.owns(pod));
        own.find(|pod| pod.node == node.name && pod.has_started())
    }

    /// The paths of [`DaemonSet::files`].
    pub(super) fn paths<C>(&self, cluster: &Cluster<C>) -> Vec<String> {
        let settings = self.files.settings.iter().map(|it| cni_file(cluster, it));
        let folder = cni_programs(cluster);
        let programs = self
            .files
            .programs
            .iter()
            .map(|it| format!("{folder}/{it}"));
        let others = self.files.others.iter().map(ToString::to_string);
        settings.chain(programs).chain(others).collect()
    }

    /// Prints `SIZE:PATH` for each file that exists.
    pub(super) fn ask_files<C>(&self, cluster: &Cluster<C>) -> Ask<Output> {
        probe::query("files", self.paths(cluster).iter().map(String::as_str))
    }

    /// Why no new pod gets an address on this node.
    fn damage<C>(
        &self,
        cluster: &Cluster<C>,
        node: &str,
        files: &Output,
        kubelets: &[Kubelet],
    ) -> Option<String> {
        let text = files.text();
        let sizes = || text.lines().filter_map(|line| line.split_once(':'));
        for path in self.paths(cluster) {
            match sizes().find(|(_, own)| *own == path) {
                None => return Some(format!("{path} is missing")),
                Some(("0", _)) => return Some(format!("{path} is empty")),
                Some(_) => {}
            }
        }
        let is_unloaded =
            (kubelets.iter()).any(|it| it.node == node && it.message.contains(NO_NETWORK));
        is_unloaded.then(|| "the container runtime has not loaded the CNI file".to_owned())
    }

    pub(super) fn ask_state<C>(&self, cluster: &Cluster<C>, plane: &Node) -> Survey<State> {
        State::ask(plane, cluster.pod_nodes(), self.ask_files(cluster))
    }

    /// Restarts its pod on damaged nodes, and waits for all nodes. That is a step of its own, because nodes join only
    /// after the objects exist.
    pub(super) fn run_everywhere<C>(
        &self,
        cluster: &Cluster<C>,
        (kubernetes, leader): (&KubernetesOffer, &Node),
        state: &State,
        applied: Planned,
        plan: &mut Plan,
    ) {
        let requests = |nodes: Vec<&Node>| {
            let mut requests = vec![
                probe::list::<Pod>().on(leader),
                probe::list::<Kubelet>().on(leader),
            ];
            // While a node does not answer, the step is blocked, and does not wait for its pod.
            requests.extend(self.ask_files(cluster).on_each(nodes));
            requests
        };
        let mut before = vec![applied];
        for node in cluster.pod_nodes() {
            let files = state.files.of(node).known();
            let damage =
                files.and_then(|files| self.damage(cluster, &node.name, files, &state.kubelets));
            let Some(pod) = self.started_on(node, state.pods()) else {
                // A new pod can be Ready a moment before it writes its files. If a later round begins then, it has this
                // step, which must be in the approved scope. It does not run now.
                plan.job("restart", leader, self.delete_pod(kubernetes, self.name))
                    .until([self.ask_files(cluster).on(leader)], NOT_STARTED, 10)
                    .about(node);
                continue;
            };
            let Some(damage) = damage else {
                continue;
            };
            let expect = format!("{} runs on {}", self.network, node.name);
            // A job about a node runs beside the other steps of the leader. Those can wait for the very same node.
            let restart = plan
                .job("restart", leader, self.delete_pod(kubernetes, &pod.name))
                .until(requests(vec![node]), expect, RESTART_S)
                .about(node)
                .title(format!(
                    "restart the pod of {} on {}: {damage}",
                    self.network, node.name
                ))
                .timeout_s(60)
                .after(before.last());
            before.push(restart);
        }
        let expect = format!("{} runs on all nodes", self.network);
        plan.wait(
            "running",
            leader,
            requests(cluster.pod_nodes()),
            &expect,
            RUNNING_S,
        )
        .after(&before)
        .needs_anywhere(milestone::KUBERNETES_JOINED);
    }

    fn delete_pod<'a>(&self, kubernetes: &'a KubernetesOffer, pod: &'a str) -> [&'a str; 10] {
        [
            "kubectl",
            "--kubeconfig",
            &kubernetes.kubeconfig,
            "--namespace",
            self.namespace,
            "delete",
            "pod",
            "--ignore-not-found",
            "--wait=false",
            pod,
        ]
    }

    /// Evaluates `running` and `restart`. The requests are the pods, the nodes, and the files of some nodes.
    pub fn is_running<C>(&self, cluster: &Cluster<C>, case: &Case<'_>) -> GoalResult {
        if case.expect == NOT_STARTED {
            return met();
        }
        let (pods, nodes) = (case.list(0)?, case.list(1)?);
        for place in 2..case.len() {
            let node = case.raw(place).map_or("", |(request, _)| &request.node);
            let files = case.get(place)?;
            let why = self.pod_on(node, &pods).err();
            if let Some(why) = why.or_else(|| self.damage(cluster, node, files, &nodes)) {
                return unmet(format!("{node}: {why}"));
            }
        }
        met()
    }

    fn check_running(
        &self,
        node: &Node,
        listed: &Observed<Result<Vec<Pod>, String>>,
        checks: &mut Checks,
    ) {
        checks.on(node, "running").evaluate(listed, |listed| {
            match listed.as_ref().map(|pods| self.pod_on(&node.name, pods)) {
                Ok(Ok(_)) => passed(format!("its pod of {} is Ready", self.name)),
                Ok(Err(why)) => pending(SETTLE, why),
                Err(why) => failed(why),
            }
        });
    }

    /// The quick check `running`. `labels` select its pods in its namespace. Without a Kubernetes plugin, `unit` must run.
    pub fn health<C>(&self, cluster: &Cluster<C>, labels: &str, unit: &str, checks: &mut Checks) {
        if cluster.offers.kubernetes.is_none() {
            let units = cluster.ask_each(cluster.pod_nodes(), probe::service(unit));
            for node in cluster.pod_nodes() {
                let check = checks.on(node, "running");
                check.evaluate(units.of(node), |it| crate::runs(unit, it.as_ref()));
            }
            return;
        }
        let own = probe::list::<Pod>().namespace(self.namespace);
        let listed = cluster
            .survey(addon::ask_any(cluster, own.labels(labels)))
            .map(Ok);
        for node in cluster.pod_nodes() {
            self.check_running(node, &listed, checks);
        }
    }

    /// Verifies that the network runs on every node, and connects pods on different nodes.
    /// `traffic` names what passes between the nodes, from the interfaces of one.
    pub fn verify<C>(
        &self,
        cluster: &Cluster<C>,
        kubernetes: &KubernetesOffer,
        traffic: impl Fn(&[NetworkInterface]) -> &'static str,
        checks: &mut Checks,
    ) {
        let (members, planes) = (cluster.pod_nodes(), control_planes(cluster, kubernetes));
        let Some((leader, others)) = planes.split_first() else {
            return;
        };
        let mut seen = cluster.survey(Facts::ask(
            self.ask_state(cluster, leader),
            &members,
            other_networks::ask(cluster, &members, self.network),
            survey::one(leader, (self.policies)(kubernetes)),
        ));
        other_networks::check(checks, &seen.others);
        // The list of all pods is large, so only one control plane sends it.
        if seen.state.pods.known().is_none() {
            let ready = probe::query("api", [kubernetes.kubeconfig.as_str()]);
            let ready = cluster.ask_each(others.iter().copied(), ready);
            if let Some(plane) = others
                .iter()
                .find(|it| ready.of(it).is_known_and(OutputText::is_ok))
            {
                seen.policies = cluster.ask_node(plane, (self.policies)(kubernetes));
                seen.state = cluster.survey(self.ask_state(cluster, plane));
            }
        }
        let (files, nodes) = (seen.state.files, seen.state.kubelets);
        let listed = api::answered(seen.state.pods);
        for node in &members {
            self.check_running(node, &listed, checks);
            if matches!(&listed, Known(Ok(pods)) if self.started_on(node, pods).is_some()) {
                checks.on(node, "files").evaluate(files.of(node), |files| {
                    match self.damage(cluster, &node.name, files, &nodes) {
                        Some(why) => pending(REPORT_S, why),
                        None => passed("new pods can get an address"),
                    }
                });
            }
        }
        if let Known(Ok(pods)) = &listed {
            let seen = connections::Seen {
                pods,
                policies: seen.policies,
                interfaces: seen.interfaces,
            };
            self.connections(cluster, &seen, traffic, checks);
        }
    }
}
