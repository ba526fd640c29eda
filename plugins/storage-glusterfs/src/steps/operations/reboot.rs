//! Waits for healed copies around a reboot.

use crate::checks::drills;
use crate::config::layout::{Layout, storage};
use crate::config::{self, Config};
use crate::facts::pool;
use crate::facts::state::State;
use crate::steps::volumes::bricks;
use arcus_sdk::prelude::*;

/// Time in seconds in which files that changed during a reboot are copied.
const HEAL_S: u32 = 3600;
/// The same with disks. One without shards is compared as a whole, and GlusterFS reports no progress within a file.
const HEAL_DISKS_S: u32 = 24 * 3600;

pub fn before_reboot(cluster: &Cluster<Config>, layouts: &[Layout], node: &Node, plan: &mut Plan) {
    if storage(cluster).iter().any(|own| own.name == node.name) {
        for layout in layouts {
            healed(cluster, layout, node, plan);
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
    let within = config::after_restore(&cluster.config) + pool::CONNECT_S;
    let peers = [pool::ask().on(node)];
    let joined = plan.wait("glusterd", node, peers, pool::MAJORITY, within);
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
            Known(Some(peers)) if pool::has_majority(peers) => healed(cluster, layout, node, plan),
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

/// Waits until all copies are complete. A storage node can have the only current one.
fn healed(cluster: &Cluster<Config>, layout: &Layout, node: &Node, plan: &mut Plan) -> Planned {
    let probes = drills::heal_probes(layout, node);
    let heal_s = if layout.disks { HEAL_DISKS_S } else { HEAL_S };
    let within = config::after_restore(&cluster.config) + heal_s;
    let expect = "every brick is online, and no file needs healing";
    plan.wait(&layout.id("healed"), node, probes, expect, within)
}
