//! Keeps new pods away from a node under the name of Arcus. After a restore, only that name shows whose cordon it is.

use crate::config::Config;
use crate::facts::answers;
use crate::facts::api_objects::{self, Attached};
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

/// Drains a node that will be deleted. Its kubelet reports only every ten seconds which volumes it has unmounted.
/// Without that report, they need a fence. Those of a DaemonSet never leave, so the wait is short and cannot fail.
pub fn empty(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let drained = drain(state, node, "removal", after, plan);
    let requests = [
        probe::get::<Attached>(&node.name).on(state.leader),
        answers::job("drain", node).on(state.leader),
        answers::job("release", node).on(state.leader),
    ];
    plan.job("release", state.leader, ["sleep", "30"])
        .until(requests, "it has had that time", 10)
        .about(node)
        .title(format!("give {} time to release its volumes", node.name))
        .after([&drained])
}

/// Evaluates `release`.
pub fn has_released(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (drain, wait) = (
        case.get::<Option<JobFact>>(1)?,
        case.get::<Option<JobFact>>(2)?,
    );
    let drained = drain.as_ref().map_or(0, |it| it.started_s);
    let has_waited = wait
        .as_ref()
        .is_some_and(|it| !it.running && it.started_s >= drained);
    match case.object::<Attached>(0)? {
        Some(node) if node.cordoned != Some(true) || node.volume.is_some() && !has_waited => {
            unmet("it can still have volumes")
        }
        _ => met(),
    }
}

/// Evaluates `cordon`.
pub fn is_set(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.objects::<Listed>()?.iter().all(|it| it.cordoned) {
        true => met(),
        false => unmet("it accepts new pods"),
    }
}
