//! Addresses that are configured on a node, but not in the cluster file.

use crate::config::Config;
use crate::config::paths;
use crate::config::vip_kind::VipKind;
use crate::config::vrrp::{self, VrrpInstance};
use crate::facts::configuration::{self, Configuration};
use crate::facts::gateways::GatewayState;
use arcus_sdk::prelude::*;

/// The addresses of others in a keepalived that is stopped, but enabled. The host cannot see them on an interface.
pub fn of_paused(gateway: &GatewayState, address: &str) -> Vec<String> {
    let theirs = gateway
        .configuration
        .known()
        .filter(|it| gateway.is_paused() && !it.is_own());
    let text = theirs.map(Configuration::text).unwrap_or_default();
    let all = configuration::addresses(&text).into_iter();
    all.filter(|it| it.split('/').next() != Some(address))
        .map(str::to_owned)
        .collect()
}

/// Whether the gateway has a configuration with addresses, but no keepalived.
pub fn has_unused_instances(gateway: &GatewayState) -> bool {
    let has_addresses = |files: &Configuration| !configuration::addresses(&files.text()).is_empty();
    gateway.service.is_known_and(Option::is_none)
        && gateway.configuration.is_known_and(has_addresses)
}

/// Says what the plan does to the addresses of [`of_paused`]. `is_kept`: their configuration stays.
pub fn warning(node: &Node, addresses: &[String], is_kept: bool) -> Problem {
    let (effect, help) = match is_kept {
        true => (
            "starts it, so they can move to this node",
            "if they must not, remove them from its configuration first",
        ),
        false => (
            "replaces its configuration, because that also has the virtual address",
            "to keep them, remove the virtual address from that configuration first",
        ),
    };
    let message = format!(
        "keepalived on {} is stopped, and has addresses of others ({}): the plan {effect}",
        node.name,
        addresses.join(", ")
    );
    problem("vrrp.stopped", message).on(node).help(help)
}

/// Refuses a cluster file without `control-plane` while that address is served: kubelets and users may depend on it.
pub fn removed_address(cluster: &Cluster<Config>, gateways: &VrrpInstance) -> Option<Problem> {
    let role = vrrp::role(cluster, VipKind::ControlPlane)
        .filter(|_| cluster.config.control_plane.is_none())?;
    let mut nodes = cluster.role(role);
    nodes.retain(|node| gateways.nodes().all(|gateway| gateway.name != node.name));
    if nodes.is_empty() {
        return None;
    }
    let probes = (
        probe::service(paths::UNIT),
        probe::query("configuration", []),
        probe::query("start", []),
    );
    let seen = cluster.ask_each(nodes.iter().copied(), probes);
    nodes.into_iter().find_map(|node| {
let (Known(Some(service)), Known(files), Known(start)) = seen.of(node) else { return None; };
let files = Configuration::read(files, start);
let text = files.of_cluster(&cluster.cluster_id).filter(|_| service.active)?;
// A former gateway has the address of the gateways. `unlisted` reports it.
let address = configuration::addresses(text).into_iter().find(|it| it.split('/').next() != Some(&gateways.address()))?;
let message = format!("{} serves the address {address}, but the cluster file has no `control-plane`", node.name);
let retire = match files.is_own() {
true => "run `systemctl disable --now keepalived`".to_owned(),
false => format!("empty {} and reload keepalived", paths::ADDED),
};
let help = format!("add `control-plane: {address}`; or, if nothing uses the address, {retire} on each node with the role `{role}`");
Some(problem("vip.removed", message).at("").help(help))
})
}
