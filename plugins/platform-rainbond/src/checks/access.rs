//! Tries each way into Rainbond from another node and from a pod, and checks the services that close them.

use crate::config::gate::{self, CONSOLE_PORT, Gate};
use crate::config::layout::{self, Kubernetes, NAMESPACE};
use crate::config::private_ports::{self, PRIVATE};
use crate::config::{Config, policy};
use crate::facts::access::{self, Service, Services};
use crate::facts::console;
use arcus_kubernetes::{addon, api};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Ports of Rainbond's pods that have no login, or one that only Rainbond needs.
const INNER: [(&str, &[u16]); 8] = [
    ("minio", &[9000]),
    ("rbd-api", &[6060, 8888]),
    ("rbd-app-ui", &[7070]),
    ("rbd-chaos", &[3228]),
    ("rbd-db", &[3306]),
    ("rbd-monitor", &[9090]),
    ("rbd-mq", &[6300]),
    ("rbd-worker", &[6535]),
];
/// Seconds until new rules apply, and until the console opens after its start.
const SETTLE_S: u32 = 30;

object! {
    struct Pod in "v1/pods" {
        name: String = "metadata.name",
        component: String = "metadata.labels.name",
        node: String = "spec.nodeName",
        is_on_host: bool = "spec.hostNetwork",
        address: String = "status.podIP",
        ready: String = "status.conditions[type=Ready].status",
    }
}

probes! {
    struct Own(cluster: &Cluster<Config>, node: &Node) {
        units: Services = Services::ask(),
        program: Observed<Option<FileFact>> = probe::file(gate::PROGRAM),
        files: [Observed<FileMatch>; 2] = private_ports::files(cluster, node).map(probe::file_is),
    }
}

probes! {
    struct Visit(visitor: &Node, gateway: &Node) {
        ports: Observed<Output> = try_ports("node", &visitor.name, &of_gateway(gateway)),
        console: Observed<Output> = probe::query("answers", [&*format!("http://{}:{CONSOLE_PORT}{}", gateway.address, console::INFO)]),
    }
}

survey! {
    pub struct Facts(cluster: &Cluster<Config>, kubernetes: Kubernetes<'_>) {
        nodes: PerNode<Own> = survey::each_of(closing(cluster), |node| Own::ask(cluster, node)),
        visits: Vec<Option<Visit>> = survey::all(layout::gateways(cluster).into_iter().map(|it| visit(cluster, it))),
        policy: Observed<Output> = survey::one(kubernetes.leader, kubernetes.query("policy")),
        services: Observed<Vec<Service>> = addon::ask_any(cluster, probe::list::<Service>().namespace(NAMESPACE)),
        inner: Observed<Vec<Pod>> = addon::ask_any(cluster, probe::list::<Pod>().namespace(NAMESPACE)),
        outer: Observed<Vec<Pod>> = addon::ask_any(cluster, probe::list::<Pod>().namespace("kube-system")),
    }
}

fn closing(cluster: &Cluster<Config>) -> Vec<&Node> {
    let mut nodes = layout::all(cluster);
    nodes.retain(|node| private_ports::is_on(cluster, node));
    nodes
}

/// The node before a gateway visits it.
fn visit(cluster: &Cluster<Config>, gateway: &Node) -> Survey<Option<Visit>> {
    let mut others = layout::all(cluster);
    others.retain(|it| it.name != gateway.name);
    let before = others.iter().rfind(|it| it.name < gateway.name);
    let visitor = before.or(others.last());
    survey::optional(visitor.map(|it| survey::one(it, Visit::ask(it, gateway))))
}

/// A port that must be closed.
struct Target {
    owner: String,
    address: String,
    port: u16,
    /// The gate may accept the connection.
    has_gate: bool,
}

impl Target {
    fn new(owner: &str, address: &str, port: u16) -> Self {
        Self {
            owner: owner.into(),
            address: address.into(),
            port,
            has_gate: false,
        }
    }

    /// Whether it has accepted the connection, and the status of its answer.
    fn answer(&self, output: &Output) -> Option<(bool, String)> {
        let (text, start) = (output.text(), format!("{}:{} ", self.address, self.port));
        let line = text.lines().find_map(|line| line.strip_prefix(&start))?;
        let (connections, status) = line.split_once(' ')?;
        Some((connections != "0", status.into()))
    }
}

fn of_gateway(node: &Node) -> Vec<Target> {
    let target = |port| Target {
        has_gate: port == CONSOLE_PORT,
        ..Target::new(&node.name, &node.address, port)
    };
    let ports = PRIVATE.into_iter().chain([CONSOLE_PORT]);
    ports.map(target).collect()
}

fn of_pod(pod: &Pod) -> impl Iterator<Item = Target> {
    let ports = INNER.iter().filter(|(name, _)| pod.component == *name);
    let ports = ports.flat_map(|(_, ports)| *ports);
    ports.map(|port| Target::new(&pod.name, &pod.address, *port))
}

fn try_ports(from: &str, name: &str, targets: &[Target]) -> Ask<Output> {
    let path = targets
        .iter()
        .map(|it| format!("/{}:{}", it.address, it.port));
    probe::query("try-ports", [from, name, &String::from_iter(path)])
}

