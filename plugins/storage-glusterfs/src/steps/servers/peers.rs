//! Joins the storage nodes in one pool.

use crate::config::Config;
use crate::config::layout::gluster;
use crate::facts::identity::Identity;
use crate::facts::pool::{self, error_line};
use crate::facts::state::State;
use crate::steps::servers::clones;
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::prelude::*;

/// Adds all storage nodes to one pool. Returns the steps after which it can have a volume.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State,
    daemons: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let (driver, identity) = (state.driver(), &state.identity);
    let servers = || state.servers.iter().zip(daemons);
    let silent = state.servers.iter().find_map(|server| server.os.problem());
    let identified: Vec<clones::Member> = servers()
        .map(|(server, daemon)| clones::Member {
            node: server.node,
            uuid: server
                .uuid
                .known()
                .and_then(Option::as_ref)
                .map(String::as_str),
            is_used: server.knows_peers != Known(false) || server.has_volumes != Known(false),
            daemon,
        })
        .collect();
    let unique = clones::plan(cluster, &identified, plan);
    let (_, own_daemon) = servers()
        .find(|(server, _)| server.node.name == driver.node.name)
        .expect("the driver is a storage node");
    let mut members = vec![own_daemon.clone()];
    for (server, daemon) in servers().filter(|(server, _)| server.node.name != driver.node.name) {
        let node = server.node;
        let argv = gluster(&["peer", "probe", &node.address]);
        let views = pool::ask_all(cluster, driver.node);
        let expect = format!("{} is connected to all members of the pool", node.name);
        let joined = plan
            .command("peer", driver.node, argv)
            .until(views.clone(), &expect, pool::CONNECT_S)
            .timeout_s(pool::CONNECT_S)
            .about(node)
            .title(format!("add {} to the GlusterFS pool", node.name))
            .after([own_daemon, daemon].into_iter().chain(&unique))
            .known(&server.os);
        let is_member = driver
            .known_peers()
            .iter()
            .any(|peer| identity.is(peer, node));
        let joined = match silent {
            // A node that does not answer may be in a pool with a volume. Never create a second pool.
            Some(problem) if !is_member => joined.known(&Observed::<()>::Unknown(problem.clone())),
            _ => joined,
        };
        if !is_member {
            // The new node refuses a member that it does not know yet, which says `Connected` until it has read that
            // answer. Only a second look, when all know each other, is certain.
            let again = plan.wait("connected", driver.node, views, &expect, pool::CONNECT_S);
            members.push(again.about(node).after([&joined]));
        }
        members.push(joined);
    }
    members
}

/// Evaluates `peer` and `connected`: the node is a member of the pool and connected to all other members. A connection to the driver
/// alone is not enough: creating a volume would fail half-way. Members that do not answer are ignored here, because the
/// volume needs them all anyway.
pub fn has_joined(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let output = case.query("peers")?;
    let Some(own) = pool::peers(output) else {
        return unmet(error_line(output));
    };
    let identity = Identity::of_case(cluster, case);
    match own.iter().find(|peer| identity.is(peer, node)) {
        None => return unmet(format!("{} is not in the GlusterFS pool", node.name)),
        Some(peer) if !peer.is_connected() => {
            return unmet(format!("{}: {}", node.name, peer.state));
        }
        Some(_) => {}
    }
    let mut said = vec![];
    for (request, answer) in (0..case.len()).filter_map(|place| case.raw(place)) {
        if let (Ok(Fact::Query(output)), Some(of)) = (answer, cluster.node(&request.node)) {
            said.push((of, output));
        }
    }
    pool::all_see(&identity, node, &said)?;
    met()
}
