//! Prepares the nodes: IPv4 forwarding, kernel modules, and for direct routes one network segment.

use crate::segment::{self, Place};
use crate::{Backend, Config, SHARE, UNIT, subnets};
use arcus_network::module::{self, Module};
use arcus_network::{compat, forward, other_networks, peers};
use arcus_sdk::prelude::*;

/// Applies the firewall rules of services to packets that pass a bridge.
const BRIDGE_FILTER: Module = Module {
    name: "br_netfilter",
    query: "bridge-module",
};
/// Exists if the kernel has that module. It can be built in, although no list of modules shows it.
const FILTERS_BRIDGES: &str = "net.bridge.bridge-nf-call-iptables";
/// Tunnels between nodes.
const VXLAN: Module = Module {
    name: "vxlan",
    query: "vxlan-module",
};
/// Number of other nodes whose MAC address each node checks.
const HEARD: usize = 2;

/// Interfaces and routes of each node.
type Networks = PerNode<(Observed<Vec<NetworkInterface>>, Observed<Vec<Route>>)>;

/// Adds the desired state to the plan, or problems if something conflicts with flannel.
pub fn plan(cluster: &Cluster<Config>, backend: Backend, plan: &mut Plan) {
    let members = cluster.pod_nodes();
    let mut batch = cluster.batch();
    let networks = batch.each(
        members.iter().copied(),
        (probe::interfaces(), probe::routes()),
    );
    let seen = batch.each(
        members.iter().copied(),
        (
            BRIDGE_FILTER.ask(),
            VXLAN.ask(),
            probe::service(UNIT),
            probe::file(subnets::FILE),
        ),
    );
    let filtering = batch.each(members.iter().copied(), probe::sysctl(FILTERS_BRIDGES));
    let former = batch.each(members.iter().copied(), compat::ask_boot_files("flannel"));
    let search = other_networks::search(cluster, &members, &mut batch);
    let mut got = batch.send();
    let (former, filtering) = (got.take(former), got.take(filtering));
    let (networks, seen) = (got.take(networks), got.take(seen));

    for problem in other_networks::find(cluster, &members, "flannel", search, &mut got) {
        plan.problem(problem);
    }
    for node in &members {
        if let (Known(interfaces), Known(routes)) = networks.of(node)
            && let Ok(range) = SHARE.range(&cluster.config.pods)
        {
            for problem in SHARE.used_on(cluster, node, &range, interfaces, routes) {
                plan.problem(problem);
            }
        }
    }
    if backend == Backend::HostGw {
        let is_bare = |node: &Node| matches!(seen.of(node), (_, _, Known(None), Known(None)));
        for problem in separated(cluster, &members, &networks, is_bare) {
            plan.problem(match cluster.offers.kubernetes {
                Some(_) => problem.help("write `backend: vxlan`, which works across gateways"),
                None => problem,
            });
        }
    }

    for node in members {
        let (filter, tunnels, ..) = seen.of(node);
        let mut settings = vec![forward(node, plan)];
        if backend == Backend::Vxlan {
            tunnel(node, tunnels, plan);
        }
        if module::exists(filter) != Known(false) {
            let loaded = plan.kernel_module("load-bridge-filter", node, BRIDGE_FILTER.name);
            settings.push(loaded.provides(milestone::NETWORK_READY));
        } else if !filtering.of(node).is_known_and(Option::is_some) {
            plan.warn(
                problem("flannel.no-bridge-filter", format!("the kernel of {} has no br_netfilter", node.name))
                    .on(node)
                    .help("without it, firewall rules of services do not apply to pods on the same node; install a kernel with the module br_netfilter"),
            );
        }
        compat::remove_boot_files("flannel", node, former.of(node), &settings, plan);
    }
}

/// Checks that a reboot keeps what [`plan`] sets.
pub fn verify(cluster: &Cluster<Config>, backend: Backend, checks: &mut Checks) {
    let modules: &[&str] = match backend {
        Backend::Vxlan => &[BRIDGE_FILTER.name, VXLAN.name],
        Backend::HostGw => &[BRIDGE_FILTER.name],
    };
    arcus_network::verify_kernel(cluster, modules, checks);
}

/// Loads the module for tunnels.
fn tunnel(node: &Node, seen: &module::Observations, plan: &mut Plan) {
    if module::exists(seen) == Known(false) {
        plan.problem(
            problem("flannel.no-vxlan", format!("the kernel of {} has no vxlan", node.name))
                .on(node)
                .help("install a kernel with the module vxlan; or write `backend: host-gw` if all nodes are in one segment"),
        );
    } else {
        plan.kernel_module("load-vxlan", node, VXLAN.name)
            .provides(milestone::NETWORK_READY);
    }
}

/// Problems that prevent direct routes. `is_bare`: a node does not have flannel yet.
fn separated(
    cluster: &Cluster<Config>,
    members: &[&Node],
    networks: &Networks,
    is_bare: impl Fn(&Node) -> bool,
) -> Vec<Problem> {
    // ARP requests take seconds, so send them only before flannel is installed. Later, verify has better tests.
    let mut batch = cluster.batch();
    let ticket = batch.each_of(
        members
            .iter()
            .enumerate()
            .filter(|(_, node)| is_bare(node))
            .map(|(place, node)| {
                let asked: Vec<_> = peers(members, place)
                    .iter()
                    .take(HEARD)
                    .map(|peer| probe::neighbour(&peer.address))
                    .collect();
                (*node, asked)
            }),
    );
    let heard = batch.send().take(ticket);
    let mut places = Vec::new();
    for (place, node) in members.iter().enumerate() {
        let (Known(interfaces), Known(routes)) = networks.of(node) else {
            continue;
        };
        let tried = peers(members, place)
            .into_iter()
            .zip(heard.get(&node.name).into_iter().flatten());
        let heard = tried
            .filter_map(|(peer, look)| Some((peer, look.known()?.as_deref())))
            .collect();
        places.push(Place {
            node,
            seen: (interfaces.as_slice(), routes.as_slice()),
            heard,
        });
    }
    segment::mistakes(&places, members)
}
