//! Reads lists of pods, and says which are not ready. Goals and checks use it for everything that starts pods.

use arcus_sdk::objects::{Object, Values};
use arcus_sdk::prelude::*;

/// Time in seconds that a check waits for pods that are starting.
pub const START_S: u32 = 120;
/// Number of pods that a message names.
const MAX_NAMED: usize = 5;

/// A pod, from `probe::list::<Pod>()`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pod {
    pub namespace: String,
    pub name: String,
    /// Empty: Kubernetes has not chosen one.
    pub node: String,
    pub phase: String,
    pub is_ready: bool,
    /// Why its containers do not start, such as `ImagePullBackOff`.
    pub reason: String,
    /// Ports of the node that it uses.
    pub ports: Vec<u16>,
    /// It has a `deletionTimestamp`.
    pub is_deleted: bool,
}

impl Pod {
    /// Whether its containers have ended for good.
    pub fn has_ended(&self) -> bool {
        ["Succeeded", "Failed"].contains(&self.phase.as_str())
    }

    /// Whether no container reports why it cannot start. The phase does not count: a replaced pod is `Failed` for a
    /// moment.
    pub fn may_settle(&self) -> bool {
        let is_normal = |reason: &str| ["ContainerCreating", "PodInitializing"].contains(&reason);
        self.reason.split_whitespace().all(is_normal)
    }

    /// Its name and node, and what Kubernetes reports.
    fn state(&self) -> String {
        let node = match self.node.as_str() {
            "" => "no node",
            node => node,
        };
        let why = match self.reason.as_str() {
            "" => &self.phase,
            reason => reason,
        };
        format!("{} on {node}: {why}", self.name)
    }
}

object! {
    struct PodFields in "v1/pods" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        deleted: Option<String> = "metadata.deletionTimestamp",
        node: String = "spec.nodeName",
        ports: Vec<u16> = "spec.containers[*].ports[*].hostPort",
        phase: String = "status.phase",
        ready: String = "status.conditions[type=Ready].status",
        reasons: Vec<String> = "status.containerStatuses[*].state.waiting.reason",
    }
}

impl Object for Pod {
    const RESOURCE: &str = PodFields::RESOURCE;
    const FIELDS: &[&str] = PodFields::FIELDS;

    fn decode(values: &mut Values) -> Result<Self, String> {
        let pod = PodFields::decode(values)?;
        Ok(Pod {
            namespace: pod.namespace,
            name: pod.name,
            node: pod.node,
            phase: pod.phase,
            is_ready: pod.ready == "True",
            reason: pod.reasons.join(" "),
            ports: pod.ports,
            is_deleted: pod.deleted.is_some(),
        })
    }
}

/// The pods that should run.
pub fn active(mut pods: Vec<Pod>) -> Vec<Pod> {
    pods.retain(|pod| !pod.is_deleted && !pod.has_ended());
    pods
}

/// Whether a program that runs on several nodes is ready on this one. `listed`: its pods.
pub fn ready_on(node: &Node, program: &str, listed: &[Pod]) -> Result<(), String> {
    let own = listed.iter().filter(|pod| pod.node == node.name);
    let own = active(own.cloned().collect());
    match own.is_empty() {
        true => Err(format!("{} has no pod of {program}", node.name)),
        false => are_ready(&own),
    }
}

/// Whether all of these pods are ready. `Err`: those that are not, with their state.
pub fn are_ready(pods: &[Pod]) -> Result<(), String> {
    let waiting = pods
        .iter()
        .filter(|pod| !pod.is_ready && pod.phase != "Succeeded");
    let states: Vec<String> = waiting.map(Pod::state).collect();
    match states.len() {
        0 => Ok(()),
        count => Err(format!(
            "{count} of {} are not ready: {}",
            pods.len(),
            states[..count.min(MAX_NAMED)].join("; ")
        )),
    }
}
