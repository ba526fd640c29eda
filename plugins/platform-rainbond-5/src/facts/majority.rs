//! Whether etcd has a majority, and how many more members may fail. Arcus reports a stopped member in every plan and in `status`, but never
//! removes it.

use crate::facts::bootstrap::BootstrapNode;
use crate::facts::etcd_cluster::{EtcdCluster, Other};
use arcus_sdk::prelude::*;

/// The problem of etcd, if a member does not answer. Members that never joined are in [`EtcdCluster::half_joined`].
pub fn problem_of_etcd(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
) -> Option<Problem> {
    if !etcd_cluster.half_joined().is_empty() {
        return None;
    }
    let lost = etcd_cluster.healthy == Known(false);
    let Known(members) = &etcd_cluster.members else {
        let silent = format!(
            "etcd on {} does not answer, so nothing can be changed and its members are unknown",
            bootstrap.node.name
        );
        return lost.then(|| {
            problem("rainbond.etcd-silent", silent)
                .on(bootstrap.node)
                .help(start(&[&bootstrap.node.name]))
        });
    };
    let is_down = |other: &&Other<'_>| {
        etcd_cluster.has_run(&other.node.address)
            && matches!(other.facts.reached, Known(_))
            && !other.runs()
    };
    let down: Vec<&str> = etcd_cluster
        .others
        .iter()
        .filter(is_down)
        .map(|other| other.node.name.as_str())
        .collect();
    let (all, left) = (members.len(), members.len() - down.len());
    let names = down.join(" and ");
    if lost {
        let which = if down.is_empty() {
            String::new()
        } else {
            format!("; {} cannot reach {names}", bootstrap.node.name)
        };
        let message = format!(
            "etcd has no majority of its {all} members: applications run, but nothing can be changed{which}"
        );
        return Some(
            problem("rainbond.no-majority", message).help(if down.is_empty() {
                start(&["the other managers"])
            } else {
                start(&down)
            }),
        );
    }
    if down.is_empty() {
        return None;
    }
    let message = format!(
        "etcd on {names} does not answer: {left} of {all} members run, and {} more may fail",
        left.saturating_sub(all / 2 + 1)
    );
    Some(problem("rainbond.member-down", message).help(start(&down)))
}

fn start(nodes: &[&str]) -> String {
    format!(
        "switch the machine on, or run `systemctl start etcd` on {}; `journalctl -u etcd` shows why it stopped",
        nodes.join(" and ")
    )
}
