//! Adds all nodes but the first to Rainbond and installs them: managers one at a time, then the others.

use crate::config::role::Role;
use crate::config::version::Version;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::facts::etcd_cluster::{self, EtcdCluster, Other};
use crate::facts::{etcd, majority};
use crate::steps::nodes::{installer, ready, reinstalled, remove_node, repair, unlisted};
use arcus_sdk::prelude::*;

/// How many compute nodes and gateways are installed at the same time. Each is a run of the installer on the first manager.
fn at_once(version: Version) -> usize {
    if version.greps_inventory() { 1 } else { 4 }
}

/// Refuses nodes whose address in the file has changed. Rainbond cannot change the address of a node.
fn changed_addresses(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    nodes: &[&Node],
) -> Vec<Problem> {
    let Known(listed) = &bootstrap.nodes else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for node in nodes {
        let own = cluster.stable_uuid(&format!("node/{}", node.name));
        if let Some(old) = listed
            .iter()
            .find(|listed| listed.uid == own && listed.ip != node.address)
        {
            let message = format!(
                "{} has the address {} in Rainbond, but {} in the file",
                node.name, old.ip, node.address
            );
            found.push(problem("rainbond.address-moved", message).on(node).help(
                "write the old address, or delete the node from Rainbond (`grctl node down`, then `grctl node delete`) and run `arcus apply` again",
            ));
        }
    }
    found
}

/// Refuses nodes that cannot join, and warns of members that are missing or stopped.
pub fn check(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    facts: &installer::Facts,
    plan: &mut Plan,
) {
    let nodes = member::joining(cluster, bootstrap.node);
    let new = installer::new_nodes(cluster, bootstrap);
    changed_addresses(cluster, bootstrap, &nodes)
        .into_iter()
        .chain(member::cannot_add(cluster, &new, bootstrap.patch))
        .chain(installer::problems(
            cluster,
            bootstrap,
            etcd_cluster,
            &new,
            facts,
        ))
        .for_each(|problem| plan.problem(problem));
    unlisted::plan(cluster, bootstrap, etcd_cluster, plan);
    reinstalled::warn(cluster, bootstrap, etcd_cluster, plan);
    if bootstrap.stage == Stage::Done {
        majority::problem_of_etcd(bootstrap, etcd_cluster)
            .into_iter()
            .for_each(|problem| plan.warn(problem));
    }
}

/// Plans all nodes but the first, which must be healthy before.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    first: &Planned,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let nodes = member::joining(cluster, bootstrap.node);
    let (managers, others): (Vec<&Node>, Vec<&Node>) =
        nodes.into_iter().partition(|node| member::is_manager(node));

    // Repairs come first.
    let mut previous = repair::steps(bootstrap, etcd_cluster, plan)?;
    // Without a majority of etcd, Rainbond calls no node healthy.
    let first = &first.clone().after(&previous);
    previous.push(first.clone());
    let members = add_managers(
        cluster,
        bootstrap,
        etcd_cluster,
        &managers,
        first,
        previous,
        plan,
    );
    let mut ready = vec![first.clone()];
    for node in &managers {
        let refreshed = refresh(bootstrap, node, &members, plan);
        ready.push(joined(cluster, bootstrap, node, plan).after([&refreshed]));
    }
    let mut installed: Vec<Planned> = Vec::new();
    for (number, node) in others.into_iter().enumerate() {
        let mut before = ready.clone();
        before.extend(
            number
                .checked_sub(at_once(cluster.config.version))
                .map(|earlier| installed[earlier].clone()),
        );
        let unlisted =
            reinstalled::delete(cluster, bootstrap, etcd_cluster, node, &mut before, plan);
        let first_manager = unlisted.as_ref().unwrap_or(bootstrap);
        let mut last = install(cluster, first_manager, node, first, &before, plan);
        installed.push(last.clone());
        if member::is_compute(node) {
            last = up(cluster, bootstrap, node, &last, plan);
        }
        joined(cluster, bootstrap, node, plan).after([&last]);
    }
    Ok(())
}

