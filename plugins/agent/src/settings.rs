//! The file `config.json` of the agent. From the cluster file alone.

use crate::config::Config;
use arcus_kubernetes::layout;
use arcus_sdk::contract::inputs::KubernetesOffer;
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;

const SSH_PORT: u16 = 22;
/// No requirement names these: time, BGP, the tunnels of pod networks, and the health of kube-proxy.
const FURTHER_PORTS: [u16; 5] = [123, 179, 4789, 8472, 10256];

/// The fence that the agent uses.
pub fn fence(cluster: &Cluster<Config>) -> Option<&FenceOffer> {
    cluster.requirements.shared.as_ref()?;
    cluster.offers.fence.as_ref()
}

/// Whether that fence is a program, for a storage outside the cluster.
pub fn is_outside(cluster: &Cluster<Config>) -> bool {
    fence(cluster).is_some_and(|it| it.outside().is_some())
}

/// Where the storage in use mounts its place for disks.
pub fn disk_directory(cluster: &Cluster<Config>) -> Option<&'static str> {
    cluster.requirements.shared.as_ref()?;
    let (storage, _) = cluster.offers.storage.first()?;
    let is_offered = cluster.offers.disks.iter().any(|(name, _)| name == storage);
    is_offered.then_some(arcus_sdk::DISK_DIRECTORY)
}

/// The nodes that run the agent, by name: those of Kubernetes, and those that enforce fences.
pub fn nodes(cluster: &Cluster<Config>) -> Vec<&Node> {
    let groups = || fence(cluster).into_iter().flat_map(FenceOffer::of_nodes);
    let is_server = |node: &Node| groups().any(|group| group.nodes.contains(&node.name));
    let all = cluster.nodes.iter();
    layout::by_name(
        all.filter(|node| layout::runs_pods(node) || is_server(node))
            .collect(),
    )
}

fn is_gateway(cluster: &Cluster<Config>, node: &Node) -> bool {
    let gateway = cluster.offers.gateway.as_ref();
    gateway.is_some_and(|gateway| gateway.nodes.contains(&node.name))
}

/// The address of Services, and the TCP ports that plugins need on the gateways.
pub fn load_balancer(cluster: &Cluster<Config>) -> Option<(&str, Vec<u16>)> {
    let gateway = cluster.offers.gateway.as_ref();
    // The agent cannot add ports to the operator's load balancer.
    let is_on = cluster.config.load_balancer && !layout::has_load_balancer(cluster);
    let gateway = gateway.filter(|it| is_on && !it.address.is_empty())?;
    let gateways = cluster.named(&gateway.nodes);
    let machines = cluster.requirements.machines.iter();
    let machines = machines.filter(|it| gateways.iter().any(|node| node.has_role(&it.role)));
    let ports = machines.flat_map(|machine| machine.ports.iter().copied());
    let ports: BTreeSet<u16> = ports.chain([SSH_PORT]).collect();
    Some((gateway.address.split('/').next()?, Vec::from_iter(ports)))
}

/// The addresses of the cluster and its storage, and the first and last port of each range that they need.
pub fn used_ports(cluster: &Cluster<Config>) -> (Vec<String>, Vec<[u16; 2]>) {
    let offers = &cluster.offers;
    let mut addresses = BTreeSet::from_iter(cluster.nodes.iter().map(|it| it.address.clone()));
    let gateway = offers
        .gateway
        .iter()
        .flat_map(|it| [&it.address].into_iter().chain(&it.control_plane));
    addresses.extend(gateway.filter_map(|it| Some(it.split('/').next()?.to_owned())));
    let ports = cluster
        .requirements
        .machines
        .iter()
        .flat_map(|it| it.ports.iter().copied());
    let mut ranges = BTreeSet::from_iter(
        ports
            .chain([SSH_PORT])
            .chain(FURTHER_PORTS)
            .map(|port| [port, port]),
    );
    for (host, (first, last)) in offers
        .storage
        .iter()
        .flat_map(|(_, offer)| shared::servers(offer))
    {
        addresses.insert(host.into());
        ranges.insert([first, last]);
    }
    addresses.retain(|it| it.parse::<IpAddr>().is_ok());
    (Vec::from_iter(addresses), Vec::from_iter(ranges))
}

/// The content of the file. `host/agent/src/config.rs` reads it.
pub struct Settings {
    pub text: String,
    nodes: Value,
    without_nodes: Value,
}

impl Settings {
    pub fn new(cluster: &Cluster<Config>, api: &str) -> Self {
        let mut all = content(cluster, api);
        Self {
            text: format!("{all:#}\n"),
            nodes: all["nodes"].take(),
            without_nodes: all,
        }
    }

    /// What the agent of this node reads only when it starts: all but the other nodes.
    pub fn at_start(&self, node: &Node) -> String {
        let mut nodes = self.nodes.as_array().into_iter().flatten();
        let mut all = self.without_nodes.clone();
        all["nodes"] = json!([nodes.find(|it| it["name"] == node.name)]);
        format!("{all:#}\n")
    }
}

fn content(cluster: &Cluster<Config>, api: &str) -> Value {
    let storage = cluster.offers.storage.first().map(|(_, offer)| offer);
    let node = |node: &Node| {
        json!({
            "name": node.name,
            "address": node.address,
            "runs-pods": layout::runs_pods(node),
            "control-plane": layout::is_control_plane(node),
            "gateway": is_gateway(cluster, node),
            "stores-directory": storage.is_some_and(|offer| offer.local.contains(&node.name)),
        })
    };
    let fence = fence(cluster).map(|fence| {
        let groups = fence.of_nodes();
        let groups = groups.map(|group| json!({ "nodes": group.nodes, "needed": group.needed }));
        let mut all = json!({
            "storage": storage.map_or("", |offer| &offer.source),
            "ports": fence.ports,
            "groups": Vec::from_iter(groups),
        });
        if is_outside(cluster) {
            all["outside"] = json!(storage.map(|offer| &offer.servers));
        }
        all
    });
    let balancer = load_balancer(cluster);
    let range = |of: fn(&KubernetesOffer) -> &String| {
        let offer = cluster.offers.kubernetes.as_ref();
        offer.map(of).filter(|it| it.parse::<IpNet>().is_ok())
    };
    let mut all = json!({
        "api": api,
        "nodes": Vec::from_iter(nodes(cluster).into_iter().map(node)),
        "pods": range(|offer| &offer.pods),
        "services": range(|offer| &offer.services),
        "shared": cluster.requirements.shared.as_ref().map(|shared| &shared.path),
        "load-balancer": balancer.map(|(address, ports)| json!({ "address": address, "reserved": ports })),
        "fence": fence,
    });
    let (config, place) = (&cluster.config, disk_directory(cluster));
    let fences = fence.is_some();
    for (key, is_on) in [
        // Never `false`: that marks the settings of an agent that held no pods.
        ("fast-failover", cluster.fast_failover),
        ("disks", config.disks),
        ("trim", config.trim && place.is_some()),
        (
            "fence-without-storage",
            config.fence_without_storage && fences,
        ),
    ] {
        if is_on {
            all[key] = true.into();
        }
    }
    if let Some(path) = place {
        all["disk-directory"] = path.into();
    }
    if !cluster.config.addresses.is_empty() {
        all["load-balancer"]["further"] = json!(net::service_addresses(cluster));
    }
    all
}
