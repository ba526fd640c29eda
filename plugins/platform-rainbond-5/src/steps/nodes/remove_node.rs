//! Removes a node: moves its applications away, checks the others without it, stops its services, and deletes its record.

use crate::config::role::Role;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{self, BootstrapNode, Stage};
use crate::facts::etcd;
use crate::facts::etcd_cluster::{self, EtcdCluster};
use crate::facts::grctl::{self, Listed};
use arcus_sdk::prelude::*;

/// Services on nodes that are not managers. The agent comes first, because it restarts the others.
const UNITS: [&str; 9] = [
    "node.service",
    "kubelet.service",
    "rbd-gateway.service",
    "rbd-dns.service",
    "calico.service",
    "flannel.service",
    "etcd-proxy.service",
    "kube-proxy.service",
    "docker.service",
];
/// Time limit in seconds. Rainbond notices after a minute that an agent is silent.
const SILENT_AFTER_S: u32 = 180;

/// Plans the removal. `Err`: the node must stay, or has to be removed by hand.
pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    if !member::all(cluster)
        .iter()
        .any(|other| other.name == node.name)
    {
        return Ok(());
    }
    let bootstrap = bootstrap::find(cluster)?;
    if let Stage::Unknown(problem) = &bootstrap.stage {
        return Err(problem.clone().into());
    }
    let nodes = match (&bootstrap.stage, &bootstrap.nodes) {
        (Stage::Done, Known(nodes)) => nodes,
        (Stage::Done, Unknown(problem)) => return Err(problem.clone().into()),
        _ => {
            return Err(
                problem("rainbond.not-installed", "Rainbond is not installed")
                    .help("delete the node from the file")
                    .into(),
            );
        }
    };
    let listed = grctl::at(nodes, &node.address);
    if let Some(problem) = refusal(cluster, &bootstrap, nodes, node) {
        return Err(problem.into());
    }
    let list = || [probe::query("nodes", []).on(bootstrap.node)];
    let mut before = Vec::new();
    if listed
        .is_some_and(|listed| listed.roles.contains(&Role::Compute) && listed.status.is_installed())
    {
        before.push(move_applications(cluster, &bootstrap, node, plan));
    }
    let healthy = plan
        .wait(
            "others-healthy",
            node,
            list(),
            &format!("all other nodes are healthy without {}", node.name),
            cluster.config.timeouts.healthy,
        )
        .after(&before);
    before.push(healthy);
    let units = cluster.ask_node(node, UNITS.map(probe::service));
    for (unit, observed) in UNITS.into_iter().zip(units) {
        if observed.is_known_and(|fact| {
            fact.as_ref()
                .is_some_and(|fact| fact.active || fact.enabled)
        }) {
            let stopped = plan
                .service("stop", node, unit)
                .of(unit)
                .stopped()
                .disabled()
                .title(format!("stop {unit}"))
                .after(&before);
            before.push(stopped);
        }
    }
    if listed.is_some() {
        delete(cluster, &bootstrap, node, &before, plan);
    }
    Ok(())
}

/// Why a node must stay: it is a manager, or the last node of its kind.
fn refusal(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    nodes: &[Listed],
    node: &Node,
) -> Option<Problem> {
    let listed = grctl::at(nodes, &node.address);
    if member::is_manager(node) {
        let etcd_cluster = etcd_cluster::read(cluster, bootstrap);
        let how = listed.map_or_else(
            || "Rainbond does not list it, so delete it from the file".to_owned(),
            |listed| by_hand(bootstrap, &etcd_cluster, listed),
        );
        let message = format!(
            "{} is a manager; removing one puts the majority at risk, so Arcus does not do it",
            node.name
        );
        return Some(
            problem("rainbond.manager-stays", message)
                .on(node)
                .help(how),
        );
    }
    let why = last_of_its_kind(nodes, listed?)?;
    let help = "add another node with this role first";
    Some(problem("rainbond.last-one", why).on(node).help(help))
}

/// Moves the applications of a compute node to others.
fn move_applications(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    plan: &mut Plan,
) -> Planned {
    let uid = bootstrap.uid(cluster, node);
    let list = || [probe::query("nodes", []).on(bootstrap.node)];
    let cordoned = plan
        .command(
            "cordon",
            bootstrap.node,
            [paths::GRCTL, "node", "cordon", &uid],
        )
        .ignore_exit_status()
        .until(
            list(),
            format!("{} gets no new applications", node.name),
            60,
        )
        .about(node)
        .title(format!("stop placing applications on {}", node.name));
    let local = cluster.ask_one(node, probe::directory(paths::LOCAL));
    let down = plan
        .command("down", bootstrap.node, [paths::GRCTL, "node", "down", &uid])
        .ignore_exit_status()
        .until(list(), format!("{} runs no applications", node.name), 120)
        .about(node)
        .title(format!(
            "move the applications of {} to other nodes",
            node.name
        ))
        .after([&cordoned]);
    match &local {
        Known(None) => down,
        Known(Some(kept)) if kept.entries == 0 => down,
        // Local files stay behind. If the node does not answer, assume that there are some.
        _ => down.disrupts(Disruption::Data).title(format!(
            "move the applications of {} to other nodes, without their files in {}",
            node.name,
            paths::LOCAL
        )),
    }
}

