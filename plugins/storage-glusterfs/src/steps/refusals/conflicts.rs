//! Reports what conflicts with the desired state: other pools, volumes, bricks and mounts.

use crate::config::layout::{Layout, Purpose};
use crate::config::{Config, shards};
use crate::facts::change::{self, Change};
use crate::facts::identity::Identity;
use crate::facts::mounts::{self, is_ours};
use crate::facts::pool::Peer;
use crate::facts::state::{Existence, State};
use crate::facts::status;
use crate::facts::volume::Volume;
use crate::steps::refusals::{places, role, sharding};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Adds a problem for each conflict, and warnings of risks.
pub fn report(cluster: &Cluster<Config>, states: &[State], plan: &mut Plan) {
    states.iter().for_each(|state| report_volume(state, plan));
    report_pools(&states[0], plan);
    report_replaced(cluster, states, plan);
    for state in states {
        places::report(cluster, state, plan);
        report_clients(cluster, state, plan);
    }
    sharding::report(cluster, states, plan);
    warn_of_risks(&states[0], plan);
}

/// Reports a volume with other bricks.
fn report_volume(state: &State, plan: &mut Plan) {
    let (identity, layout) = (&state.identity, state.layout);
    let mut reported = BTreeSet::new();
    for server in &state.servers {
        let can_change =
            |it| state.change.is_some() && Change::find(it, identity, layout).is_some();
        if let Some(volume) = server.volume().filter(|it| !can_change(it)) {
            let differences = volume.differences(identity, layout);
            // All members of a pool give the same answer: report it once.
            if !differences.is_empty() && reported.insert(differences.clone()) {
                let problem = differs(layout, identity, volume, &differences);
                plan.problem(problem.on(server.node));
            }
        }
    }
}

/// Refuses to replace a machine that runs. The fence of the new cluster file does not cover its bricks.
fn report_replaced(cluster: &Cluster<Config>, states: &[State], plan: &mut Plan) {
    let moved = states
        .iter()
        .flat_map(|it| &it.change)
        .flat_map(|it| &it.moved);
    let (peers, mut seen) = (states[0].driver().known_peers(), BTreeSet::new());
    for (old, new) in moved.filter(|(old, _)| seen.insert(&old.host)) {
        let sign = if peers
            .iter()
            .any(|it| it.uuid == old.uuid && it.is_connected())
        {
            "which still runs".into()
        } else if let Some(user) = connected_to(cluster, &states[0], &old.host) {
            format!("whose bricks still serve {user}")
        } else {
            continue;
        };
        let message = format!(
            "{} replaces the storage node {}, {sign}",
            new.node, old.host
        );
        let help = "run `arcus node remove OLD-NAME`, which waits for healing and stops its bricks, then `arcus apply`; if both have the same name, write the old address for the first command; if you have just switched it off, try again in a minute";
        plan.problem(problem("gluster.old-node-runs", message).help(help));
    }
}

/// A node that uses a brick on this host. Bricks outlive their glusterd, but new clients need it to find their ports.
fn connected_to(cluster: &Cluster<Config>, state: &State, host: &str) -> Option<String> {
    let clients = state.clients.iter().map(|it| it.node);
    let servers = state.servers.iter().map(|it| it.node);
    let nodes = servers.chain(clients.filter(|it| !it.has_role("storage")));
    let seen = cluster.ask_each(nodes, status::ask_connected(host));
    seen.into_iter()
        .find_map(|(node, is_connected)| is_connected.then_some(node))
}

/// Reports nodes in other pools.
fn report_pools(state: &State, plan: &mut Plan) {
    let (identity, driver) = (&state.identity, state.driver());
    for server in &state.servers {
        if server.repair.is_known_and(Option::is_some) {
            plan.problem(half_repaired(server.node));
            continue;
        }
        let Known(Some(own)) = &driver.peers else {
            continue;
        };
        let no_peers = Vec::new();
        let peers = match &server.peers {
            Known(peers) => peers.as_ref().unwrap_or(&no_peers),
            Unknown(_) => continue,
        };
        let together = server.node.name == driver.node.name
            || peers.is_empty()
            || peers.iter().any(|peer| identity.is(peer, driver.node))
            || own.iter().any(|peer| identity.is(peer, server.node));
        if own.iter().any(|peer| identity.is(peer, server.node))
            && server.knows_peers == Known(false)
        {
            plan.problem(reinstalled(server.node));
        }
        if !together {
            let names: Vec<&str> = peers
                .iter()
                .filter_map(|peer| peer.names.first().map(String::as_str))
                .collect();
            let message = format!(
                "{} is in a different pool from {}; its peers are {}",
                server.node.name,
                driver.node.name,
                names.join(", ")
            );
            let help = "Arcus does not merge pools: remove the node from the cluster file; `gluster volume list` on it shows whether its pool has data";
            plan.problem(
                problem("gluster.two-pools", message)
                    .on(server.node)
                    .help(help),
            );
        }
    }
}

/// Reports nodes that mount something else, or whose role has changed.
fn report_clients(cluster: &Cluster<Config>, state: &State, plan: &mut Plan) {
    let Some(shared) = shared::attached(cluster) else {
        return;
    };
    let (layout, identity) = (state.layout, &state.identity);
    let volume = state.servers.iter().find_map(|server| server.volume());
    for client in &state.clients {
        let found = client.mounts.known().and_then(|mounts| {
            other_mount(
                layout,
                identity,
                client.node,
                layout.target(shared),
                mounts,
                volume,
            )
        });
        if let Some(problem) = found {
            plan.problem(problem);
        }
    }
    if state.existence == Existence::Exists && layout.purpose == Purpose::Shared {
        // A node that is being repaired gets its mount last.
        let nodes = state
            .servers
            .iter()
            .filter(|it| !it.lacks_state())
            .map(|it| it.node);
        let keepers: Vec<&Node> = nodes
            .filter(|node| layout.on(node).any(|it| !state.is_new(it)))
            .collect();
        role::changed(cluster, identity, layout, shared, &state.clients, &keepers)
            .into_iter()
            .for_each(|problem| plan.problem(problem));
    }
}

