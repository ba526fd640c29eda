//! Keeps new pods away from a node under the name of Arcus. After a restore, only that name shows whose cordon it is.

use crate::config::names::KUBELET_UNIT;
use crate::config::{Config, paths};
use crate::facts::api_objects;
use crate::facts::state::State;
use arcus_kubernetes::admin;
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_sdk::prelude::*;

/// Precedes a drain, which would cordon the node under the name of `kubectl`.
pub fn set(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let words = [
        "patch",
        "node",
        &node.name,
        "--field-manager=arcus-cordon",
        "--patch",
        r#"{"spec":{"unschedulable":true}}"#,
    ];
    plan.command("cordon", state.leader, state.admin().kubectl(&words))
        .until(
            [api_objects::node(node).on(state.leader)],
            format!("{} accepts no new pods", node.name),
            30,
        )
        .about(node)
        .title(format!("keep new pods away from {}", node.name))
        .after(after)
}

/// The steps before the drain of a node that returns. Its pods with a local volume must return too.
pub fn note_pods(
    state: &State<'_>,
    local: &LocalVolumes<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    if state.stays_closed(node) {
        local
            .refuse_cordoned(node)
            .into_iter()
            .for_each(|it| plan.problem(it));
        return Vec::new();
    }
    local.before_drain(node, ["kubectl", paths::KUBELET], after, plan)
}

/// Cordons a node for this work, such as `reboot`. A cordon of the operator stays as it is. Returns `after` and its steps.
pub fn close(
    state: &State<'_>,
    node: &Node,
    work: &str,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut done = after.to_vec();
    if !state.stays_closed(node) {
        done.push(admin::close(node, work, &done, plan));
        done.push(set(state, node, &done, plan));
    }
    done
}

/// Lets pods return, and waits for them. Until those with a local volume are ready, the work on the node is unfinished.
pub fn open(
    state: &State<'_>,
    local: &LocalVolumes<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Vec<Planned> {
    let mut steps = vec![state.admin().uncordon(node, after, plan)];
    steps.extend(local.after_uncordon(node, &steps[0], plan));
    let opened = plan.absent("opened", node, paths::CLOSED).after(&steps);
    steps.push(opened.title("remove the note about new pods"));
    steps.push(state.admin().settle(node, KUBELET_UNIT, &steps, plan));
    steps
}

/// Drains a node that will be deleted.
pub fn empty(
    state: &State<'_>,
    local: &LocalVolumes<'_>,
    node: &Node,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let closed = close(state, node, "removal", after, plan);
    local.drains.for_good(node, &closed, plan)
}

/// Evaluates `cordon`.
pub fn is_set(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.objects::<Listed>()?.iter().all(|it| it.cordoned) {
        true => met(),
        false => unmet("it accepts new pods"),
    }
}
