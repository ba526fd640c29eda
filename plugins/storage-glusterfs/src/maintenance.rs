//! Waits for healed copies around a reboot.

use crate::config::{self, Config};
use crate::layout::{Layout, storage};
use crate::state::State;
use crate::{bricks, drills, pool};
use arcus_sdk::prelude::*;

/// Time in seconds in which files that changed during a reboot are copied.
const HEAL_S: u32 = 3600;

pub fn before_reboot(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    if storage(cluster).iter().any(|own| own.name == node.name) {
        healed(cluster, node, plan);
    }
}

/// glusterd starts the bricks when it has found its pool. It can lose their ports then, so that nothing would heal.
pub fn after_reboot(cluster: &Cluster<Config>, layout: &Layout, node: &Node, plan: &mut Plan) {
    let Some(place) = storage(cluster)
        .iter()
        .position(|own| own.name == node.name)
    else {
        return;
    };
    let state = State::observe(cluster, layout);
    let within = config::after_restore(&cluster.config) + pool::CONNECT_S;
    let peers = [pool::ask().on(node)];
    let joined = plan.wait("glusterd", node, peers, pool::MAJORITY, within);
    let online = bricks::plan(cluster, layout, &state, node, &joined, plan);
    // Only the next plan can see whether the bricks need these steps.
    match &state.servers[place].peers {
        Known(Some(peers)) if pool::has_majority(peers) => healed(cluster, node, plan),
        _ => plan.deferred("healed", node, "glusterd has found its pool", &["wait"]),
    }
    .after([&joined, &online]);
}

/// Waits until all copies are complete. A storage node can have the only current one.
fn healed(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Planned {
    let probes = drills::heal_probes(&cluster.config, node);
    let within = config::after_restore(&cluster.config) + HEAL_S;
    let expect = "every brick is online, and no file needs healing";
    plan.wait("healed", node, probes, expect, within)
}