/// Reports a machine that lost its place in the pool. gluster would refuse it as a new peer.
fn reinstalled(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!(
        "{name} is in the GlusterFS pool, but its own glusterd knows no pool; perhaps the machine was reinstalled"
    );
    problem("gluster.reinstalled", message).on(node).help(format!("mount the disk of its brick, then restore its place: `arcus repair --accept data-loss:{name}`"))
}

fn half_repaired(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!("the repair of {name} is not finished");
    let help = format!("continue it: `arcus repair --accept data-loss:{name}`");
    problem("gluster.reinstalled", message).on(node).help(help)
}

fn warn_of_risks(state: &State, plan: &mut Plan) {
    if !state.layout.has_majority() {
        let message = "two copies without an arbiter: if the two nodes lose contact, both accept writes and files can be lost";
        plan.warn(
            problem("gluster.split-brain-risk", message)
                .at("/accept-split-brain-risk")
                .help("add a third storage node as `arbiter`"),
        );
    }
    let identity = &state.identity;
    if let Some(volume) = state.driver().volume()
        && state.change.is_none()
        && identity.is_certain
        && volume.differences(identity, state.layout).is_empty()
    {
        let message =
            "the volume has other replica sets than the cluster file, so a fence can miss a set";
        let help = format!("write {}", change::written(volume, identity));
        plan.warn(problem("gluster.sets-differ", message).help(help));
    }
    let names = unlisted(identity, state.driver().known_peers());
    for name in names.iter().filter(|it| !identity.is_former(it)) {
        let message = format!(
            "{name} is in the GlusterFS pool, but is not a storage node in the cluster file"
        );
        let help = if identity.is_certain {
            "add it to the cluster file, or run `gluster peer detach` when it has no bricks"
        } else {
            "find out which machine it is, and add it to the cluster file; it can be a storage node that did not answer"
        };
        plan.warn(problem("gluster.unlisted-member", message).help(help));
    }
}

/// Members of the pool that are not in the cluster file.
pub fn unlisted(identity: &Identity, peers: &[Peer]) -> Vec<String> {
    let strange = peers
        .iter()
        .filter(|peer| identity.find(&peer.uuid, &peer.names).is_none());
    strange
        .filter_map(|peer| peer.names.first().cloned())
        .collect()
}

/// The problem for a volume that differs from the cluster file.
pub fn differs(
    layout: &Layout,
    identity: &Identity,
    volume: &Volume,
    differences: &[String],
) -> Problem {
    let message = format!(
        "the volume {} exists, but differs from the cluster file: {}",
        layout.volume,
        differences.join("; ")
    );
    // The usual cause: a storage node was removed from the cluster file.
    let unlisted = volume.unlisted(identity);
    let sets = change::written(volume, identity);
    let help = match unlisted.first() {
        Some(brick) => format!(
            "add the node of {brick} to the cluster file again, or start it if it did not answer; to replace one node of a set, write the new node in its place in {sets}"
        ),
        None if layout.purpose == Purpose::Disks => format!(
            "give it the same nodes as the first volume, each with a brick like {}; if Arcus has not created it, {}",
            layout.bricks[0].path,
            shards::WITHOUT
        ),
        None => format!(
            "Arcus never rebuilds a volume, and only adds whole replica sets: choose another `volume` and `brick`, or change the cluster file to match the existing volume, which has {sets}"
        ),
    };
    problem("gluster.volume-differs", message)
        .at("/volume")
        .help(help)
}

/// Reports another storage at the mount point. A mount of this volume from a server that is no longer in the cluster
/// file is not a conflict; the volume's own checks report that.
pub fn other_mount(
    layout: &Layout,
    identity: &Identity,
    node: &Node,
    path: &str,
    mounts: &[Mounted],
    existing: Option<&Volume>,
) -> Option<Problem> {
    let volume = &layout.volume;
    // The server can have left the cluster file, but still have a brick.
    let is_ours = |mounted: &Mounted| {
        is_ours(layout, identity, mounted)
            || mounts::server(layout, mounted).is_some_and(|host| {
                existing
                    .is_some_and(|existing| existing.bricks.iter().any(|brick| brick.host == host))
            })
    };
    let (live, noted) = mounts::found(path, mounts);
    let help = "move the data with `arcus migrate`; if nobody needs it, unmount it, and remove it from the file that mounts it at boot (usually /etc/fstab)";
    if let Some(live) = live.filter(|live| !is_ours(live)) {
        let message = format!(
            "{path} on {} is {} ({}), not the volume {volume} (glusterfs)",
            node.name, live.source, live.fstype
        );
        return Some(
            problem("gluster.other-mounted", message)
                .on(node)
                .help(help),
        );
    }
    let noted = noted.filter(|noted| !is_ours(noted))?;
    let message = format!(
        "{} on {} mounts {} ({}) at {path} after a reboot, not the volume {volume} (glusterfs)",
        noted.boot_file.as_deref().unwrap_or("/etc/fstab"),
        node.name,
        noted.source,
        noted.fstype
    );
    Some(
        problem("gluster.other-in-fstab", message)
            .on(node)
            .help(help),
    )
}
