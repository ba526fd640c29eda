//! Moves the pods of a node away for its reboot, and lets them return.

use crate::config::layout::{self, Endpoint};
use crate::config::names::KUBELET_UNIT;
use crate::config::{Config, paths};
use crate::facts::state::State;
use crate::steps::nodes::{cordon, upgrade};
use arcus_kubernetes::budgets;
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
    let drained = cordon::drain(&state, node, "reboot", &[], plan);
    upgrade::others_are_healthy(cluster, "others-before-restart", node, &[drained], plan);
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
        let admin = state.admin();
        let opened = admin.uncordon(node, &[back], plan);
        plan.absent("opened", node, paths::CLOSED)
            .title("remove the note about new pods")
            .after([&opened]);
        admin.settle(node, KUBELET_UNIT, &[opened], plan);
    }
    Ok(())
}
