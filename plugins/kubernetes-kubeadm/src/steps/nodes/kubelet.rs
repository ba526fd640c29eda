//! Runs the kubelets of nodes that have joined, and waits until the nodes are Ready.

use crate::config::names::KUBELET_UNIT;
use crate::config::{Config, layout, paths};
use crate::facts::api_objects;
use crate::facts::state::{Standing, State};
use crate::steps::components::change_endpoint::Change;
use crate::steps::machine::{programs, resolver};
use crate::steps::nodes::join;
use crate::steps::shared::Prepared;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// Time in seconds until a node is Ready. Not shorter: the kubelet can wait five minutes before it starts etcd or the API
/// again.
pub const READY_S: u32 = 300;

/// Adds the steps after those in `joined`. Returns the steps after which the API lists all nodes that answer.
pub fn plan<'a>(
    cluster: &'a Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    created: Option<&Planned>,
    mut joined: BTreeMap<&'a str, Planned>,
    address: &Change,
    plan: &mut Plan,
) -> Vec<Planned> {
    let nodes = layout::all(cluster);
    for node in nodes.iter().filter(|node| state.is_deleted(node)) {
        joined.insert(&node.name, register(state, node, plan));
    }
    let mut listed = Vec::from_iter(created.cloned());
    let mut restarted = None;
    for node in nodes {
        let standing = join::standing(state, node);
        let founded = created.filter(|_| state.endpoint.first.name == node.name);
        let mut before = Vec::from_iter(joined.get(node.name.as_str()).or(founded).cloned());
        if standing != Standing::Unknown {
            listed.extend(before.clone());
        }
        let changed = address.kubelets.get(&node.name);
        let moves = changed.is_some() || standing == Standing::Joined && state.has_moved(node);
        let is_tuned = cluster.fast_failover && state.standing(node) == Standing::Joined;
        if is_tuned {
            before.extend(prepared[&node.name].iter().cloned());
        }
        if moves || is_tuned {
            // If the new settings do not work, only one node is affected.
            before.extend(changed.into_iter().chain(&restarted).cloned());
        }
        let ready = run(cluster, state, node, moves, &before, plan);
        if moves || is_tuned && state.machine(node).system.os.known().is_some() {
            restarted = Some(ready);
        }
    }
    listed
}

fn register(state: &State<'_>, node: &Node, plan: &mut Plan) -> Planned {
    let listed = [api_objects::node(node).on(state.leader)];
    plan.command("register", node, ["systemctl", "restart", KUBELET_UNIT])
        .until(listed, format!("the API lists {}", node.name), 120)
        .title("restart the kubelet, which registers its node again")
}

/// Runs the kubelet from now on, removes the files for kubeadm, and waits until the node is Ready. `moves`: the server in
/// its kubeconfig has changed.
fn run(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    moves: bool,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let runs = plan
        .service("run-kubelet", node, KUBELET_UNIT)
        .newer_than(programs::kubelet_files(cluster))
        .newer_than(resolver::drop_in(state.report(node)))
        .newer_than(moves.then_some(paths::KUBELET))
        .after(after);
    plan.absent("forget", node, paths::CONFIG)
        .title("remove the settings for kubeadm")
        .after(after);
    if layout::is_control_plane(node) {
        plan.absent("forget-pull", node, paths::DOWNLOAD)
            .title("remove the settings for the download of images")
            .after(after);
    }
    let expect = match cluster.offers.network {
        Some(_) => format!("{} is Ready", node.name),
        None => format!("the API lists {}", node.name),
    };
    let ready = plan
        .wait(
            "ready",
            node,
            [api_objects::node(node).on(state.leader)],
            &expect,
            READY_S,
        )
        // Its kubelet can run already, although it joins again.
        .after(after)
        .after([&runs])
        .provides(milestone::KUBERNETES_JOINED);
    match cluster.offers.network {
        Some(_) => ready.needs(milestone::NETWORK_READY, [node]),
        None => ready,
    }
}

/// Evaluates `ready`. Without a network plugin, nodes are Ready only after the operator has installed a network.
pub fn is_ready(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let listed = api_objects::node_in(case)?;
    match &listed.not_ready {
        Some(why) if cluster.offers.network.is_some() => unmet(format!("{}: {why}", node.name)),
        _ => met(),
    }
}

/// Evaluates `register`.
pub fn is_registered(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    api_objects::node_in(case).map(drop)
}
