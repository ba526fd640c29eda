//! Machines that were reinstalled, but that Rainbond or etcd still lists. The old member is removed, then the node is
//! installed like a new one. The operator must accept that.

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::BootstrapNode;
use crate::facts::etcd_cluster::EtcdCluster;
use arcus_sdk::prelude::*;

/// Seconds until Rainbond notices that a node no longer reports.
const NOTICES_S: u32 = 180;

/// Whether a node that once ran in the cluster has none of the software. A member of etcd that never ran has no data.
pub fn is_reinstalled(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    node: &Node,
) -> bool {
    let is_member = bootstrap.has_installed(node) || etcd_cluster.has_run(&node.address);
    etcd_cluster.bare.contains(&node.name) && is_member
}

/// What the operator must know before accepting it.
pub fn problem_of(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!(
        "{name} belongs to the cluster, but the machine has none of Rainbond's software; perhaps it was reinstalled, or a disk is missing"
    );
    problem("rainbond.reinstalled", message).on(node).help(format!(
        "`arcus apply --accept data-loss:{name}` removes the old member and installs the node again; if a disk is missing, mount it instead"
    ))
}

/// Warns of all of them.
pub fn warn(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    plan: &mut Plan,
) {
    for node in member::joining(cluster, bootstrap.node) {
        if is_reinstalled(bootstrap, etcd_cluster, node) {
            plan.warn(problem_of(node));
        }
    }
}

/// Deletes Rainbond's record of a reinstalled node after the steps in `before`, and adds that step to them. Returns the
/// first manager without its list of nodes: what is planned from it is only known after the deletion.
pub fn delete<'a>(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'a>,
    etcd_cluster: &EtcdCluster<'_>,
    node: &Node,
    before: &mut Vec<Planned>,
    plan: &mut Plan,
) -> Option<BootstrapNode<'a>> {
    if !is_reinstalled(bootstrap, etcd_cluster, node) {
        return None;
    }
    let list = || [probe::query("nodes", []).on(bootstrap.node)];
    let name = &node.name;
    // Rainbond refuses to delete a node that reported a moment ago.
    let gone = plan
        .wait(
            "agent-silent",
            node,
            list(),
            &format!("Rainbond notices that {name} does not run"),
            NOTICES_S,
        )
        .after(before.iter());
    let uid = bootstrap.uid(cluster, node);
    let deleted = plan
        .command(
            "delete",
            bootstrap.node,
            [paths::GRCTL, "node", "delete", &uid],
        )
        .ignore_exit_status()
        .until(list(), format!("Rainbond does not list {name}"), 30)
        .about(node)
        .title(format!("delete the old record of {name} in Rainbond"))
        .known(&bootstrap.nodes)
        .disrupts(Disruption::Data)
        .after([&gone]);
    before.push(deleted);
    let why = format!("the old record of {name} is deleted");
    Some(BootstrapNode {
        nodes: Unknown(problem("rainbond.reinstalled", why)),
        stage: bootstrap.stage.clone(),
        regions: bootstrap.regions.clone(),
        ..*bootstrap
    })
}
