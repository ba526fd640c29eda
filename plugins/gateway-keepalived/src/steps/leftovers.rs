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

/// The control planes that are no gateways, if the cluster file gives them no address.
pub fn without_address<'a>(cluster: &'a Cluster<Config>, gateways: &VrrpInstance) -> Vec<&'a Node> {
    let role = vrrp::role(cluster, VipKind::ControlPlane)
        .filter(|_| cluster.config.control_plane.is_none());
    let mut nodes = role.map(|role| cluster.role(role)).unwrap_or_default();
    nodes.retain(|node| gateways.nodes().all(|gateway| gateway.name != node.name));
    nodes
}

/// Refuses a cluster file without `control-plane` while this node serves that address: kubelets and users may depend on it.
pub fn removed_address(
    cluster: &Cluster<Config>,
    gateways: &VrrpInstance,
    node: &str,
    state: &GatewayState,
) -> Option<Problem> {
    let files = state.configuration.known().filter(|_| state.runs())?;
    let mut addresses =
        configuration::addresses(files.of_cluster(&cluster.cluster_id)?).into_iter();
    // A former gateway has the address of the gateways. `unlisted` reports it.
    let address = addresses.find(|it| it.split('/').next() != Some(&gateways.address()))?;
    let message =
        format!("{node} serves the address {address}, but the cluster file has no `control-plane`");
    let retire = match files.is_own() {
        true => "run `systemctl disable --now keepalived`".to_owned(),
        false => format!("empty {} and reload keepalived", paths::ADDED),
    };
    let role = vrrp::role(cluster, VipKind::ControlPlane)?;
    let help = format!(
        "add `control-plane: {address}`; or, if nothing uses the address, {retire} on each node with the role `{role}`"
    );
    Some(problem("vip.removed", message).at("").help(help))
}
