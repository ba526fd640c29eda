//! Reads lists of pods, and says which are not ready. Goals and checks use it for everything that starts pods.

use crate::api;
use arcus_sdk::prelude::*;

/// Time in seconds that a check waits for pods that are starting.
pub const START_S: u32 = 120;
/// Number of pods that a message names.
const MAX_NAMED: usize = 5;

/// A pod. A query prints a line for each, with tabs between these fields.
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
    /// It has a `deletionTimestamp`. Queries can leave this field out.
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

/// All pods in the output of a query.
pub fn all(output: &Output) -> Vec<Pod> {
    let pod = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let ([namespace, name, node, phase, ready, reason, ports], rest) =
            fields.split_first_chunk()?;
        let ports = ports.split(' ').filter_map(|port| port.parse().ok());
        Some(Pod {
            namespace: (*namespace).to_owned(),
            name: (*name).to_owned(),
            node: (*node).to_owned(),
            phase: (*phase).to_owned(),
            is_ready: *ready == "True",
            reason: (*reason).to_owned(),
            ports: ports.collect(),
            is_deleted: rest.first().is_some_and(|time| !time.is_empty()),
        })
    };
    output.text().lines().filter_map(pod).collect()
}

/// The pods that should run. `Err`: why there is no list.
pub fn current(output: &Output) -> Result<Vec<Pod>, String> {
    if !output.is_ok() {
        return Err(api::reason(output));
    }
    let mut pods = all(output);
    pods.retain(|pod| !pod.is_deleted && !pod.has_ended());
    Ok(pods)
}

/// Whether a program that runs on several nodes is ready on this one. `listed`: its pods.
pub fn runs_on(node: &Node, program: &str, listed: &Output) -> Result<(), String> {
    let mut own = current(listed)?;
    own.retain(|pod| pod.node == node.name);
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
