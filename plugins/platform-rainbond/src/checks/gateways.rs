//! Checks the gateways and their private ports.

use crate::config::private_ports::{self, UNIT};
use crate::config::requirements::PORTS;
use crate::config::{Config, layout};
use crate::facts::running;
use arcus_kubernetes::api;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// The ports, with the risk of each. `ports.sh` has them too.
const PRIVATE: [(u16, &str); 2] = [
    (9180, "accepts changes of routes with a constant key"),
    (12379, "gives all routes and TLS entries without a login"),
];

survey! {
    pub struct Facts(cluster: &Cluster<Config>, node: &Node) {
        controller: Observed<Output> = survey::one(node, probe::query("gateway", [])),
        proxy: Observed<Output> = survey::one(node, probe::query("proxy", [])),
        sockets: Observed<Vec<Socket>> = survey::one(node, probe::sockets()),
        rules: Option<PortRules> = survey::one(node, (!cluster.config.existing).then(PortRules::ask)),
        connections: Option<[Observed<Output>; 2]> = survey::optional(connections(cluster, node)),
    }
}

probes! {
    struct PortRules() {
        unit: Observed<Option<ServiceFact>> = private_ports::ask(),
        files: [Observed<FileMatch>; 2] = private_ports::files().map(probe::file_is),
    }
}

/// The node before a gateway tries its private ports.
fn connections(cluster: &Cluster<Config>, gateway: &Node) -> Option<Survey<[Observed<Output>; 2]>> {
    let mut others = layout::all(cluster);
    others.retain(|it| it.name != gateway.name);
    let before = others.iter().rfind(|it| it.name < gateway.name);
    let connect = |(port, _)| {
        let url = format!("http://{}:{port}/", gateway.address);
        probe::query("connects", [url.as_str()])
    };
    Some(survey::one(before.or(others.last())?, PRIVATE.map(connect)))
}

impl Facts {
    pub fn check(&self, cluster: &Cluster<Config>, node: &Node, pods: &[Pod], checks: &mut Checks) {
        // A machine that is off accepts no connection either.
        if let (Some(answers), Known(_)) = (&self.connections, &self.sockets)
            && let Some(finding) = open_ports(cluster, answers)
        {
            checks.on(node, "private-ports").is(finding);
        }
        if let Some(PortRules { unit, files }) = &self.rules {
            (checks.on(node, "port-rules")).evaluate(unit, |it| unit_finding(it.as_ref(), files));
        }
        let check = checks.on(node, "gateway");
        match &self.proxy {
            Known(proxy) => check.evaluate(&self.controller, |it| match running::doubled(pods) {
                Some(pod) if it.text().trim() != "200" => elsewhere(cluster, pod),
                _ => gateway(it, proxy, &self.sockets).pending_for(running::starts(pods)),
            }),
            Unknown(problem) => check.unanswered(problem),
        }
    }
}

/// The node has no gateway, because this one is the second on another node.
fn elsewhere(cluster: &Cluster<Config>, pod: &Pod) -> Finding {
    let remedy = match cluster.config.existing {
        true => format!("kubectl -n {} delete pod {}", layout::NAMESPACE, pod.name),
        false => "arcus apply".into(),
    };
    failed(format!(
        "it has none, and {} has two; run `{remedy}`",
        pod.node
    ))
    .help(format!("run `{remedy}`"))
}

/// The gateway's health. If it does not run, another program may use its ports.
fn gateway(output: &Output, proxy: &Output, sockets: &Observed<Vec<Socket>>) -> Finding {
    if output.text().trim() == "200" {
        // Any status code shows that the proxy works: it depends on the routes of applications.
        return match proxy.is_ok() {
            true => passed("healthy"),
            false => failed(format!(
                "its proxy does not answer on port 80: {}",
                api::reason(proxy)
            )),
        };
    }
    let sockets = sockets.known().into_iter().flatten();
    let taken = sockets
        .filter(|socket| socket.tcp && PORTS.contains(&socket.port))
        .find(|socket| !socket.process.is_empty());
    failed(match taken {
        Some(socket) => format!("not healthy; {} uses port {}", socket.process, socket.port),
        None => "not healthy, and nothing uses its ports".into(),
    })
}

/// Whether the rules return after a reboot, and after a reload of the firewall.
fn unit_finding(unit: Option<&ServiceFact>, files: &[Observed<FileMatch>]) -> Finding {
    let has_files = files.iter().all(|file| *file == Known(FileMatch::Same));
    match unit {
        Some(unit) if has_files && unit.active && unit.enabled && !unit.stale => passed("it runs"),
        Some(_) => failed(format!(
            "{UNIT} does not run with its current files; run `arcus apply`"
        )),
        None if files.iter().any(|file| *file != Known(FileMatch::Absent)) => {
            failed(format!("{UNIT} is missing; run `arcus apply`"))
        }
        // Earlier releases had none.
        None => warned(format!("there is no {UNIT}; run `arcus apply`")),
    }
}

/// Checks the answers to [`connections`]. Without an answer, other checks report the node that should try.
fn open_ports(cluster: &Cluster<Config>, answers: &[Observed<Output>]) -> Option<Finding> {
    let mut open = Vec::new();
    for ((port, risk), answer) in PRIVATE.iter().zip(answers) {
        if answer.known()?.text().trim() != "0" {
            open.push(format!("port {port} {risk}"));
        }
    }
    let open = open.join(", and ");
    Some(match (open.is_empty(), cluster.config.existing) {
        (true, _) => passed("other machines cannot connect to 9180 and 12379"),
        (false, true) => warned(format!("{open}; close them in the firewall"))
            .help("close the TCP ports 9180 and 12379 in the firewall of each gateway"),
        (false, false) => warned(format!("{open}; run `arcus apply`")),
    })
}
