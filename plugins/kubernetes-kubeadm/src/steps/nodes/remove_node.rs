//! Removes a node: moves its pods away, removes it from etcd and from the API, and cleans the machine.

use crate::config::layout::{self, Endpoint};
use crate::config::names::KUBELET_UNIT;
use crate::config::{Config, paths};
use crate::facts::etcd::{self, Member};
use crate::facts::state::State;
use crate::steps::nodes::{cordon, reset};
use crate::steps::shared::{membership, snapshot};
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_kubernetes::{api, mark};
use arcus_sdk::prelude::*;

/// Plans the removal. `Err`: the node must stay.
pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let state = State::look(cluster, Endpoint::of(cluster)?);
    let others = layout::control_planes(cluster)
        .into_iter()
        .filter(|other| other.name != node.name);
    let Some(state) = state.led_by(others) else {
        let message = format!(
            "{} is the only control plane that answers, so the cluster would end with it",
            node.name
        );
        return Err(problem("kubernetes.last-one", message)
            .on(node)
            .help("add another control plane first")
            .into());
    };
    let listed = state.listed.as_ref().or_problem()?;
    let entry = api::find(listed, &node.name);
    mark::check_removal(cluster, node, &state.machine(node).mark, entry)?;
    if state.is_elsewhere(node) {
        return Err(mark::moved(node).into());
    }
    let local = LocalVolumes::read(cluster, state.admin());
    local.warn_of_loss(node, plan);
    let mut before = Vec::new();
    if layout::is_control_plane(node) {
        let members = state.etcd.as_ref().or_problem()?;
        if let Some(problem) = majority_without(cluster, &state, members, node) {
            return Err(problem.into());
        }
        before.push(snapshot::save(&state, snapshot::FRESH, &[], plan));
    }
    // The pods of a dead machine cannot end. They are deleted with its record.
    if state.answers(node) && api::find(listed, &node.name).is_some() {
        before.push(cordon::empty(&state, &local, node, &before, plan));
    }
    before.extend(membership::expel(&state, node, &before, plan));
    // A kubelet that still runs would register its node again.
    let cleaned = reset::clean(node, &before, plan).disrupts(Disruption::Data);
    let disabled = plan
        .service("stop-kubelet", node, KUBELET_UNIT)
        .stopped()
        .disabled()
        .after([&cleaned]);
    for (verb, path) in [
        ("forget", paths::CONFIG),
        ("forget-invitation", paths::INVITATION),
        ("forget-mark", paths::MARK),
        ("forget-settings", paths::SETTINGS),
        ("forget-closed", paths::CLOSED),
        ("forget-kubeconfig", paths::OLD_KUBELET),
        ("forget-snapshot", paths::SNAPSHOT_COPY),
    ] {
        plan.absent(verb, node, path).after([&disabled]);
    }
    // If the machine is dead, its record is deleted all the same.
    let after = match state.answers(node) {
        true => vec![disabled],
        false => before,
    };
    reset::delete(&state, node, &after, plan);
    Ok(())
}

/// Refuses to remove a member of etcd if the others would have no majority.
fn majority_without(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    members: &[Member],
    node: &Node,
) -> Option<Problem> {
    etcd::find(members, &node.address)?;
    let rest = members.len() - 1;
    let running = layout::control_planes(cluster)
        .into_iter()
        .filter(|other| other.name != node.name)
        .filter(|other| etcd::find(members, &other.address).is_some() && state.runs_etcd(other))
        .count();
    let message = format!(
        "only {running} of the {rest} other members of etcd run: without {}, nothing could be changed any more",
        node.name
    );
    (running * 2 <= rest).then(|| {
        problem("kubernetes.no-majority", message)
            .on(node)
            .help("start the other control planes first")
    })
}
