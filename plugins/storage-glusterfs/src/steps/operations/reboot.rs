//! Waits for healed copies around a reboot.

use crate::config::layout::{Layout, storage};
use crate::config::{Config, options};
use crate::facts::pool;
use crate::facts::state::State;
use crate::steps::servers::daemon;
use crate::steps::volumes::{bricks, healing};
use arcus_sdk::prelude::*;

pub fn before_reboot(cluster: &Cluster<Config>, layouts: &[Layout], node: &Node, plan: &mut Plan) {
    if storage(cluster).iter().any(|own| own.name == node.name) {
        for layout in layouts {
            healing::wait(cluster, layout, node, plan);
        }
    }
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
