//! Keeps new pods away from a node under the name of Arcus. After a restore, only that name shows whose cordon it is.

use crate::config::Config;
use crate::facts::api_objects;
use crate::facts::state::State;
use arcus_kubernetes::admin;
use arcus_kubernetes::api::Listed;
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

/// Moves the pods of a node away for this work, such as `reboot`. A cordon of the operator stays as it is.
pub fn drain(
    state: &State<'_>,
    node: &Node,
    work: &str,
    after: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let mut done = after.to_vec();
    if !state.stays_closed(node) {
        done.push(admin::close(node, work, &done, plan));
        done.push(set(state, node, &done, plan));
    }
    state.admin().drain(node, &done, plan)
}

/// Evaluates `cordon`.
pub fn is_set(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.objects::<Listed>()?.iter().all(|it| it.cordoned) {
        true => met(),
        false => unmet("it accepts new pods"),
    }
}