/// Waits until Rainbond reports a node as healthy.
pub fn joined(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    plan: &mut Plan,
) -> Planned {
    plan.wait(
        "joined",
        node,
        [probe::query("nodes", []).on(bootstrap.node)],
        &format!("Rainbond reports {} as running", node.name),
        cluster.config.timeouts.healthy,
    )
    .provides(milestone::PLATFORM_JOINED)
}

/// Whether a manager still has to become a member of etcd.
fn joins_etcd(bootstrap: &BootstrapNode<'_>, etcd_cluster: &EtcdCluster<'_>, node: &Node) -> bool {
    let is_half_joined = etcd_cluster
        .half_joined()
        .iter()
        .any(|(other, _)| other.node.name == node.name);
    // Rainbond or etcd may show no list, and a node may be installed again.
    let has_joined = bootstrap.has_installed(node) || etcd_cluster.has_run(&node.address);
    is_half_joined
        || !has_joined
        || (matches!(etcd_cluster.members, Known(_)) && !etcd_cluster.has(&node.address))
}

/// Installs the managers one at a time. Returns the steps that wait until each is a running member of etcd.
fn add_managers(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    etcd_cluster: &EtcdCluster<'_>,
    managers: &[&Node],
    first: &Planned,
    mut previous: Vec<Planned>,
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut members = Vec::new();
    // Members that the repair removes do not count.
    let mut count = etcd_cluster
        .members
        .known()
        .map_or(1, Vec::len)
        .saturating_sub(etcd_cluster.half_joined().len());
    for node in managers {
        let joins = joins_etcd(bootstrap, etcd_cluster, node);
        let mut before = previous;
        let other = etcd_cluster
            .others
            .iter()
            .find(|other| other.node.name == node.name);
        if let Some(other) = other {
            if joins {
                before = ready::plan(bootstrap, etcd_cluster, other, &before, plan);
            }
            ready::clear(other, joins, plan);
        }
        let is_incomplete = bootstrap.has_installed(node)
            && member::roles(cluster, node).contains(&Role::Gateway)
            && other.is_some_and(Other::has_no_gateway);
        let unlisted =
            reinstalled::delete(cluster, bootstrap, etcd_cluster, node, &mut before, plan);
        let mut last = match &unlisted {
            None if is_incomplete => install_again(cluster, bootstrap, node, &before, plan),
            None => install(cluster, bootstrap, node, first, &before, plan),
            Some(unlisted) => install(cluster, unlisted, node, first, &before, plan),
        }
        .group(etcd_cluster::MEMBERSHIP);
        // Until the second member runs, one of two members is no majority.
        if joins && count == 1 && ready::in_use(bootstrap, etcd_cluster) {
            last = last.disrupts(Disruption::Quorum);
        }
        count += usize::from(joins);
        if member::is_compute(node) {
            last = up(cluster, bootstrap, node, &last, plan);
        }
        // Each member must run before the next one joins. Rainbond may report full health only after the last one.
        let member = wait_for_member(cluster, bootstrap, node, plan).after([&last]);
        members.push(member.clone());
        previous = vec![member];
    }
    members
}

/// Waits until a manager is a running member of etcd.
fn wait_for_member(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    plan: &mut Plan,
) -> Planned {
    let requests = [
        probe::query("nodes", []).on(bootstrap.node),
        probe::reach(node.address.as_str(), 2379).on(bootstrap.node),
        etcd::ask_members(bootstrap.node).on(bootstrap.node),
        probe::query("etcd-health", []).on(node),
    ];
    plan.wait(
        "member",
        node,
        requests,
        &format!("{} is a running member of etcd", node.name),
        cluster.config.timeouts.healthy,
    )
    .group(etcd_cluster::MEMBERSHIP)
}

/// Restarts the agent if it still reports an unhealthy node after a minute. Agents that started with fewer managers may connect only to
/// those.
fn refresh(
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let requests = || {
        [
            probe::query("nodes", []).on(bootstrap.node),
            probe::service("node.service").on(node),
        ]
    };
    let settled = plan
        .wait(
            "settled",
            node,
            requests(),
            &format!(
                "Rainbond reports {} as running, or a minute has passed",
                node.name
            ),
            120,
        )
        .group(etcd_cluster::MEMBERSHIP)
        .after(after);
    plan.command(
        "restart-agent",
        node,
        ["systemctl", "restart", "node.service"],
    )
    .until(requests(), "Rainbond reports the node as running", 120)
    .title("restart Rainbond's agent, which may not know all managers")
    .known(&bootstrap.nodes)
    // Skipped if the node is healthy by then.
    .group(etcd_cluster::MEMBERSHIP)
    .after([&settled])
}

