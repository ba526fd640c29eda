//! Finds who would lose access by new rules, so that the plan can name them and ask.

use super::traffic::{Access, Closed, Traffic};
use super::trust::{self, Addresses, Trust};
use super::{Facts, Tables, rules};
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Number of senders in the warnings of one node.
const MAX_NAMED: usize = 10;

probes! {
    struct Open(traffic: &Traffic, facts: &Facts) {
        connections: Vec<Observed<Output>> = Vec::from_iter(
            listening(traffic, facts).into_keys().map(|port| probe::query("connections", [port.to_string().as_str()]))
        ),
        flows: Option<Observed<Output>> = ask_flows(traffic, facts),
        routes: Observed<Vec<Route>> = probe::routes(),
    }
}

/// The closed TCP ports at which a program listens.
fn listening(traffic: &Traffic, facts: &Facts) -> BTreeMap<u16, Closed> {
    let sockets = facts.sockets.known().into_iter().flatten();
    let ports = sockets.filter(|it| it.tcp && !traffic.ssh.contains(&it.port));
    let closed = |port| Some((port, *traffic.closed.iter().find(|it| it.has("tcp", port))?));
    BTreeMap::from_iter(ports.filter_map(|it| closed(it.port)))
}

/// Only a node with a pod network has such traffic.
fn ask_flows(traffic: &Traffic, facts: &Facts) -> Option<Ask<Output>> {
    let mut interfaces = facts.interfaces.known()?.iter();
    let has_pods = interfaces.any(|it| is_inside(traffic, &it.name));
    let tunnel = traffic
        .closed
        .iter()
        .find(|it| it.access == Access::Tunnel && it.protocol == "udp");
    // No machine has the address 0.0.0.0, or a tunnel at port 0.
    let ranges = traffic
        .ranges
        .iter()
        .map(IpNet::to_string)
        .chain(["0.0.0.0/32".to_owned()]);
    let args = [
        Vec::from_iter(ranges).join(","),
        tunnel.map_or(0, |it| it.ports.0).to_string(),
    ];
    (has_pods && (tunnel.is_some() || !traffic.ranges.is_empty()))
        .then(|| probe::query("flows", args.iter().map(String::as_str)))
}

fn is_inside(traffic: &Traffic, interface: &str) -> bool {
    traffic.inside.iter().any(|it| interface.starts_with(it))
}

/// A connection that is open now.
struct Connected {
    from: IpAddr,
    /// `port 9472`, or an address with a port.
    to: String,
    is_storage: bool,
    /// A program of the node has its socket. Otherwise, the kernel only remembers its packets.
    has_socket: bool,
}

impl Open {
    fn all(&self, trust: &Trust, traffic: &Traffic, facts: &Facts) -> Vec<Connected> {
        let text = |it: &Observed<Output>| it.known().map(OutputText::text).unwrap_or_default();
        let mut all = Vec::new();
        for ((port, closed), output) in listening(traffic, facts).into_iter().zip(&self.connections)
        {
            let text = text(output);
            let peers = text
                .lines()
                .filter_map(|it| it.split_whitespace().nth(3)?.rsplit_once(':'));
            let peers = peers.filter_map(|(it, _)| trust::address(it.trim_matches(['[', ']'])));
            all.extend(peers.map(|from| Connected {
                from,
                to: format!("port {port}"),
                is_storage: closed.access == Access::Storage,
                has_socket: true,
            }));
        }
        let nodes = trust.nodes.all();
        let flow = |line: &str| {
            let [from, to, port] = Vec::from_iter(line.split(' '))[..] else {
                return None;
            };
            let to = trust::address(to)?;
            let is_ours = nodes.contains(&to) || traffic.ranges.iter().any(|it| it.contains(&to));
            is_ours.then_some(Connected {
                from: trust::address(from)?,
                to: format!("{to} port {port}"),
                is_storage: false,
                has_socket: false,
            })
        };
        all.extend(
            self.flows
                .as_ref()
                .map(text)
                .unwrap_or_default()
                .lines()
                .filter_map(flow),
        );
        all
    }

