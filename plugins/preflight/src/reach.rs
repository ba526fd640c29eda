//! Connections between nodes. A refused connection also proves that packets arrive.

use crate::Config;
use arcus_sdk::prelude::*;

/// A port that a node must reach.
#[derive(Debug, Clone)]
pub struct Connection {
    /// Name of the other node, or its address if it is not a node.
    to: String,
    address: String,
    port: u16,
    service: String,
    /// The service runs already, so a refused connection is a failure.
    running: bool,
}

impl Connection {
    /// Tries the connection.
    pub fn probe(&self) -> Ask<Reachability> {
        probe::reach(self.address.as_str(), self.port)
    }
}

/// The connections that each node needs.
pub fn connections(cluster: &Cluster<Config>) -> Vec<(&Node, Vec<Connection>)> {
    let name = |address: &str| {
        let node = cluster.nodes.iter().find(|node| node.address == address);
        node.map_or(address, |node| &node.name).to_owned()
    };
    let servers: Vec<Connection> = cluster
        .offers
        .storage
        .iter()
        .flat_map(|(_, offer)| offer.servers.iter().map(|server| (&offer.fstype, server)))
        .map(|(fstype, (address, port))| Connection {
            to: name(address),
            address: address.clone(),
            port: *port,
            service: fstype.clone(),
            running: false,
        })
        .collect();
    let mut all = Vec::new();
    for node in &cluster.nodes {
        let machines = &cluster.requirements.machines;
        let mut own: Vec<Connection> = Vec::new();
        for wanted in machines
            .iter()
            .filter(|machine| node.has_role(&machine.role))
            .flat_map(|machine| &machine.connections)
        {
            own.extend(
                cluster
                    .role(&wanted.to)
                    .into_iter()
                    .map(|other| Connection {
                        to: other.name.clone(),
                        address: other.address.clone(),
                        port: wanted.port,
                        service: wanted.service.clone(),
                        running: wanted.running,
                    }),
            );
        }
        let shared = cluster.requirements.shared.as_ref();
        if shared.is_some_and(|shared| shared.nodes.contains(&node.name)) {
            own.extend(servers.iter().cloned());
        }
        own.retain(|connection| connection.to != node.name);
        own.sort_by(|one, other| (&one.to, one.port).cmp(&(&other.to, other.port)));
        own.dedup_by(|one, other| (&one.to, one.port) == (&other.to, other.port));
        if !own.is_empty() {
            all.push((node, own));
        }
    }
    all
}

/// The check `reach`. `silent`: nodes that do not answer, which says nothing about firewalls. `is_opened`: the apply
/// opens the firewall of this node.
pub fn check(
    node: &Node,
    connections: &[Connection],
    results: &[Observed<Reachability>],
    silent: &[&str],
    is_opened: impl Fn(&str) -> bool,
    checks: &mut Checks,
) {
    let results = connections.iter().zip(results);
    let results: Vec<_> = results
        .filter(|(connection, _)| {
            !silent.contains(&connection.to.as_str()) && !is_opened(&connection.to)
        })
        .collect();
    let count = results.len();
    if count == 0 {
        return;
    }
    let check = checks.on(node, "reach");
    let (mut blocked, mut unknown) = (Vec::new(), None);
    for (connection, result) in results {
        let Connection {
            to,
            address,
            port,
            service,
            ..
        } = connection;
        let at = format!("{to} {address}:{port} ({service})");
        match result {
            Unknown(problem) => unknown = unknown.or(Some(problem)),
            Known(Reachability::Open) => {}
            Known(Reachability::Refused) if !connection.running => {}
            Known(Reachability::Refused) => blocked.push(format!("{at}: connection refused")),
            Known(Reachability::Silent) => blocked.push(format!("{at}: no answer")),
        }
    }
    match (blocked.is_empty(), unknown) {
        (false, _) => check.failed(format!(
            "{}: open these ports in all firewalls between the nodes; for firewalld and ufw, write `machines: {{ firewall: true }}`",
            blocked.join("; ")
        )),
        (true, Some(problem)) => check.unanswered(problem),
        (true, None) => check.passed(format!("{count} ports reachable")),
    }
}
