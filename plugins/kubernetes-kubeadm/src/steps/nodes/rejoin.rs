//! Removes what is left of an earlier membership, so that a node can join again.

use crate::config::{Config, layout, paths};
use crate::facts::api_objects;
use crate::facts::state::{Standing, State};
use crate::steps::nodes::{cordon, kubelet, marks, reset};
use crate::steps::shared::membership;
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_sdk::prelude::*;

/// Removes what is left of an earlier membership, so that the node can join again.
pub fn leave(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    standing: &Standing,
    before: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut before = before.to_vec();
    let replaced = *standing == Standing::Bare { replaced: true };
    if !replaced && *standing != Standing::Left {
        return before;
    }
    before.extend(marks::save(state, node, &before, plan));
    if works(state, node, standing) {
        plan.warn(joins_again(state, node));
        let local = LocalVolumes::read(cluster, state.admin());
        local.drains.warn_of_loss(node, plan);
        before.push(cordon::empty(state, &local, node, &before, plan));
    }
    if let Some(mut expelled) = membership::expel(state, node, &before, plan) {
        if replaced {
            // If the machine only lacks a disk, its data still exists.
            expelled = expelled.disrupts(Disruption::Data);
            plan.warn(replaced_plane(node));
        }
        before.push(expelled);
    }
    before.extend(reset::delete(state, node, &before, plan));
    if !replaced {
        let mut cleaned = reset::clean(node, &before, plan);
        if state.has_something_to_lose(node) {
            cleaned = cleaned.disrupts(Disruption::Data);
        }
        for (verb, path) in [
            ("forget-kubeconfig", paths::OLD_KUBELET),
            ("forget-closed", paths::CLOSED),
        ] {
            before.push(plan.absent(verb, node, path).after([&cleaned]));
        }
        before.push(cleaned);
    }
    before
}

/// Whether the node works, but must join again to get its new role. In the restore of a cluster, no application runs
/// yet, and a disruption budget would block the drain for ever.
fn works(state: &State<'_>, node: &Node, standing: &Standing) -> bool {
    *standing == Standing::Left
        && !state.is_restoring()
        && state.entry(node).is_some_and(|it| it.not_ready.is_none())
}

/// Waits until a node that worked before is Ready again: the pods of the next one need a place.
pub fn returned(
    state: &State<'_>,
    node: &Node,
    standing: &Standing,
    member: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    if !works(state, node, standing) {
        return None;
    }
    let expect = format!("{} is Ready again", node.name);
    let nodes = api_objects::node(node).on(state.leader);
    let waited = plan.wait("returned", node, [nodes], &expect, kubelet::READY_S);
    Some(waited.after([member]))
}

/// Evaluates `returned`.
pub fn has_returned(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    match api_objects::node_in(case)?.not_ready {
        None => met(),
        Some(_) => unmet(format!("{} is not Ready", node.name)),
    }
}

/// What the operator must know before a node that works leaves for a moment.
fn joins_again(state: &State<'_>, node: &Node) -> Problem {
    let name = &node.name;
    let (why, help) = match state.members().iter().any(|member| member.name == *name) {
        true => ("etcd has no member there", String::new()),
        false => (
            "it is no control plane yet",
            format!(
                "; to keep {name} as it is, do not give it the role `{}`",
                layout::CONTROL_PLANE
            ),
        ),
    };
    let message = format!("{name} leaves the cluster and joins again, because {why}");
    problem("kubernetes.joins-again", message)
        .on(node)
        .help(format!("its pods move to other nodes{help}"))
}

/// What the operator must know before accepting the loss of a control plane.
pub fn replaced_plane(node: &Node) -> Problem {
    let name = &node.name;
    let message = format!(
        "{name} is a control plane of the cluster, but the machine has no Kubernetes; perhaps it was reinstalled, or a disk is missing"
    );
    problem("kubernetes.replaced", message).on(node).help(format!(
        "`arcus apply --accept data-loss:{name}` removes the old member from etcd and adds the machine as a new one; if a disk is missing, mount it instead"
    ))
}
