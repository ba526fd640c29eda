//! Moves the pods of a node away for its reboot, and lets them return.

use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::facts::state::State;
use crate::steps::nodes::{cordon, upgrade};
use arcus_kubernetes::budgets;
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_sdk::prelude::*;

pub fn before(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    if !layout::runs_pods(node) {
        return Ok(());
    }
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let blocking = budgets::blocking(cluster, state.leader);
    // The drain of this node may have used up a budget.
    if !blocking.is_empty() && !state.is_closed(node) && !state.stays_closed(node) {
        return Err(blocking);
    }
    let local = LocalVolumes::read(cluster, state.admin());
    let others = local.wait_for_others(node, plan);
    let mut closed = cordon::close(&state, node, "reboot", &others, plan);
    closed.extend(cordon::note_pods(&state, &local, node, &closed, plan));
    let drained = local.drains.for_a_while(node, &closed, plan);
    upgrade::others_are_healthy(cluster, "others-before-restart", node, &drained, plan);
    Ok(())
}

pub fn after(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    if !layout::runs_pods(node) {
        return Ok(());
    }
    let state = State::look(cluster, Endpoint::of(cluster)?).beside(node);
    let expect = format!("{} is Ready", node.name);
    let back = plan.wait(
        "rebooted",
        node,
        upgrade::restart_probes(&state, node),
        &expect,
        2 * upgrade::READY_S,
    );
    if state.is_closed(node) {
        let local = LocalVolumes::read(cluster, state.admin());
        cordon::open(&state, &local, node, &[back], plan);
    }
    Ok(())
}