    /// Those that the new rules would refuse, one for each sender and list.
    fn refused(&self, trust: &Trust, traffic: &Traffic, facts: &Facts) -> Vec<Connected> {
        let routes = self.routes.known().into_iter().flatten();
        let inside = routes.filter(|it| is_inside(traffic, &it.dev));
        let inside = inside
            .filter_map(|it| trust::network(&it.to))
            .chain(trust.pods);
        let members = Vec::from_iter(inside.chain(trust.nodes.all().into_iter().map(IpNet::from)));
        let mut all = self.all(trust, traffic, facts);
        all.retain(|open| {
            let list = if open.is_storage {
                &trust.clients
            } else {
                &trust.others
            };
            !open.from.is_loopback()
                && !members.iter().chain(list).any(|it| it.contains(&open.from))
        });
        all.sort_by_key(|it| (it.from, it.is_storage));
        all.dedup_by_key(|it| (it.from, it.is_storage));
        all
    }
}

/// Warns of each sender that would be refused. Returns the names of the nodes that refuse one.
pub fn warn(tables: &Tables<'_>, plan: &mut Plan) -> BTreeSet<String> {
    let (cluster, seen) = (tables.cluster, &tables.seen);
    let changes = |it: &&Node| tables.answers(it) && seen.of(it).written() != Some(tables.text(it));
    let changing = Vec::from_iter(cluster.nodes.iter().filter(changes));
    let ask = |node: &Node| Open::ask(&tables.traffic(node), seen.of(node));
    let open = cluster.survey(survey::each_of(changing.iter().copied(), ask));
    let is_first_time = seen.iter().all(|(_, it)| it.written().is_none());
    let mut refusing = BTreeSet::new();
    for node in changing {
        let (traffic, facts) = (tables.traffic(node), seen.of(node));
        let before = facts.written().unwrap_or_default();
        let former = Addresses::read(&before).all();
        let mut refused = open.of(node).refused(&tables.trust, &traffic, facts);
        // The connections of a node that has died or moved look open for minutes.
        refused.retain(|it| {
            !former.contains(&it.from) || it.has_socket && runs(tables, node, it.from)
        });
        for connected in refused.iter().take(MAX_NAMED) {
            plan.warn(other_client(node, connected));
            refusing.insert(node.name.clone());
        }
        let restricted = traffic
            .closed
            .iter()
            .filter(|it| it.access == Access::Restricted);
        for closed in restricted.filter(|it| !before.contains(&format!("{} ", rules::matching(it))))
        {
            let is_in_use = listening(&traffic, facts).values().any(|it| it == closed);
            if is_in_use || is_first_time {
                plan.warn(closed_to_users(node, closed));
            }
            refusing.extend(is_in_use.then(|| node.name.clone()));
        }
    }
    refusing
}

/// Whether a machine still has this address.
fn runs(tables: &Tables<'_>, from: &Node, address: IpAddr) -> bool {
    let ssh = probe::reach(address.to_string(), 22);
    tables.cluster.ask_one(from, ssh) == Known(Reachability::Open)
}

fn other_client(
    node: &Node,
    Connected {
        from,
        to,
        is_storage,
        ..
    }: &Connected,
) -> Problem {
    let list = if *is_storage {
        "storage-clients"
    } else {
        "trusted"
    };
    let message = format!(
        "{from} is connected to {to} on {}, and will be refused",
        node.name
    );
    problem("machines.other-client", message)
        .on(node)
        .help(format!(
            "if it is yours, add `{list}: [{from}]` to `machines`"
        ))
}

fn closed_to_users(node: &Node, closed: &Closed) -> Problem {
    let message = format!(
        "port {} of {} will be open only to the nodes and to `machines.trusted`, not to other users",
        closed.ports.0, node.name
    );
    let help =
        "add the networks of those who need it to `machines`, such as `trusted: [10.1.0.0/24]`";
    problem("machines.restricted-port", message)
        .on(node)
        .help(help)
}
