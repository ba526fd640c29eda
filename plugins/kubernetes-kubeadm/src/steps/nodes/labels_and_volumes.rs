//! Labels of nodes, and volumes in the shared directory.

use crate::config::{Config, layout};
use crate::facts::state::{Standing, State};
use crate::steps::nodes::taints;
use crate::steps::shared::Prepared;
use arcus_kubernetes::objects;
use arcus_sdk::prelude::*;

/// Adds the steps after those in `joined`.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    joined: &[Planned],
    plan: &mut Plan,
) {
    let nodes = layout::all(cluster);
    taints::plan(cluster, state, prepared, joined, plan);
    // `kubectl apply` would create a node that has not joined.
    let joins = |node: &&Node| state.standing(node) != Standing::Unknown;
    let nodes: Vec<&Node> = nodes.into_iter().filter(joins).collect();
    let (admin, volumes) = (state.admin(), cluster.config.volumes());
    let returning = state.returning(cluster);
    objects::plan(cluster, admin, &nodes, returning, volumes, joined, plan);
}

/// Evaluates `apply-objects`.
pub fn are_applied(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    objects::are_applied(cluster, cluster.config.volumes(), case)
}
