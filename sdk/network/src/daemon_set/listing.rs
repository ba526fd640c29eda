//! What a network reads of all pods and nodes.

use arcus_sdk::prelude::*;

object! {
    pub struct Pod in "v1/pods" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub node: String = "spec.nodeName",
        pub owner: String = "metadata.ownerReferences[0].name",
        pub ready: String = "status.conditions[type=Ready].status",
        pub uses_host: bool = "spec.hostNetwork",
        pub ip: String = "status.podIP",
        pub changed: String = "status.conditions[type=Ready].lastTransitionTime",
        pub started: String = "status.containerStatuses[0].state.running.startedAt",
    }

    pub struct Kubelet in "v1/nodes" {
        pub node: String = "metadata.name",
        pub message: String = "status.conditions[type=Ready].message",
    }
}

impl Pod {
    pub fn is_ready(&self) -> bool {
        self.ready == "True"
    }

    /// Its running container is ready, or has been. So it has done all that it does at its start.
    pub fn has_started(&self) -> bool {
        // Both times are in UTC, with the year first.
        self.is_ready() || !self.started.is_empty() && self.changed > self.started
    }

    /// Its address in the pod network.
    pub fn address(&self) -> Option<String> {
        (!self.uses_host && !self.ip.is_empty()).then(|| self.ip.clone())
    }
}
