//! Reports what conflicts with the desired state: other pools, volumes, bricks and mounts.

use crate::config::layout::{Layout, Purpose};
use crate::config::{Config, shards};
use crate::facts::identity::Identity;
use crate::facts::pool::Peer;
use crate::facts::state::{Existence, Server, State};
use crate::facts::{marks, volume};
use crate::steps::refusals::role;
use crate::steps::volumes::mounting;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// Adds a problem for each conflict, and warnings of risks.
pub fn report(cluster: &Cluster<Config>, states: &[State], plan: &mut Plan) {
    states.iter().for_each(|state| report_volume(state, plan));
    report_pools(&states[0], plan);
    for state in states {
        if state.existence == Existence::Missing {
            report_bricks(cluster, state.layout, &state.servers, plan);
        }
        report_clients(cluster, state, plan);
    }
    shards::report(cluster, states, plan);
    warn_of_risks(&states[0], plan);
}

/// Reports a volume with other bricks.
fn report_volume(state: &State, plan: &mut Plan) {
    let (identity, layout) = (&state.identity, state.layout);
    let mut reported = BTreeSet::new();
    for server in &state.servers {
        if let Some(volume) = server.volume() {
            let differences = volume.differences(identity, layout);
            // All members of a pool give the same answer: report it once.
            if !differences.is_empty() && reported.insert(differences.clone()) {
                let problem = volume::differs(layout, identity, volume, &differences);
                plan.problem(problem.on(server.node));
            }
        }
    }
}

/// Reports nodes in other pools.
fn report_pools(state: &State, plan: &mut Plan) {
    let (identity, driver) = (&state.identity, state.driver());
    for server in &state.servers {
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

/// Reports directories that cannot become bricks of a new volume.
fn report_bricks(cluster: &Cluster<Config>, layout: &Layout, servers: &[Server], plan: &mut Plan) {
    let attempt = servers
        .first()
        .and_then(|server| server.attempt.known()?.as_ref());
    let was_tried = marks::was_tried(layout, attempt);
    for server in servers {
        // The bricks for disks follow these; see `shards::report`.
        if let (Known(mounts), Purpose::Shared) = (&server.mounts, layout.purpose) {
            for brick in layout.on(server.node) {
                if let Some(problem) = wrong_place(&cluster.config, &brick.path, mounts) {
                    plan.problem(problem.on(server.node));
                }
            }
        }
        let mut is_empty = true;
        for (brick, (found, inner)) in layout
            .on(server.node)
            .zip(server.bricks.iter().zip(&server.inner))
        {
            if let Known(Some(directory)) = found
                && holds_something(found, inner)
            {
                is_empty = false;
                let message = format!(
                    "{} on {} is not empty: it has {} entries, possibly from an old volume",
                    brick.path, server.node.name, directory.entries
                );
                let help = how_to_empty(layout, attempt);
                plan.problem(
                    problem("gluster.brick-not-empty", message)
                        .on(server.node)
                        .at("/brick")
                        .help(help),
                );
            }
        }
        if let Some(problem) = marks::foreign(layout, server.node, &server.marks, was_tried)
            && is_empty
        {
            plan.problem(problem);
        }
    }
}

/// The next step for a new brick that has files.
fn how_to_empty(layout: &Layout, attempt: Option<&FileFact>) -> String {
    let wanted = &layout.volume;
    let old = attempt
        .and_then(marks::volume_of)
        .filter(|old| old != wanted);
    match (layout.purpose, old) {
        (Purpose::Disks, _) => {
            "if `volume` has changed, restore it; otherwise move the directory away".into()
        }
        (Purpose::Shared, Some(old)) => format!(
            "Arcus does not rename the volume {old} to {wanted}: restore `volume: {old}`, or choose another `brick`"
        ),
        (Purpose::Shared, None) => {
            "choose another `brick`, or remove the directory by hand if nobody needs its files"
                .into()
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
            mounting::conflict(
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
        let nodes = state.servers.iter().map(|server| server.node);
        let keepers: Vec<&Node> = nodes
            .filter(|node| layout.on(node).next().is_some())
            .collect();
        role::changed(cluster, identity, layout, shared, &state.clients, &keepers)
            .into_iter()
            .for_each(|problem| plan.problem(problem));
    }
}

/// Whether a brick contains anything except gluster's own empty directory.
pub fn holds_something(
    brick: &Observed<Option<DirectoryFact>>,
    inner: &Observed<Option<DirectoryFact>>,
) -> bool {
    let entries = |look: &Observed<Option<DirectoryFact>>| {
        look.known()
            .and_then(Option::as_ref)
            .map(|directory| directory.entries)
    };
    match entries(brick) {
        None | Some(0) => false,
        Some(1) => entries(inner) != Some(0),
        Some(_) => true,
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

/// Reports a brick that is on the system disk, or is itself a mount point.
pub fn wrong_place(config: &Config, path: &str, mounts: &[Mounted]) -> Option<Problem> {
    match covering(path, mounts) {
        Some(mounted) if mounted.target == path => {
            let message = format!("the brick {path} is a mount point");
            Some(
                problem("gluster.brick-is-mount", message)
                    .at("/brick")
                    .help(format!("use a directory below it, e.g. {path}/brick")),
            )
        }
        Some(mounted) if mounted.target != "/" => None,
        _ if config.accept_brick_on_root => None,
        _ => {
            let message = format!("the brick {path} would be on the system disk");
            let help = "mount a separate disk there, or set `accept-brick-on-root: true`";
            Some(
                problem("gluster.brick-on-root", message)
                    .at("/brick")
                    .help(help),
            )
        }
    }
}

/// The live mount that contains a path.
pub fn covering<'m>(path: &str, mounts: &'m [Mounted]) -> Option<&'m Mounted> {
    let holds = |target: &str| {
        let target = target.trim_end_matches('/');
        path == target
            || path
                .strip_prefix(target)
                .is_some_and(|rest| rest.starts_with('/'))
    };
    mounts
        .iter()
        .filter(|mounted| mounted.live && holds(&mounted.target))
        .max_by_key(|mounted| mounted.target.len())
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
    for name in unlisted(identity, state.driver().known_peers()) {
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
