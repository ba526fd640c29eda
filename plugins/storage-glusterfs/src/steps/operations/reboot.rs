//! Waits for healed copies around a reboot.

use crate::config::layout::{Layout, storage};
use crate::config::{Config, options};
use crate::facts::pool;
use crate::facts::state::State;
use crate::steps::servers::daemon;
use crate::steps::volumes::{bricks, healing};
use arcus_sdk::prelude::*;

/// Another storage node that does not answer. Nothing can be known to be healed then.
fn other_away<'a>(cluster: &'a Cluster<Config>, node: &Node) -> Option<&'a Node> {
    let mut others = storage(cluster);
    others.retain(|it| *it != node);
    let systems = cluster.ask_each(others.clone(), probe::os());
    others
        .into_iter()
        .find(|it| systems.of(it).known().is_none())
}

/// Whether the two have copies of the same files. Without both, the storage stops, which the operator has accepted.
fn share_files(layout: &Layout, one: &Node, other: &Node) -> bool {
    let mut copies = layout.on(one).flat_map(|it| layout.set_of(it));
    copies.any(|it| it.node == other.name)
}

pub fn before_reboot(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Problem> {
    if !storage(cluster).contains(&node) {
        return Ok(());
    }
    match other_away(cluster, node) {
        None => layouts
            .iter()
            .for_each(|it| _ = healing::wait(cluster, it, node, plan)),
        Some(other) if share_files(&layouts[0], node, other) => {}
        Some(Node { name, .. }) => {
            let message =
                format!("{name} is away, so GlusterFS cannot show that all copies are complete");
            return Err(
                problem("gluster.needs-node", message).help(format!("wait until {name} is back"))
            );
        }
    }
    Ok(())
}

/// glusterd starts the bricks when it has found its pool. It can lose their ports then, so that nothing would heal.
pub fn after_reboot(
    cluster: &Cluster<Config>,
    layouts: &[Layout],
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let Some(place) = storage(cluster)
        .iter()
        .position(|own| own.name == node.name)
    else {
        return Ok(());
    };
    if other_away(cluster, node).is_some() {
        return Ok(());
    }
    let states = State::observe(cluster, layouts)?;
    let within = options::after_restore(&cluster.config) + pool::CONNECT_S;
    let peers = [pool::ask().on(node)];
    let joined = plan.wait("glusterd", node, peers, daemon::MAJORITY, within);
    let mut online = joined.clone();
    for state in &states {
        online = bricks::plan(state, node, &online, plan);
    }
    for State {
        layout, servers, ..
    } in &states
    {
        // Only the next plan can see whether the bricks need these steps.
        match &servers[place].peers {
            Known(Some(peers)) if pool::has_majority(peers) => {
                healing::wait(cluster, layout, node, plan)
            }
            _ => plan.deferred(
                &layout.id("healed"),
                node,
                "glusterd has found its pool",
                &["wait"],
            ),
        }
        .after([&joined, &online]);
    }
    Ok(())
}
