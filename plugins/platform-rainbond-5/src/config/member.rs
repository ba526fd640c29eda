//! The nodes that Rainbond runs on, and their roles in Rainbond.

use crate::config::Config;
use crate::config::role::{Role, Roles};
use arcus_sdk::prelude::*;

/// Roles in Rainbond of a node of the file.
pub fn roles(cluster: &Cluster<Config>, node: &Node) -> Roles {
    let mut roles = Roles::new();
    for role in &node.roles {
        match role.as_str() {
            "manage" => roles.insert(Role::Manage),
            "gateway" => roles.insert(Role::Gateway),
            "compute" => roles.insert(Role::Compute),
            _ => false,
        };
    }
    if is_manager(node) {
        // 5.0 has no word for the gateway that runs on every manager.
        match cluster.config.version.gateway_on_every_manager() {
            true => drop(roles.remove(&Role::Gateway)),
            false if managers_are_gateways(cluster) => drop(roles.insert(Role::Gateway)),
            false => {}
        }
    }
    roles
}

/// Whether Rainbond lists a node with the roles of the file.
pub fn has_roles(cluster: &Cluster<Config>, first: &Node, node: &Node, listed: &Roles) -> bool {
    let expected = roles(cluster, node);
    let mut listed = listed.clone();
    // 5.0 may list the gateway of every manager, and 5.1 installs one on the first node.
    let may_be_gateway =
        cluster.config.version.gateway_on_every_manager() || node.name == first.name;
    if may_be_gateway && expected.contains(&Role::Manage) && !expected.contains(&Role::Gateway) {
        listed.remove(&Role::Gateway);
    }
    listed == expected
}

/// Whether the managers are the gateways: if no node has the role `gateway`, and always in 5.0.
fn managers_are_gateways(cluster: &Cluster<Config>) -> bool {
    cluster.config.version.gateway_on_every_manager() || cluster.role("gateway").is_empty()
}

/// Managers, in the order of the file.
pub fn managers(cluster: &Cluster<Config>) -> Vec<&Node> {
    cluster.role("manage")
}

/// All nodes that Rainbond runs on, in the order of the file.
pub fn all(cluster: &Cluster<Config>) -> Vec<&Node> {
    cluster.any_role(&["manage", "gateway", "compute"])
}

/// Nodes that receive traffic from users.
pub fn gateways(cluster: &Cluster<Config>) -> Vec<&Node> {
    let managers = managers_are_gateways(cluster);
    let is = |node: &&Node| node.has_role("gateway") || (managers && is_manager(node));
    cluster.nodes.iter().filter(is).collect()
}

/// All nodes but the first, in the order in which they join: managers, gateways, compute nodes. Shorter addresses come first, because
/// the installer of 5.0 mistakes an address for a longer one that contains it.
pub fn joining<'a>(cluster: &'a Cluster<Config>, first: &Node) -> Vec<&'a Node> {
    let mut nodes: Vec<&Node> = all(cluster)
        .into_iter()
        .filter(|node| node.name != first.name)
        .collect();
    nodes.sort_by_key(|node| {
        let group = match () {
            () if is_manager(node) => 0,
            () if !is_compute(node) => 1,
            () => 2,
        };
        (group, node.address.len())
    });
    nodes
}

pub fn is_manager(node: &Node) -> bool {
    node.has_role("manage")
}

pub fn is_compute(node: &Node) -> bool {
    node.has_role("compute")
}

/// Refuses a node whose roles this patch release of `grctl` cannot add.
pub fn cannot_add(cluster: &Cluster<Config>, new: &[&Node], patch: Option<u32>) -> Option<Problem> {
    let patch = patch?;
    let (node, roles, since) = new.iter().find_map(|node| {
        let roles = roles(cluster, node);
        let since = cluster.config.version.adds_since(&roles);
        (patch < since).then_some((node, roles, since))
    })?;
    let words = cluster.config.version.add_roles(&roles);
    let message = format!(
        "{} has the roles {words}, which `grctl` accepts from 5.1.{since} on; this one is 5.1.{patch}",
        node.name
    );
    let code = match roles.len() {
        1 => "rainbond.gateway-alone",
        _ => "rainbond.roles",
    };
    // Since 5.1.4 a machine can have the role `gateway` only.
    let help = match patch {
        ..4 => "use Rainbond 5.1.6 or later",
        _ => "use Rainbond 5.1.6 or later, or give each role a machine of its own",
    };
    Some(problem(code, message).on(node).help(help))
}
