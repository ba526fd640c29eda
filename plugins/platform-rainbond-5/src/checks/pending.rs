//! What `arcus status` reports: a lost majority, joins that failed, and managers that still have to join.

use crate::config::{Config, member};
use crate::facts::bootstrap::{self, Stage};
use crate::facts::{etcd_cluster, majority};
use crate::steps::nodes::reinstalled;
use arcus_sdk::prelude::*;

/// The most urgent problem comes first.
pub fn find(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
    let bootstrap = bootstrap::find(cluster)?;
    let mut found = Vec::new();
    if bootstrap.stage != Stage::Done {
        if bootstrap.stage == Stage::Running {
            found.push(
                problem(
                    "rainbond.init-runs",
                    format!("Rainbond is being installed on {}", bootstrap.node.name),
                )
                .help("`arcus apply` shows its progress and continues afterwards"),
            );
        }
        return Ok(found);
    }
    let etcd_cluster = etcd_cluster::read(cluster, &bootstrap);
    found.extend(majority::problem_of_etcd(&bootstrap, &etcd_cluster));
    if etcd_cluster.starts_alone() {
        let message = format!(
            "etcd on {} will forget all other members at its next start",
            bootstrap.node.name
        );
        found.push(
            problem("rainbond.starts-alone", message)
                .on(bootstrap.node)
                .help("run `arcus repair`"),
        );
    }
    for (other, _) in etcd_cluster.half_joined() {
        if reinstalled::is_reinstalled(&bootstrap, &etcd_cluster, other.node) {
            found.push(reinstalled::problem_of(other.node));
            continue;
        }
        let lost = if etcd_cluster.healthy == Known(false) {
            ": etcd has no majority, and nothing can be changed"
        } else {
            ""
        };
        let message = format!(
            "{} was registered as a member of etcd, but does not run{lost}",
            other.node.name
        );
        found.push(
            problem("rainbond.half-joined", message)
                .on(other.node)
                .help("`arcus repair` removes it from etcd"),
        );
    }
    let Known(members) = &etcd_cluster.members else {
        return Ok(found);
    };
    let wanted = member::managers(cluster).len();
    let (have, tolerated) = (members.len(), members.len().saturating_sub(1) / 2);
    if have == 2 {
        let message =
            format!("etcd has 2 members and tolerates no failure; the file has {wanted} managers");
        found
            .push(problem("rainbond.half-way", message).help("run `arcus apply` to add the third"));
    } else if have < wanted {
        let message = format!(
            "{have} of {wanted} managers are members of etcd, which tolerates {tolerated} failures"
        );
        found.push(
            problem("rainbond.managers-missing", message)
                .help("run `arcus apply` to add the others"),
        );
    }
    Ok(found)
}
