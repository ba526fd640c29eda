//! Steps that run `kubectl` as the cluster's administrator, on one control plane. The manifest must permit to read
//! `v1/nodes` and `v1/pods`.

use crate::api::{self, Listed};
use crate::paths;
use crate::pods::{self, Pod};
use arcus_sdk::prelude::*;

/// Runs `kubectl` on a control plane.
#[derive(Debug, Clone, Copy)]
pub struct Admin<'a> {
    pub node: &'a Node,
    /// The program, and its option for the administrator's kubeconfig.
    pub program: [&'static str; 3],
}

impl Admin<'_> {
    /// The command with these arguments.
    pub fn kubectl(self, arguments: &[&str]) -> Vec<String> {
        let words = self.program.iter().chain(arguments);
        words.map(ToString::to_string).collect()
    }

    /// Lets new pods run on the node again.
    pub fn uncordon(self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        plan.command(
            "uncordon",
            self.node,
            self.kubectl(&["uncordon", &node.name]),
        )
        .until(
            [probe::list::<Listed>().on(self.node)],
            format!("{} accepts new pods", node.name),
            30,
        )
        .about(node)
        .title(format!("let new pods run on {}", node.name))
        .after(after)
    }

    /// Waits for the pods that have moved or returned, so that the next node does not take the last copy of an
    /// application. `unit`: the node's kubelet, which has just started.
    pub fn settle(self, node: &Node, unit: &str, after: &[Planned], plan: &mut Plan) -> Planned {
        let requests = [
            probe::list::<Pod>().on(self.node),
            probe::service(unit).on(node),
        ];
        plan.wait(
            "settle",
            node,
            requests,
            "the moved pods are ready",
            2 * pods::START_S,
        )
        .after(after)
    }

    /// Deletes the node from the API.
    pub fn delete(self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        let argv = self.kubectl(&["delete", "node", &node.name]);
        plan.command("delete", self.node, argv)
            .until(
                [probe::list::<Listed>().on(self.node)],
                format!("the API does not list {}", node.name),
                30,
            )
            .about(node)
            .title(format!("delete {} from the API", node.name))
            .after(after)
    }
}

/// Notes on the node that Arcus keeps new pods away during this work, such as `upgrade`. Without the note, others do, and
/// that stays so.
pub fn close(node: &Node, work: &str, after: &[Planned], plan: &mut Plan) -> Planned {
    plan.file("closed", node, file(paths::CLOSED).content(work))
        .title("note that Arcus keeps new pods away")
        .after(after)
}

/// Evaluates `uncordon`. Before the upgrade, the node still accepts pods. `is_old`: it runs an older version.
pub fn is_uncordoned(case: &Case<'_>, is_old: impl FnOnce(&str) -> bool) -> GoalResult {
    let node = case.node()?;
    match api::find(&api::nodes_of(case, 0)?, &node.name) {
        Some(listed) if is_old(&listed.version) => {
            unmet(format!("{} runs {}", node.name, listed.version))
        }
        Some(listed) if listed.cordoned => unmet(format!("{} accepts no new pods", node.name)),
        Some(_) => met(),
        None => unmet(format!("the API does not list {}", node.name)),
    }
}

/// Evaluates `settle`. Pods that report an error, or that take too long, do not stop the work on other nodes.
pub fn has_settled<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let kubelet = case.get::<Option<ServiceFact>>(1)?.as_ref();
    if kubelet.is_some_and(|it| it.since_s >= u64::from(pods::START_S)) {
        return met();
    }
    let mut starting = pods::active(case.list(0)?);
    starting.retain(|pod| !pod.node.is_empty() && pod.may_settle());
    Ok(pods::are_ready(&starting)?)
}

/// Evaluates `delete`.
pub fn is_deleted<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    match api::find(&api::nodes_of(case, 0)?, &node.name) {
        Some(_) => unmet(format!("the API still lists {}", node.name)),
        None => met(),
    }
}
