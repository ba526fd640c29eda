//! Which nodes run Kubernetes, and the address of its API. From the cluster file alone.

use arcus_sdk::prelude::*;

pub const CONTROL_PLANE: &str = "control-plane";
pub const WORKER: &str = "worker";
/// Port of the API on each control plane.
pub const PORT: u16 = 6443;
/// What gives the cluster a virtual address.
const ADD_GATEWAY: &str =
    "add `gateway: { use: keepalived, keepalived: { vip: ADDRESS/PREFIX } }` with a free address";

/// Control planes by name. The gateway plugin orders them in the same way.
pub fn control_planes<C>(cluster: &Cluster<C>) -> Vec<&Node> {
    by_name(cluster.role(CONTROL_PLANE))
}

/// All nodes of Kubernetes: control planes first, then the others.
pub fn all<C>(cluster: &Cluster<C>) -> Vec<&Node> {
    let mut nodes = control_planes(cluster);
    let workers = cluster.role(WORKER).into_iter();
    nodes.extend(by_name(
        workers.filter(|node| !is_control_plane(node)).collect(),
    ));
    nodes
}

/// [`all`], without those that do not answer, unless none does. For steps that need only the API, but wait for nodes that are being installed.
pub fn answering<C>(cluster: &Cluster<C>) -> Vec<&Node> {
    let mut nodes = all(cluster);
    let systems = cluster.ask_each(nodes.clone(), probe::os());
    if systems.known().next().is_some() {
        nodes.retain(|it| systems.of(it).known().is_some());
    }
    nodes
}

pub fn by_name(mut nodes: Vec<&Node>) -> Vec<&Node> {
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes
}

pub fn is_control_plane(node: &Node) -> bool {
    node.has_role(CONTROL_PLANE)
}

/// Whether the node belongs to Kubernetes, so that pods can run there.
pub fn runs_pods(node: &Node) -> bool {
    is_control_plane(node) || node.has_role(WORKER)
}

/// Where clients and nodes reach the API.
#[derive(Debug, Clone, Copy)]
pub struct Endpoint<'a> {
    pub address: &'a str,
    /// Reached when the virtual address answers. `None`: it is the address of the only control plane.
    pub milestone: Option<&'static str>,
    /// The control plane that is installed first. It holds the virtual address as long as no API runs.
    pub first: &'a Node,
}

impl<'a> Endpoint<'a> {
    /// `Err`: the control planes have no common address.
    pub fn of<C>(cluster: &'a Cluster<C>) -> Result<Self, Problem> {
        let nodes = control_planes(cluster);
        let Some(&first) = nodes.first() else {
            let message = format!("no node has the role `{CONTROL_PLANE}`");
            return Err(problem("kubernetes.no-control-plane", message)
                .help("give it to three nodes, or to one without high availability"));
        };
        let Some(gateway) = &cluster.offers.gateway else {
            if nodes.len() == 1 {
                return Ok(Endpoint {
                    address: &first.address,
                    milestone: None,
                    first,
                });
            }
            let message = format!(
                "{} control planes need one address that moves between them",
                nodes.len()
            );
            return Err(problem("kubernetes.no-address", message).help(ADD_GATEWAY));
        };
        let Some(own) = &gateway.control_plane else {
            // The control planes are the gateways.
            let is_gateway = |node: &Node| gateway.nodes.contains(&node.name);
            let other = cluster
                .nodes
                .iter()
                .find(|node| is_gateway(node) && !is_control_plane(node));
            if let Some(other) = other {
                let message = format!(
                    "the address of the API can move to {}, which is no control plane",
                    other.name
                );
                return Err(problem("kubernetes.gateway-elsewhere", message).help(
                    "give the role `gateway` only to control planes; or only to other nodes, and set `control-plane` in the settings of keepalived",
                ));
            }
            return Ok(Endpoint {
                address: without_prefix(&gateway.address),
                milestone: Some(milestone::VIP_ANSWERING),
                first: nodes
                    .iter()
                    .copied()
                    .find(|node| is_gateway(node))
                    .unwrap_or(first),
            });
        };
        Ok(Endpoint {
            address: without_prefix(own),
            milestone: Some(milestone::CONTROL_PLANE_ANSWERING),
            first,
        })
    }

    /// Address and port, as kubeadm's configuration has them.
    pub fn authority(self) -> String {
        format!("{}:{PORT}", host(self.address))
    }
}

/// Whether a load balancer outside the cluster has the address, so that no node holds it.
pub fn has_load_balancer<C>(cluster: &Cluster<C>) -> bool {
    let gateway = cluster.offers.gateway.as_ref();
    gateway.is_some_and(|it| it.nodes.is_empty() && !it.address.is_empty())
}

/// Warns if clients reach the API at this address, and it is that of one node.
pub fn warn_of_one_address<C>(cluster: &Cluster<C>, api: &str, plan: &mut Plan) {
    if cluster.offers.gateway.is_some() || cluster.nodes.len() == 1 {
        return;
    }
    if let Some(node) = cluster.nodes.iter().find(|node| node.address == api) {
        let message = format!(
            "there is no virtual address: if {} fails, its address answers neither users nor other nodes",
            node.name
        );
        plan.warn(problem("kubernetes.one-address", message).help(ADD_GATEWAY));
    }
}

fn without_prefix(address: &str) -> &str {
    address.split('/').next().unwrap_or(address)
}

/// The host in `HOST:PORT`.
pub fn host_of(authority: &str) -> &str {
    let host = authority.rsplit_once(':');
    host.map_or(authority, |(host, _)| host.trim_matches(['[', ']']))
}

/// The address as URLs have it.
pub fn host(address: &str) -> String {
    match address.contains(':') {
        true => format!("[{address}]"),
        false => address.to_owned(),
    }
}

/// URL of the API at this address, as kubeconfig files have it.
pub fn server(address: &str) -> String {
    format!("https://{}:{PORT}", host(address))
}

/// URL of the API on one control plane.
pub fn own_api(node: &Node) -> String {
    server(&node.address) + "/"
}

/// Host and port in the URL of an API.
pub fn api_endpoint(url: &str) -> (&str, &str) {
    let authority = url.trim_start_matches("https://");
    match authority.rsplit_once(':') {
        Some((_, port)) if port.parse::<u16>().is_ok() => (host_of(authority), port),
        _ => (authority, "443"),
    }
}
