//! The check `table`: each node has its rules, and really refuses a machine that it does not trust.

use super::traffic::{self, Access};
use super::{Tables, trust};
use crate::{Config, keeper};
use arcus_sdk::Finding;
use arcus_sdk::net::{self, IpNet};
use arcus_sdk::prelude::*;
use std::net::IpAddr;

/// The query `from-outside` takes its address from this network, which is reserved for examples.
const OUTSIDE: &str = "192.0.2.0/24";
/// The port of the Service `kubernetes`.
const API: u16 = 443;
/// Number of ports that fit into one argument of the query.
const MAX_PORTS: usize = 20;

probes! {
    pub struct Facts(cluster: &Cluster<Config>, node: &Node) {
        loaded: keeper::Loaded = keeper::Loaded::ask(cluster, "table"),
        attempts: Vec<Observed<Output>> = attempts(cluster, node),
        trusted: Observed<Option<FileFact>> = probe::content(super::TRUSTED, 65_536),
    }
}

/// Connections to the closed ports of a node, and to a ClusterIP.
fn attempts(cluster: &Cluster<Config>, node: &Node) -> Vec<Ask<Output>> {
    let config = &cluster.config;
    let nodes = cluster.nodes.iter().map(|it| &it.address);
    let trusted = nodes.chain(&config.trusted).chain(&config.storage_clients);
    let is_outside =
        |it: IpNet| trust::network(OUTSIDE).is_some_and(|own| net::overlaps(&it, &own));
    if trusted.filter_map(|it| trust::network(it)).any(is_outside) {
        return Vec::new();
    }
    let closed = traffic::closed(cluster, node).into_iter();
    // The first port of the storage's range can belong to sshd.
    let closed = closed.filter(|it| {
        it.protocol == "tcp" && (it.access != Access::Storage || it.ports.0 == it.ports.1)
    });
    let own = (
        trust::address(&node.address),
        Vec::from_iter(closed.map(|it| it.ports.0)),
    );
    let services = cluster
        .offers
        .kubernetes
        .as_ref()
        .and_then(|it| trust::network(&it.services));
    let services = services
        .filter(|it| traffic::ranges(cluster).contains(it) && cluster.pod_nodes().contains(&node));
    let api = (services.and_then(|it| it.hosts().next()), vec![API]);
    let mut all = Vec::new();
    for (address, ports) in [own, api] {
        let Some(address) = address.filter(IpAddr::is_ipv4).map(|it| it.to_string()) else {
            continue;
        };
        for some in ports.chunks(MAX_PORTS) {
            let ports = Vec::from_iter(some.iter().map(u16::to_string)).join("_");
            all.push(probe::query("from-outside", [address.as_str(), &ports]));
        }
    }
    all
}

impl Facts {
    pub fn check(&self, tables: &Tables<'_>, node: &Node, checks: &mut Checks) {
        checks.on(node, "table").evaluate(&self.trusted, |trusted| {
            let has_rules = tables.seen.of(node).written() == Some(tables.text(node))
                && trusted.as_ref().map(FileText::text) == Some(tables.trust.list());
            let fault = self.loaded.fault(node, has_rules);
            fault.unwrap_or_else(|| self.of_attempts(node))
        });
    }

    /// For a node that has its rules.
    fn of_attempts(&self, node: &Node) -> Finding {
        let outputs = self.attempts.iter().filter_map(Observed::known);
        let reached = String::from_iter(outputs.map(OutputText::text));
        if let Some(place) = reached.lines().next() {
            let help = format!(
                "on {}, remove the rule that translates this address or port; `nft list ruleset` shows all rules",
                node.name
            );
            return pending(10, format!("a machine that is not trusted reaches {place}"))
                .help(help);
        }
        let obstacle = self.attempts.iter().find_map(|it| match it {
            Known(output) => (!output.is_ok()).then(|| output.error_text()),
            Unknown(problem) => Some(problem.message.clone()),
        });
        passed(match obstacle {
            Some(why) => format!("in the kernel; no connection was tried: {}", why.trim()),
            None if self.attempts.is_empty() => "in the kernel".into(),
            None => "in the kernel, and a machine that is not trusted cannot connect".into(),
        })
    }
}
