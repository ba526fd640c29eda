//! Finds what the table closes on one node.
//!
//! It closes what a plugin's `openings` call internal. A port that a plugin only requires can be for users, so it stays open.

use super::{Facts, trust};
use crate::{Config, storage, time};
use arcus_sdk::net::{self, IpNet};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

const NFS: (u16, u16) = (2049, 2049);
/// The purpose of a range of pods to which other machines have routes.
const ROUTED: &str = "routed pods";

/// Who may connect besides the nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// Pods, and the list `trusted`.
    Internal,
    /// The same, although users have needed this port: it is also public.
    Restricted,
    /// Pods, and the list `storage-clients`.
    Storage,
    /// The list `trusted`.
    Tunnel,
}

/// Closed ports, or a closed protocol.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Closed {
    pub access: Access,
    /// As [`Protocol::word`].
    pub protocol: &'static str,
    pub ports: (u16, u16),
}

impl Closed {
    pub fn has(&self, protocol: &str, port: u16) -> bool {
        self.protocol == protocol && (self.ports.0..=self.ports.1).contains(&port)
    }
}

/// What is closed on one node.
pub struct Traffic {
    pub closed: BTreeSet<Closed>,
    /// Ports of sshd in a closed range.
    pub ssh: BTreeSet<u16>,
    /// The ranges of pods and Services, if they are closed.
    pub ranges: Vec<IpNet>,
    /// The addresses whose router ids are closed.
    pub vrrp: Vec<IpAddr>,
    pub runs_pods: bool,
    /// Beginnings of the names of interfaces that lead to pods.
    pub inside: Vec<&'static str>,
    /// The node also has the table of the storage.
    pub has_storage_table: bool,
}

impl Traffic {
    pub fn of(cluster: &Cluster<Config>, node: &Node, facts: &Facts) -> Self {
        let closed = closed(cluster, node);
        let sockets = facts.sockets.known().into_iter().flatten();
        let ssh = sockets.filter(|it| it.tcp && it.process == "sshd");
        let is_closed = |port: &u16| closed.iter().any(|it| it.has("tcp", *port));
        let has_network = cluster.pod_nodes().contains(&node);
        let has_vrrp = internal(cluster, node).any(|it| it.protocol == Protocol::Vrrp);
        Self {
            ssh: BTreeSet::from_iter(ssh.map(|it| it.port).filter(is_closed)),
            closed,
            ranges: if has_network { ranges(cluster) } else { vec![] },
            vrrp: if has_vrrp {
                trust::vips(cluster)
            } else {
                vec![]
            },
            runs_pods: has_network
                || ["control-plane", "worker"]
                    .iter()
                    .any(|it| node.has_role(it)),
            inside: trust::inside(node, facts),
            has_storage_table: storage::wanted(cluster).is_some(),
        }
    }
}

fn internal<'a>(cluster: &'a Cluster<Config>, node: &'a Node) -> impl Iterator<Item = &'a Opening> {
    let all = cluster.preparation.openings.iter();
    // chrony has its own list of clients, and the port can belong to another time server.
    all.filter(|it| !it.public && it.nodes.contains(&node.name) && !time::is_opening(it))
}

/// Whether this opening of a node leads to the files of the storage.
pub fn is_storage(cluster: &Cluster<Config>, node: &Node, opening: &Opening) -> bool {
    let overlaps =
        |(first, last): &(u16, u16)| opening.ports.0 <= *last && *first <= opening.ports.1;
    opening.ports == NFS
        || opening.protocol == Protocol::Tcp
            && storage::own_ports(cluster, node).iter().any(overlaps)
}

pub fn closed(cluster: &Cluster<Config>, node: &Node) -> BTreeSet<Closed> {
    let is_tunnel = |it: &Opening| {
        let has_all = |node: &&Node| it.nodes.contains(&node.name);
        it.protocol == Protocol::Ipip
            || it.protocol == Protocol::Udp
                && own_network(cluster).is_some()
                && cluster.pod_nodes().iter().all(has_all)
    };
    let is_also_public = |one: &Opening| {
        let mut all = cluster.preparation.openings.iter();
        all.any(|it| {
            it.public
                && (it.protocol, it.ports) == (one.protocol, one.ports)
                && it.nodes.contains(&node.name)
        })
    };
    let declared = internal(cluster, node).filter(|it| it.protocol != Protocol::Vrrp);
    let mut all = BTreeSet::from_iter(declared.map(|it| Closed {
        access: match it {
            _ if is_storage(cluster, node, it) => Access::Storage,
            _ if is_tunnel(it) => Access::Tunnel,
            _ if is_also_public(it) => Access::Restricted,
            _ => Access::Internal,
        },
        protocol: it.protocol.word(),
        ports: it.ports,
    }));
    for ports in storage::own_ports(cluster, node) {
        let (access, protocol) = (Access::Storage, Protocol::Tcp.word());
        let closed = Closed {
            access,
            protocol,
            ports,
        };
        match storage::wanted(cluster) {
            // The table of the storage has stricter rules.
            Some(_) => all.remove(&closed),
            None => all.insert(closed),
        };
    }
    all.retain(|it| it.access != Access::Storage || cluster.config.close_storage != Some(false));
    all
}

/// The pod network, if Arcus has installed it.
fn own_network(cluster: &Cluster<Config>) -> Option<&NetworkOffer> {
    cluster.offers.network.as_ref().filter(|it| !it.by_platform)
}

/// The closed ranges of pods and Services.
pub fn ranges(cluster: &Cluster<Config>) -> Vec<IpNet> {
    let is_routed = (cluster.requirements.ranges.iter()).any(|it| it.purpose == ROUTED);
    let Some(network) = own_network(cluster).filter(|_| !is_routed) else {
        return Vec::new();
    };
    let services = cluster.offers.kubernetes.as_ref().map(|it| &it.services);
    let all = [&network.pods].into_iter().chain(services);
    // Closing a range with nodes in it would also close SSH.
    let all = all.filter_map(|it| trust::network(it));
    Vec::from_iter(all.filter(|it| net::nodes_inside(cluster, it).is_empty()))
}
