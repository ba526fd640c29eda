//! Prepares the nodes before the platform is installed: IPv4 forwarding and IPIP tunnels.

use crate::network_manager::Manager;
use crate::on_kubernetes::VXLAN;
use crate::{Config, SHARE};
use arcus_network::module::Module;
use arcus_network::{compat, forward, other_networks};
use arcus_sdk::prelude::*;

/// TCP port of BGP.
pub const BGP: u16 = 179;
/// Kernel module for tunnels between nodes.
pub const IPIP: Module = Module {
    name: "ipip",
    query: "ipip-module",
};

probes! {
    struct Seen(on_kubernetes: bool) {
        interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        routes: Observed<Vec<Route>> = probe::routes(),
        sockets: Observed<Vec<Socket>> = probe::sockets(),
        has_ipip: Observed<bool> = IPIP.exists(),
        former: compat::BootFiles = compat::ask_boot_files("calico"),
        manager: Option<Manager> = on_kubernetes.then(Manager::ask),
    }
}

survey! {
    struct Facts(cluster: &Cluster<Config>) {
        nodes: PerNode<Seen> = survey::each(cluster.pod_nodes(), Seen::ask(cluster.offers.kubernetes.is_some())),
        others: Vec<Problem> = other_networks::ask(cluster, &cluster.pod_nodes(), "calico"),
    }
}

/// Adds the desired state to the plan, or problems if something conflicts with Calico.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) {
    let Facts { nodes, others } = cluster.survey(Facts::ask(cluster));
    for problem in others {
        plan.problem(problem);
    }
    let range = SHARE.range(&cluster.config.pods);
    let mut without = Vec::new();
    for node in cluster.pod_nodes() {
        let seen = nodes.of(node);
        let (interfaces, routes) = (&seen.interfaces, &seen.routes);
        if let (Ok(range), Known(interfaces), Known(routes)) = (&range, interfaces, routes) {
            for problem in SHARE.used_on(cluster, node, range, interfaces, routes) {
                plan.problem(problem);
            }
        }
        if let Some(other) = seen
            .sockets
            .known()
            .and_then(|sockets| sockets.tcp(BGP))
            .filter(|socket| !is_bird(&socket.process))
        {
            let message = format!(
                "{} listens on TCP port {BGP} of {}, which Calico needs",
                other.process, node.name
            );
            plan.problem(
                problem("calico.port-taken", message)
                    .on(node)
                    .help("stop and disable that service on this node"),
            );
        }

        let mut settings = vec![forward(node, plan)];
        if seen.has_ipip == Known(false) {
            let has_vxlan = interfaces.is_known_and(|all| all.named(VXLAN).is_some());
            without.extend((!has_vxlan).then_some(node));
        } else {
            let loaded = plan.kernel_module("load-ipip", node, IPIP.name);
            settings.push(loaded.provides(milestone::NETWORK_READY));
        }
        compat::remove_boot_files("calico", node, &seen.former, &settings, plan);
        if let Some(manager) = &seen.manager {
            manager.plan(node, plan);
        }
    }
    warn_of_no_ipip(&without, plan);
}

/// One warning for all nodes, because they usually run the same kernel.
fn warn_of_no_ipip(nodes: &[&Node], plan: &mut Plan) {
    let names = nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect::<Vec<_>>()
        .join(", ");
    let warning = match nodes {
        [] => return,
        [node] => problem(
            "calico.no-ipip",
            format!(
                "the kernel of {names} has no IPIP, so its pods are reachable only in the same network segment"
            ),
        )
        .on(node),
        _ => problem(
            "calico.no-ipip",
            format!(
                "the kernels of {names} have no IPIP, so their pods are reachable only in the same network segment"
            ),
        ),
    };
    plan.warn(warning.help("install a kernel with the module ipip"));
}

/// Whether the process is Calico's BGP daemon. An unknown process counts as Calico's.
fn is_bird(process: &str) -> bool {
    process.is_empty() || process.starts_with("bird") || process.starts_with("calico")
}
