//! What `arcus status` reports: work that is not finished, and control planes that etcd lacks.

use crate::config::Config;
use crate::config::layout::{self, Endpoint};
use crate::facts::state::{Standing, State};
use crate::steps::keys::certificates;
use crate::steps::recovery::repair;
use arcus_kubernetes::pending;
use arcus_sdk::prelude::*;

/// The most urgent problem comes first.
pub fn find(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    if !state.exists() {
        return Ok(Vec::new());
    }
    let mut found: Vec<Problem> = certificates::expired(&state)
        .or_else(|| repair::without_majority(cluster, &state))
        .into_iter()
        .collect();
    if !state.is_initialised() {
        let message = format!(
            "the creation of the cluster on {} has not finished",
            state.endpoint.first.name
        );
        found.push(
            problem("kubernetes.init-pending", message)
                .on(state.endpoint.first)
                .help("`arcus apply` continues it"),
        );
    }
    for node in repair::half_joined(cluster, &state) {
        let message = format!(
            "{} counts as a member of etcd, but failed to join",
            node.name
        );
        found.push(
            problem("kubernetes.half-joined", message)
                .on(node)
                .help("`arcus apply` lets it join again; `arcus repair` removes it from etcd"),
        );
    }
    for node in layout::all(cluster) {
        if state.standing(node) == Standing::Joining {
            let message = format!("{} is joining the cluster", node.name);
            found.push(
                problem("kubernetes.joining", message)
                    .on(node)
                    .help("`arcus apply` shows its progress and continues afterwards"),
            );
        }
    }
    let nodes = layout::all(cluster).into_iter();
    found.extend(nodes.filter_map(|node| pending::closed(node, &state.machine(node).closed)));
    if let Known(members) = &state.etcd {
        found.extend(pending::missing_members(cluster, members.len()));
    }
    Ok(found)
}
