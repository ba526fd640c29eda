//! Prepares the nodes: IPv4 forwarding, kernel modules, and for direct routes one network segment.

use crate::segment::{self, Place};
use crate::{Backend, Config, SHARE, UNIT, subnets};
use arcus_network::module::Module;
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

probes! {
    struct Seen() {
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        routes: Observed<Vec<Route>> = probe::routes(),
        has_filter: Observed<bool> = BRIDGE_FILTER.exists(),
        filtering: Observed<Option<String>> = probe::sysctl(FILTERS_BRIDGES),
        has_vxlan: Observed<bool> = VXLAN.exists(),
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        subnet: Observed<Option<FileFact>> = probe::file(subnets::FILE),
        former: compat::BootFiles = compat::ask_boot_files("flannel"),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        nodes: PerNode<Seen> = survey::each(cluster.pod_nodes(), Seen::ask()),
        others: Vec<Problem> = other_networks::ask(cluster, &cluster.pod_nodes(), "flannel"),
    }
}

/// Adds the desired state to the plan, or problems if something conflicts with flannel.
pub fn plan(cluster: &Cluster<Config>, backend: Backend, plan: &mut Plan) {
    let members = cluster.pod_nodes();
    let Facts { nodes, others } = cluster.survey(Facts::ask(cluster));
    for problem in others {
        plan.problem(problem);
    }
    for node in &members {
        let seen = nodes.of(node);
        if let (Known(interfaces), Known(routes)) = (&seen.interfaces, &seen.routes)
            && let Ok(range) = SHARE.range(&cluster.config.pods)
        {
            for problem in SHARE.used_on(cluster, node, &range, interfaces, routes) {
                plan.problem(problem);
            }
        }
    }
    if backend == Backend::HostGw {
        for problem in separated(cluster, &members, &nodes) {
            plan.problem(match cluster.offers.kubernetes {
                Some(_) => problem.help("write `backend: vxlan`, which works across gateways"),
                None => problem,
            });
        }
    }

    for node in members {
        let seen = nodes.of(node);
        let mut settings = vec![forward(node, plan)];
        if backend == Backend::Vxlan {
            tunnel(node, seen, plan);
        }
        if seen.has_filter != Known(false) {
            let loaded = plan.kernel_module("load-bridge-filter", node, BRIDGE_FILTER.name);
            settings.push(loaded.provides(milestone::NETWORK_READY));
        } else if !seen.filtering.is_known_and(Option::is_some) {
            plan.warn(
                problem("flannel.no-bridge-filter", format!("the kernel of {} has no br_netfilter", node.name))
                    .on(node)
                    .help("without it, firewall rules of services do not apply to pods on the same node; install a kernel with the module br_netfilter"),
            );
        }
        compat::remove_boot_files("flannel", node, &seen.former, &settings, plan);
    }
}

/// The kernel modules that [`plan`] loads.
pub fn modules(backend: Backend) -> &'static [&'static str] {
    match backend {
        Backend::Vxlan => &[BRIDGE_FILTER.name, VXLAN.name],
        Backend::HostGw => &[BRIDGE_FILTER.name],
    }
}

/// Loads the module for tunnels.
fn tunnel(node: &Node, seen: &Seen, plan: &mut Plan) {
    if seen.has_vxlan == Known(false) {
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

/// Problems that prevent direct routes.
fn separated(cluster: &Cluster<Config>, members: &[&Node], nodes: &PerNode<Seen>) -> Vec<Problem> {
    // ARP requests take seconds, so send them only before flannel is installed. Later, verify has better tests.
    let is_bare = |seen: &Seen| matches!((&seen.service, &seen.subnet), (Known(None), Known(None)));
    let bare = (members.iter().enumerate()).filter(|(_, node)| is_bare(nodes.of(node)));
    let heard = cluster.survey(survey::pairs(bare.map(|(place, node)| {
        let asked = peers(members, place).into_iter().take(HEARD);
        let asked = asked.map(|peer| probe::neighbour(&peer.address));
        (*node, Vec::from_iter(asked))
    })));
    let mut places = Vec::new();
    for (place, node) in members.iter().enumerate() {
        let seen = nodes.of(node);
        let (Known(interfaces), Known(routes)) = (&seen.interfaces, &seen.routes) else {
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
            interfaces,
            routes,
            heard,
        });
    }
    segment::mistakes(&places, members)
}
