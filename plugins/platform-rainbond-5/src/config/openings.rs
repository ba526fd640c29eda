//! The ports of Rainbond 5 that only the nodes need. Most of them ask for no login.

use crate::config::{Config, member};
use arcus_sdk::prelude::*;

/// Every node has a member of etcd, or a proxy for it.
const ETCD: [u16; 3] = [2379, 2380, 4001];
const KUBELET: u16 = 10250;
const DATABASE: u16 = 3306;
/// The browser connects to it for the web terminal and for live logs.
const WEBSOCKET: u16 = 6060;
/// With rpcbind.
const NFS: [u16; 2] = [111, 2049];

pub fn all(cluster: &Cluster<Config>) -> Vec<Opening> {
    let (members, managers) = (member::all(cluster), member::managers(cluster));
    let tcp = |nodes: &[&Node], port| firewall::internal(nodes, Protocol::Tcp, port..=port);
    let mut all = Vec::from(ETCD.map(|port| tcp(&members, port)));
    all.push(tcp(&members, KUBELET));
    if cluster.config.database.is_none() {
        all.push(tcp(&managers, DATABASE));
    }
    // As it is both internal and public, the plan asks before it closes this port.
    let serving = cluster.any_role(&["manage", "gateway"]);
    all.extend([
        tcp(&serving, WEBSOCKET),
        firewall::public(&serving, WEBSOCKET),
    ]);
    let servers = nfs_servers(cluster);
    for port in NFS {
        all.push(tcp(&servers, port));
        all.push(firewall::internal(&servers, Protocol::Udp, port..=port));
    }
    all
}

/// The installer exports folders of the first manager to everybody, which can be any manager. The shared directory has
/// root's SSH key.
fn nfs_servers(cluster: &Cluster<Config>) -> Vec<&Node> {
    let offers = cluster.offers.storage.iter().map(|(_, offer)| offer);
    let offers = Vec::from_iter(offers.filter(|it| it.fstype.starts_with("nfs")));
    let serves = |node: &Node, offer: &StorageOffer| {
        offer.local.contains(&node.name)
            || (shared::servers(offer).iter()).any(|(host, _)| *host == node.address)
    };
    let is_server =
        |node: &&Node| member::is_manager(node) || offers.iter().any(|it| serves(node, it));
    Vec::from_iter(cluster.nodes.iter().filter(is_server))
}
