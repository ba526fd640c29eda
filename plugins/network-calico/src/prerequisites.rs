//! Prepares the nodes before the platform is installed: IPv4 forwarding and IPIP tunnels.

use crate::on_kubernetes::VXLAN;
use crate::{Config, SHARE};
use arcus_network::module::{self, Module};
use arcus_network::{compat, forward, other_networks};
use arcus_sdk::prelude::*;

/// TCP port of BGP.
pub const BGP: u16 = 179;
/// Kernel module for tunnels between nodes.
pub const IPIP: Module = Module {
    name: "ipip",
    query: "ipip-module",
};

/// Adds the desired state to the plan, or problems if something conflicts with Calico.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) {
    let members = cluster.pod_nodes();
    let mut batch = cluster.batch();
    let seen = batch.each(
        members.iter().copied(),
        (
            probe::interfaces(),
            probe::routes(),
            probe::sockets(),
            IPIP.ask(),
        ),
    );
    let former = batch.each(members.iter().copied(), compat::ask_boot_files("calico"));
    let search = other_networks::search(cluster, &members, &mut batch);
    let mut got = batch.send();
    let former = got.take(former);
    let seen = got.take(seen);
    for problem in other_networks::find(cluster, &members, "calico", search, &mut got) {
        plan.problem(problem);
    }
    let range = SHARE.range(&cluster.config.pods);
    let mut without = Vec::new();
    for node in members {
        let (interfaces, routes, sockets, tunnels) = seen.of(node);
        if let (Ok(range), Known(interfaces), Known(routes)) = (&range, interfaces, routes) {
            for problem in SHARE.used_on(cluster, node, range, interfaces, routes) {
                plan.problem(problem);
            }
        }
        if let Some(other) = sockets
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
        if module::exists(tunnels) == Known(false) {
            let has_vxlan = interfaces.is_known_and(|all| all.named(VXLAN).is_some());
            without.extend((!has_vxlan).then_some(node));
        } else {
            let loaded = plan.kernel_module("load-ipip", node, IPIP.name);
            settings.push(loaded.provides(milestone::NETWORK_READY));
        }
        compat::remove_boot_files("calico", node, former.of(node), &settings, plan);
    }
    warn_of_no_ipip(&without, plan);
}

/// Checks that a reboot keeps what [`plan`] sets.
pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) {
    arcus_network::verify_kernel(cluster, &[IPIP.name], checks);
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