/// Fails if a target has answered without a login.
fn are_closed(targets: &[Target], output: &Output, visitor: &str) -> Finding {
    let (mut open, mut silent) = (Vec::new(), None);
    for target in targets {
        let Some((connects, status)) = target.answer(output) else {
            return unknown(format!("cannot try them: {}", api::reason(output)));
        };
        let name = format!("port {} of {}", target.port, target.owner);
        match (connects, target.has_gate, status.as_str()) {
            (false, ..) | (_, true, "401") => {}
            // The gate refuses at once, so this can be a slow console without one.
            (_, true, "000") => silent = Some(name),
            _ => open.push(name),
        }
    }
    match silent {
        _ if !open.is_empty() => failed(format!("{visitor} reaches {}", open.join(", "))),
        Some(name) => pending(
            SETTLE_S,
            format!("{visitor} connects to {name}, and gets no refusal"),
        ),
        None => passed(format!("{visitor} gets nothing without a login")),
    }
}

impl Facts {
    /// `has_administrator`: the console answers, and has one. Before, it is closed.
    pub fn check(&self, cluster: &Cluster<Config>, has_administrator: bool, checks: &mut Checks) {
        let has_services = (self.services).is_known_and(|it| access::addresses(it).is_some());
        for node in closing(cluster) {
            let own = self.nodes.of(node);
            let runs_builds = Gate::Builds.is_on(cluster, node) && has_services;
            (checks.on(node, "port-rules")).evaluate(&own.units.ports, |unit| {
                let is_current = own.files.iter().all(|it| *it == Known(FileMatch::Same));
                runs(private_ports::UNIT, unit.as_ref().filter(|_| is_current))
            });
            if runs_builds {
                own.check(cluster, node, Gate::Builds, None, checks);
            }
        }
        for (node, visit) in layout::gateways(cluster).into_iter().zip(&self.visits) {
            let own = self.nodes.of(node);
            let page = visit.as_ref().filter(|_| has_administrator);
            let page = page.and_then(|it| it.console.known());
            own.check(cluster, node, Gate::Console, page, checks);
            // A machine that is off accepts no connection either. Other checks report a visitor that is off.
            let tried = visit.as_ref().and_then(|it| it.ports.known());
            if let (Some(output), Known(_)) = (tried, &own.units.os) {
                let finding = are_closed(&of_gateway(node), output, "another node");
                checks.on(node, "private-ports").is(finding);
            }
        }
        if let Known(difference) = &self.policy {
            (checks.of_cluster("policy")).is(match addon::is_same(difference) {
                Ok(()) => passed(format!("{NAMESPACE} has {}", policy::NAME)),
                Err(why) => failed(why),
            });
        }
        self.check_from_pod(cluster, checks);
    }

    /// Borrows the network of a pod outside Rainbond, such as a name server. It has its own round trip.
    fn check_from_pod(&self, cluster: &Cluster<Config>, checks: &mut Checks) {
        let (Known(inner), Known(outer)) = (&self.inner, &self.outer) else {
            return;
        };
        let is_usable = |pod: &&Pod| pod.ready == "True" && !pod.is_on_host;
        let gateways = layout::gateways(cluster);
        let mut targets = Vec::from_iter(gateways.iter().flat_map(|it| of_gateway(it)));
        targets.extend(inner.iter().filter(is_usable).flat_map(of_pod));
        // On a node for builds, its gate answers. Elsewhere, the policy must refuse it.
        let services = self.services.known().and_then(|it| access::addresses(it));
        targets.extend(services.map(|(_, api)| Target {
            has_gate: true,
            ..Target::new("the Service rbd-api-websocket", &api.to_string(), 6060)
        }));
        // A pod that reaches nothing at all would prove nothing.
        let public = gateways
            .iter()
            .map(|it| Target::new(&it.name, &it.address, 80));
        let closed = targets.len();
        targets.extend(public);
        let mut reason = "no pod runs in kube-system".to_owned();
        for pod in outer.iter().filter(is_usable).take(3) {
            let Some(node) = cluster.nodes.iter().find(|it| it.name == pod.node) else {
                continue;
            };
            let tried = cluster.ask_one(node, try_ports("pod", &pod.name, &targets));
            let connects = |it: &Target| tried.known().and_then(|output| it.answer(output));
            match tried.known() {
                Some(output) if targets.iter().filter_map(connects).any(|(it, _)| it) => {
                    let visitor = format!("the pod {}", pod.name);
                    let finding = are_closed(&targets[..closed], output, &visitor);
                    let check = checks.of_cluster("closed-to-pods");
                    return check.is(finding.pending_for(Some(SETTLE_S)));
                }
                _ => reason = format!("the pod {} reaches no gateway", pod.name),
            }
        }
        (checks.of_cluster("closed-to-pods")).warned(format!("cannot try it: {reason}"));
    }
}

/// Whether the service runs now, and after a reboot.
fn runs(name: &str, unit: Option<&ServiceFact>) -> Finding {
    match unit.is_some_and(|it| it.active && it.enabled && !it.stale) {
        true => passed("it runs"),
        false => failed(format!("{name} does not run with its current files")),
    }
}

impl Own {
    /// Checks a gate. `page`: the console's answer to another node.
    fn check(
        &self,
        cluster: &Cluster<Config>,
        node: &Node,
        gate: Gate,
        page: Option<&Output>,
        checks: &mut Checks,
    ) {
        let check = checks.on(node, gate.name());
        check.evaluate(self.units.gate(gate), |unit| {
            let lacks_program = self.program == Known(None);
            if lacks_program && self.units.binary(cluster).is_none() {
                return warned(gate.without_it()).help(self.units.binary_help());
            }
            match page.filter(|it| !it.is_ok()) {
                Some(page) if unit.as_ref().is_some_and(|it| it.active) => {
                    let why = api::reason(page);
                    pending(
                        SETTLE_S,
                        format!("the console does not answer through it: {why}"),
                    )
                }
                _ => runs(&gate.unit(), unit.as_ref().filter(|_| !lacks_program)),
            }
        });
    }
}
