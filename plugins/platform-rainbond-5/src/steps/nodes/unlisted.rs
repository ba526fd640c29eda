//! Nodes and etcd members that are not in the file. Arcus reports them in every plan and never changes them.

use crate::config::role::Role;
use crate::config::{Config, member};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::etcd_cluster::EtcdCluster;
use crate::facts::grctl::{self, Listed};
use crate::steps::nodes::remove_node;
use arcus_sdk::prelude::*;

/// Nodes that Rainbond has and the file has not.
pub fn nodes<'n>(cluster: &Cluster<Config>, nodes: &'n [Listed]) -> Vec<&'n Listed> {
    nodes
        .iter()
        .filter(|listed| {
            !member::all(cluster)
                .iter()
                .any(|node| node.address == listed.ip)
        })
        .collect()
}

/// Members of etcd that are not managers in the file, as `ID at ADDRESS`.
pub fn members(cluster: &Cluster<Config>, etcd_cluster: &EtcdCluster<'_>) -> Vec<String> {
    let managers = member::managers(cluster);
    let Known(members) = &etcd_cluster.members else {
        return Vec::new();
    };
    let unlisted = members
        .iter()
        .filter(|member| !managers.iter().any(|node| member.is(&node.address)));
    unlisted
        .map(|member| format!("{} at {}", member.hex(), member.place()))
        .collect()
}

/// A node for messages.
pub fn named(listed: &Listed) -> String {
    let host = if listed.host.is_empty() {
        "a node"
    } else {
        &listed.host
    };
    format!(
        "{host} at {} ({}, {})",
        listed.ip, listed.roles_text, listed.status
    )
}

/// Warns of nodes that are missing in the file. Refuses missing managers and changed roles.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    plan: &mut Plan,
) {
    if let Known(nodes) = &bootstrap.nodes {
        for listed in self::nodes(cluster, nodes) {
            if listed.roles.contains(&Role::Manage) {
                plan.problem(
                    problem(
                        "rainbond.manager-left-out",
                        format!(
                            "Rainbond has the manager {}, but the file does not",
                            named(listed)
                        ),
                    )
                    .help(format!(
                        "add it to the file again, or remove it by hand: {}",
                        remove_node::by_hand(bootstrap, etcd_cluster, listed)
                    )),
                );
            } else if let Some(node) = cluster.nodes.iter().find(|node| node.address == listed.ip) {
                plan.problem(changed(node, listed, "with no role in Rainbond"));
            } else {
                plan.warn(
                    problem("rainbond.unlisted-node", format!("Rainbond has {}, which is not in the file; Arcus does not change it", named(listed)))
                        .help("add it to the file again; to remove it, then run `arcus node remove NAME` and delete its line"),
                );
            }
        }
        for node in member::all(cluster) {
            roles(cluster, bootstrap, nodes, node)
                .into_iter()
                .for_each(|problem| plan.problem(problem));
        }
    }
    let unlisted = members(cluster, etcd_cluster);
    // Members that Rainbond lists are already reported above.
    let listed = |text: &String| {
        bootstrap.nodes.is_known_and(|nodes| {
            self::nodes(cluster, nodes)
                .iter()
                .any(|node| text.ends_with(&format!(" at {}", node.ip)))
        })
    };
    for member in unlisted.iter().filter(|member| !listed(member)) {
        plan.warn(
            problem("rainbond.unlisted-member", format!("etcd has the member {member}, which is not a manager in the file, but counts for the majority"))
                .on(bootstrap.node)
                .help(removal(cluster, bootstrap, etcd_cluster, member)),
        );
    }
}

/// How to remove a member. It can be a manager of the file under another address, unless etcd lists all of them.
fn removal(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    member: &str,
) -> String {
    let missing = member::managers(cluster)
        .into_iter()
        .find(|node| !etcd_cluster.has(&node.address));
    match missing {
        Some(node) => format!(
            "find out which machine it is: it can be {}, which etcd does not list as {}",
            node.name, node.address
        ),
        None => format!(
            "if that machine is gone for good, run on {}: `etcdctl member remove {}`",
            bootstrap.node.name,
            member.split(' ').next().unwrap_or_default()
        ),
    }
}

/// Refuses changed roles of an installed node. Rainbond has no command for that.
fn roles(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    nodes: &[Listed],
    node: &Node,
) -> Option<Problem> {
    let listed = grctl::at(nodes, &node.address).filter(|listed| listed.status.is_installed())?;
    if member::has_roles(cluster, bootstrap.node, node, &listed.roles) {
        return None;
    }
    let roles = member::roles(cluster, node);
    let wanted = format!("with {}", cluster.config.version.add_roles(&roles));
    Some(changed(node, listed, &wanted))
}

fn changed(node: &Node, listed: &Listed, wanted: &str) -> Problem {
    let message = format!(
        "{} has the roles {} in Rainbond, but the file has it {wanted}: Arcus does not change roles of installed nodes",
        node.name, listed.roles_text
    );
    problem("rainbond.role-changed", message).on(node).help(format!(
        "write the old roles; or write them, run `arcus node remove {}`, reinstall the machine, and add it with the new roles",
        node.name
    ))
}