/// Deletes the record of a node whose agent is stopped by these steps.
pub fn delete(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let list = || [probe::query("nodes", []).on(bootstrap.node)];
    let expect = format!("Rainbond reports that {} does not run", node.name);
    let gone = plan
        .wait("agent-silent", node, list(), &expect, SILENT_AFTER_S)
        .after(after);
    let uid = bootstrap.uid(cluster, node);
    plan.command(
        "delete",
        bootstrap.node,
        [paths::GRCTL, "node", "delete", &uid],
    )
    .ignore_exit_status()
    .until(list(), format!("Rainbond does not list {}", node.name), 30)
    .about(node)
    .title(format!("delete {} from Rainbond", node.name))
    .after([&gone])
}

fn last_of_its_kind(nodes: &[Listed], leaving: &Listed) -> Option<String> {
    let good = |role: Role| {
        nodes.iter().any(|node| {
            node.uid != leaving.uid && node.roles.contains(&role) && node.status.is_in_service()
        })
    };
    if leaving.roles.contains(&Role::Compute) && !good(Role::Compute) {
        return Some(format!(
            "{} is the last compute node in service, so no node could run its applications",
            leaving.host
        ));
    }
    if leaving.roles.contains(&Role::Gateway) && !good(Role::Gateway) {
        return Some(format!(
            "{} is the last gateway in service, so no traffic would arrive",
            leaving.host
        ));
    }
    None
}

/// Commands for removing a manager by hand, with the real values.
pub fn by_hand(
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    listed: &Listed,
) -> String {
    let id = etcd_cluster
        .members
        .known()
        .and_then(|members| members.iter().find(|member| member.is(&listed.ip)))
        .map_or_else(
            || "ID (see `etcdctl member list`)".to_owned(),
            etcd::Member::hex,
        );
    let all = etcd_cluster.members.known().map_or(0, Vec::len);
    let left = match all {
        0 => String::new(),
        1 => return "it is the only manager, so the cluster cannot work without it".into(),
        all => format!(
            " ({} members remain, of which {} may fail)",
            all - 1,
            (all - 2) / 2
        ),
    };
    let host = if listed.host.is_empty() {
        &listed.ip
    } else {
        &listed.host
    };
    let tool = if listed.ip == bootstrap.node.address {
        "another manager; the console, its database and the playbooks are on this node, so move them first".to_owned()
    } else {
        bootstrap.node.name.clone()
    };
    format!(
        "1. on {tool}: `etcdctl member remove {id}`{left}; 2. on {host}: `systemctl disable --now node etcd`, then `umount {shared}`; 3. on the first manager, after a minute: `grctl node down {uid}`, `grctl node delete {uid}`; 4. delete the keys with {ip} that `etcdctl get --prefix /rainbond/endpoint` shows; 5. add another manager, because their number must be odd",
        shared = paths::SHARED,
        uid = listed.uid,
        ip = listed.ip,
    )
}

/// Evaluates `cordon`.
pub fn is_cordoned(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match grctl::own_row(case)? {
        Some(own) if own.status.is_in_service() && !own.status.has("unschedulable") => {
            unmet("the node is still schedulable")
        }
        _ => met(),
    }
}

/// Evaluates `down`.
pub fn is_down(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match grctl::own_row(case)? {
        Some(own) if own.status.word == "running" => unmet(format!("the node is {}", own.status)),
        _ => met(),
    }
}

/// Evaluates `others-healthy`.
pub fn are_healthy(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (node, nodes) = (case.node()?, grctl::nodes_of(case)?);
    match nodes.iter().find(|other| {
        other.ip != node.address && other.status.is_installed() && !other.status.is_good()
    }) {
        Some(other) => unmet(format!("{} is {}", other.host, other.status)),
        None => met(),
    }
}

/// Evaluates `agent-silent`.
pub fn is_silent(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match grctl::own_row(case)? {
        Some(own) if own.status.word == "running" => {
            unmet(format!("the node is still {}", own.status))
        }
        _ => met(),
    }
}

/// Evaluates `delete`.
pub fn is_deleted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match grctl::own_row(case)? {
        Some(own) => unmet(format!("the node is {}", own.status)),
        None => met(),
    }
}
