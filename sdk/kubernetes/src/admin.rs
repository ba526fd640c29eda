//! Steps that run `kubectl` as the cluster's administrator, on one control plane. The manifest must permit to read
//! `v1/nodes` and `v1/pods`, and have the query `undrained`.

use crate::api::{self, Listed};
use crate::pods::{self, Pod};
use crate::{job, paths};
use arcus_sdk::prelude::*;

/// Time in seconds in which pods must have left a node.
const DRAIN_S: u32 = 900;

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

    /// Moves the pods of a node that leaves. If it stays in the end, the next apply lets new pods run there. `stays_closed`:
    /// others keep new pods away, and that stays so.
    pub fn empty(
        self,
        node: &Node,
        stays_closed: bool,
        after: &[Planned],
        plan: &mut Plan,
    ) -> Planned {
        let mut done = after.to_vec();
        if !stays_closed {
            done.push(close(node, "removal", after, plan));
        }
        self.drain(node, &done, plan)
    }

    /// Moves the pods to other nodes. Pods of DaemonSets stay, and temporary data of pods is lost.
    pub fn drain(self, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
        let argv = self.kubectl(&[
            "drain",
            &node.name,
            "--ignore-daemonsets",
            "--delete-emptydir-data",
            "--force",
            // A node without a running kubelet never reports that a pod has ended.
            "--skip-wait-for-delete-timeout=60",
            "--timeout=840s",
        ]);
        plan.job("drain", self.node, argv)
            .until(
                [
                    probe::list::<Listed>().on(self.node),
                    probe::job(format!("drain:{}", node.name)).on(self.node),
                    probe::query("undrained", [node.name.as_str()]).on(self.node),
                    probe::list::<Tolerant>()
                        .matching(format!("spec.nodeName={}", node.name))
                        .on(self.node),
                ],
                format!("the pods of {} run on other nodes", node.name),
                30,
            )
            .about(node)
            .title(format!("move the pods of {} to other nodes", node.name))
            .timeout_s(DRAIN_S)
            .after(after)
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

object! {
    pub(crate) struct Tolerant in "v1/pods" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub tolerations: Vec<Toleration> = "spec.tolerations",
    }
}

/// An empty field matches every taint.
#[derive(Debug, Clone, Default, PartialEq, serde::Deserialize)]
#[serde(default)]
pub(crate) struct Toleration {
    key: String,
    effect: String,
}

impl Tolerant {
    fn is_named(&self, name: &str) -> bool {
        name.split_once('/') == Some((&self.namespace, &self.name))
    }

    fn ignores_cordon(&self) -> bool {
        let mut all = self.tolerations.iter();
        all.any(|it| it.key.is_empty() && ["", "NoSchedule"].contains(&it.effect.as_str()))
    }
}

/// Evaluates `drain`. A job that has ended proves nothing: it can be from an earlier time.
pub fn is_drained<C>(_: &Cluster<C>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let nodes = api::nodes_of(case, 0)?;
    let Some(listed) = api::find(&nodes, &node.name) else {
        return met();
    };
    let job = case.get::<Option<JobFact>>(1)?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubectl", running));
    }
    let left = case.get::<Output>(2)?;
    if !left.is_ok() {
        return unmet(api::reason(left));
    }
    let (text, tolerant) = (left.text(), case.list::<Tolerant>(3)?);
    // Such pods return at once, so the node would never be empty. Rainbond has some.
    let has_returned = |pod: &str| {
        job.is_some_and(|job| job.status == Some(0))
            && tolerant
                .iter()
                .any(|it| it.is_named(pod) && it.ignores_cordon())
    };
    let pods: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix("evicting pod ")?.split(' ').next())
        .filter(|pod| !has_returned(pod))
        .collect();
    match (pods.len(), job) {
        (0, _) if listed.cordoned => met(),
        (_, Some(job)) if job.status != Some(0) => unmet(job::failure("kubectl drain", job)),
        (0, _) => unmet(format!("{} still accepts pods", node.name)),
        (count, _) => unmet(format!(
            "{count} pods run on {}, such as {}",
            node.name, pods[0]
        )),
    }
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
