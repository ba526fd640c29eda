//! Rainbond's pods, and pods of others that use its ports.

use crate::config::layout::NAMESPACE;
use crate::config::provisioner;
use crate::config::requirements::PORTS;
use crate::facts::components::GATEWAY;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;

pub const NAMESPACES: [&str; 2] = [NAMESPACE, provisioner::NAMESPACE];
/// Time in seconds until a workload reports the state of its pods.
const FOLLOWS_S: u32 = 20;
/// What frees the port in [`taken_port`].
pub const FREE_PORT: &str =
    "remove its application or ingress controller, or keep it away from the gateways";

/// The pods of Rainbond and of its volumes.
pub fn own(all: &[Pod]) -> Vec<Pod> {
    let mut own = all.to_vec();
    own.retain(|pod| NAMESPACES.contains(&pod.namespace.as_str()));
    own
}

/// Seconds that checks wait: pods are not ready, and none of them reports an error.
pub fn starts(all: &[Pod]) -> Option<u32> {
    let own = own(all);
    let is_starting = pods::are_ready(&own).is_err() && own.iter().all(Pod::may_settle);
    is_starting.then_some(pods::START_S)
}

/// As [`starts`], for components. Their workloads report a moment later than their pods, and a moved pod can be missing.
pub fn follows(all: &[Pod]) -> Option<u32> {
    starts(all).or(pods::are_ready(&own(all)).is_ok().then_some(FOLLOWS_S))
}

/// A pod of others that takes a port of the gateway, such as that of another ingress controller.
pub fn taken_port(all: &[Pod], gateways: &[&Node]) -> Option<String> {
    let is_gateway = |pod: &Pod| gateways.iter().any(|node| node.name == pod.node);
    all.iter()
        .filter(|pod| pod.namespace != NAMESPACE && is_gateway(pod) && !pod.has_ended())
        .find_map(|pod| {
            let port = pod.ports.iter().find(|port| PORTS.contains(port))?;
            Some(format!(
                "{}/{} uses port {port} of {}",
                pod.namespace, pod.name, pod.node
            ))
        })
}

/// The pods of a component.
pub fn of<'a>(all: &'a [Pod], component: &'a str) -> impl Iterator<Item = &'a Pod> {
    all.iter().filter(move |pod| {
        pod.namespace == NAMESPACE && pod.name.starts_with(component) && !pod.has_ended()
    })
}

/// A gateway that waits for the ports of another one on its node.
pub fn doubled(all: &[Pod]) -> Option<&Pod> {
    let shares = |pod: &Pod| of(all, GATEWAY).any(|it| it.node == pod.node && it.name != pod.name);
    of(all, GATEWAY).find(|pod| !pod.is_ready && !pod.node.is_empty() && shares(pod))
}

pub fn list(namespace: &str) -> List<Pod> {
    probe::list().namespace(namespace)
}
