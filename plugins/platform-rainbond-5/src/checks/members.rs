//! Checks what Rainbond and etcd report about their nodes and services.

use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::etcd_cluster::EtcdCluster;
use crate::facts::grctl::{self, Health, Listed};
use crate::facts::installed::InstalledSettings;
use crate::steps::nodes::unlisted;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Seconds by which Rainbond's reports may be late. Its checks run every 5 to 20 s and tolerate three errors.
const REPORTS_LATE_S: u32 = 90;

/// Checks that Rainbond is installed, and that it has the nodes of the file and no others.
pub fn check_nodes(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    settings: &InstalledSettings,
    checks: &mut Checks,
) {
    let mark = checks.on(bootstrap.node, "initialised");
    match &bootstrap.stage {
        Stage::Done => mark.passed(format!("{} exists", paths::MARK)),
        Stage::Unknown(problem) => mark.unanswered(problem),
        Stage::Running => mark.pending(cluster.config.timeouts.init, "the installation is running"),
        Stage::Bare => mark.failed(format!("{} does not exist", paths::MARK)),
    }
    for node in member::all(cluster) {
        let check = checks.on(node, "member");
        // The list may be a minute old, so the agent on the node is checked, too.
        match (&settings.of(node).agent_unit, &bootstrap.nodes) {
            (Known(Some(agent)), Known(nodes)) if agent.active => {
                check.is(membership(cluster, bootstrap.node, node, nodes))
            }
            (Known(Some(agent)), Unknown(problem)) if agent.active => check.unanswered(problem),
            (Known(_), _) => check.failed("Rainbond's agent, node.service, does not run"),
            (Unknown(problem), _) => check.unanswered(problem),
        }
    }
    checks
        .of_cluster("unlisted")
        .evaluate(&bootstrap.nodes, |nodes| unlisted_nodes(cluster, nodes));
}

pub fn check_etcd_members(
    cluster: &Cluster<Config>,
    etcd_cluster: &EtcdCluster<'_>,
    checks: &mut Checks,
) {
    checks
        .of_cluster("unlisted-members")
        .evaluate(&etcd_cluster.members, |members| {
            let unlisted = unlisted::members(cluster, etcd_cluster);
            let missing: Vec<&str> = member::managers(cluster)
                .into_iter()
                .filter(|node| !etcd_cluster.has(&node.address))
                .map(|node| node.name.as_str())
                .collect();
            match (unlisted.is_empty(), missing.is_empty()) {
                (true, true) => passed(format!("{} members", members.len())),
                (false, _) => failed(format!(
                    "etcd has {}: `arcus plan` shows what to do",
                    unlisted.join(", ")
                )),
                (true, false) => failed(format!(
                    "{} is missing in etcd: run `arcus apply`",
                    missing.join(", ")
                ))
                .help("run `arcus apply`"),
            }
        });
}

pub fn check_health(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    output: Observed<Output>,
    checks: &mut Checks,
) {
    let health = match output {
        Known(output) => match grctl::health(&output) {
            Ok(health) => Known(health),
            Err(why) => Unknown(problem("rainbond.api-silent", why).on(bootstrap.node)),
        },
        Unknown(problem) => Unknown(problem),
    };
    checks
        .of_cluster("cluster-status")
        .evaluate(&health, |health| status(cluster, &bootstrap.nodes, health));
    checks.of_cluster("services").evaluate(&health, services);
}

fn membership(cluster: &Cluster<Config>, first: &Node, node: &Node, nodes: &[Listed]) -> Finding {
    let Some(listed) = grctl::at(nodes, &node.address) else {
        return failed(format!("Rainbond does not list {}", node.address));
    };
    if !member::has_roles(cluster, first, node, &listed.roles) {
        return failed(format!(
            "it has the roles {} in Rainbond",
            listed.roles_text
        )).help("write these roles in the cluster file; `arcus plan` shows how to change the roles of a node");
    }
    match listed.status.word.as_str() {
        _ if listed.status.is_good() => passed(format!("running as {}", listed.roles_text)),
        "running" if listed.status.has("unschedulable") => {
            failed(format!("{}: it gets no applications", listed.status))
        }
        "running" | "unknown" | "offline" | "install_success" => {
            pending(REPORTS_LATE_S, listed.status.to_string())
        }
        _ => failed(listed.status.to_string()),
    }
}

fn unlisted_nodes(cluster: &Cluster<Config>, nodes: &[Listed]) -> Finding {
    let unlisted_nodes: Vec<String> = unlisted::nodes(cluster, nodes)
        .into_iter()
        .map(unlisted::named)
        .collect();
    match unlisted_nodes.is_empty() {
        true => passed(format!("{} nodes", nodes.len())),
        false => failed(format!(
            "Rainbond has {}: `arcus plan` shows what to do",
            unlisted_nodes.join("; ")
        )),
    }
}

fn status(cluster: &Cluster<Config>, nodes: &Observed<Vec<Listed>>, health: &Health) -> Finding {
    let status = match health.message.is_empty() {
        true => health.status.clone(),
        false => format!("{}: {}", health.status, health.message),
    };
    match health.status.as_str() {
        "healthy" => passed(status),
        "unavailable"
            if member::all(cluster)
                .iter()
                .all(|node| !member::is_compute(node)) =>
        {
            warned(format!("{status}; this is normal without a compute node"))
        }
        "unavailable"
            if cluster.config.version.miscounts_roles()
                && nodes.is_known_and(|nodes| nodes.iter().all(|node| node.status.is_good())) =>
        {
            warned(format!(
                "{status}; all nodes are running, but this version does not count nodes with two roles"
            ))
        }
        "unhealthy" | "unavailable" => pending(REPORTS_LATE_S, status),
        _ => failed(format!("{status}: unknown status")),
    }
}

fn services(health: &Health) -> Finding {
    if health.services == 0 {
        return failed("Rainbond reports no services");
    }
    let unhealthy: Vec<String> = health
        .unhealthy
        .iter()
        .map(|(name, count, why)| format!("{name} {count} {why}").trim_end().to_owned())
        .collect();
    match unhealthy.is_empty() {
        true => passed(format!("{} services", health.services)),
        false => pending(REPORTS_LATE_S, unhealthy.join("; ")),
    }
}
