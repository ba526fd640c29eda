//! Detects a changed role: a running storage node that the cluster file now also makes a client of the volume. Its
//! disks and services were not set up for that, and the platform's installer would change both while the bricks are in
//! use.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::identity::Identity;
use crate::facts::mounts;
use crate::facts::state::Client;
use arcus_sdk::prelude::*;

/// Number of clients that are asked for the content of the volume.
const ENOUGH: usize = 3;
/// gluster creates one directory at the root of each volume.
const OWN: u64 = 1;

survey! {
    struct Usage(shared: &SharedDirectory, users: Vec<&Node>, suspects: &[&Node]) {
        held: PerNode<Observed<Option<DirectoryFact>>> = survey::each(users, probe::directory(&shared.path)),
        units: PerNode<Vec<Observed<Option<ServiceFact>>>> = survey::each_of(suspects.iter().copied(), |node| {
            let own = shared.users.iter().filter(|(role, _)| node.has_role(role));
            Vec::from_iter(own.map(|(_, unit)| probe::service(unit)))
        }),
    }
}

/// Problems for storage nodes that become clients. `keepers`: nodes with a brick.
pub fn changed(
    cluster: &Cluster<Config>,
    identity: &Identity,
    layout: &Layout,
    shared: &SharedDirectory,
    clients: &[Client<'_>],
    keepers: &[&Node],
) -> Vec<Problem> {
    let path = &shared.path;
    let keeps = |node: &Node| keepers.iter().any(|keeper| keeper.name == node.name);
    let has_nothing = |mounts: &Observed<Vec<Mounted>>| {
        mounts.is_known_and(|mounts| matches!(mounts::found(path, mounts), (None, None)))
    };
    let has_it = |mounts: &Observed<Vec<Mounted>>| {
        mounts.is_known_and(|mounts| {
            mounts::found(path, mounts)
                .0
                .is_some_and(|live| mounts::is_ours(layout, identity, live))
        })
    };
    let suspects: Vec<&Node> = clients
        .iter()
        .filter(|client| keeps(client.node) && has_nothing(&client.mounts))
        .map(|client| client.node)
        .collect();
    if suspects.is_empty() {
        return Vec::new();
    }
    // Two harmless cases: an interrupted first apply (the volume is empty), and a lost mount (the platform is installed
    // on the node).

    let users = clients
        .iter()
        .filter(|client| has_it(&client.mounts))
        .map(|client| client.node)
        .take(ENOUGH);
    let Usage { held, units } = cluster.survey(Usage::ask(shared, users.collect(), &suspects));
    let in_use = held
        .known()
        .any(|(_, held)| held.as_ref().is_some_and(|held| held.entries > OWN));
    let is_new = |node: &&Node| {
        units
            .of(node)
            .iter()
            .all(|unit| unit.is_known_and(Option::is_none))
    };
    suspects
        .into_iter()
        .filter(|node| in_use && is_new(node))
        .map(|node| role_changed(cluster, node, path))
        .collect()
}

fn role_changed(cluster: &Cluster<Config>, node: &Node, path: &str) -> Problem {
    let volume = &cluster.config.volume;
    let message = format!(
        "{} stores the volume {volume}, which is in use, and the cluster file now also makes it a client; Arcus does not change the roles of a running node",
        node.name
    );
    problem("gluster.role-changed", message).on(node).help(format!(
        "restore its old roles and use another machine for the new role; if it had both roles from the start and only the mount failed, run on it: `mount -t glusterfs {}:/{volume} {path}`, then `arcus apply`",
        node.address
    ))
}