fn install(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    first: &Planned,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let config = &cluster.config;
    let uid = bootstrap.uid(cluster, node);
    let mut before = after.to_vec();
    // Needed for the installation only, which then writes another key.
    if !bootstrap.has_installed(node) {
        let folder = plan.directory("key-folder", node, "/root/.ssh", 0o700);
        let key = file(paths::AUTHORIZED)
            .block("arcus: Rainbond's first node")
            .from_node(bootstrap.node, paths::PUBLIC_KEY)
            .mode(0o600);
        let key = plan
            .file("key", node, key)
            .title(format!("let {} log in by SSH", bootstrap.node.name))
            .after([&folder, first]);
        before.push(key);
    }
    let roles = config.version.add_roles(&member::roles(cluster, node));
    let list = probe::query("nodes", []).on(bootstrap.node);
    // The public key from Rainbond's documents does not work with 5.1, and etcd would store a password in clear text.
    let argv = [
        paths::GRCTL,
        "node",
        "add",
        "--id",
        &uid,
        "--host",
        &node.name,
        "--role",
        &roles,
        "--internal-ip",
        &node.address,
        "--private-key",
        paths::KEY,
    ];
    let added = plan
        .command("add", bootstrap.node, argv)
        .ignore_exit_status()
        .until([list.clone()], format!("Rainbond lists {}", node.name), 30)
        .about(node)
        .title(format!("add {} to Rainbond as {roles}", node.name))
        .known(&bootstrap.nodes)
        .after(&before);
    let mut requests = vec![
        list,
        probe::job(format!("install:{}", node.name)).on(bootstrap.node),
    ];
    if member::is_manager(node) && member::roles(cluster, node).contains(&Role::Gateway) {
        requests.push(probe::service("rbd-gateway.service").on(node));
    }
    let install = plan
        .job(
            "install",
            bootstrap.node,
            [paths::GRCTL, "node", "install", &uid],
        )
        .ignore_exit_status()
        .until(
            requests,
            format!("Rainbond is installed on {}", node.name),
            60,
        )
        .about(node)
        .title(format!("install Rainbond on {}", node.name))
        .timeout_s(config.timeouts.install)
        .known(&bootstrap.nodes)
        .after([&added]);
    installer::after_others(cluster, node, install)
}

/// Deletes the record of a manager whose gateway was not installed, so that the next round installs the node again. Rainbond refuses
/// to delete it while its agent reports.
fn install_again(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let stopped = plan
        .service("agent-stop", node, "node.service")
        .stopped()
        .title("stop Rainbond's agent: the installation of the gateway failed")
        .after(after);
    let deleted = remove_node::delete(cluster, bootstrap, node, &[stopped], plan);
    let why = format!("the failed installation of {} is removed", node.name);
    let added = plan
        .deferred("add", bootstrap.node, &why, &["command"])
        .about(node)
        .title(format!("add {} to Rainbond again", node.name))
        .after([&deleted]);
    plan.deferred("install", bootstrap.node, &why, &["job"])
        .about(node)
        .title(format!("install Rainbond on {} again", node.name))
        .after([&added])
}

/// Lets Kubernetes place applications on an installed compute node.
fn up(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    node: &Node,
    after: &Planned,
    plan: &mut Plan,
) -> Planned {
    plan.command(
        "up",
        bootstrap.node,
        [paths::GRCTL, "node", "up", &bootstrap.uid(cluster, node)],
    )
    .ignore_exit_status()
    .until(
        [probe::query("nodes", []).on(bootstrap.node)],
        format!("{} accepts applications", node.name),
        cluster.config.timeouts.healthy,
    )
    .about(node)
    .title(format!("start to place applications on {}", node.name))
    .known(&bootstrap.nodes)
    .after([after])
}
