//! The objects that the plugin reads from the API.

use arcus_kubernetes::api::{ConfigMap, Listed, Name};
use arcus_kubernetes::pods::Pod;
use arcus_sdk::objects::{Get, List};
use arcus_sdk::prelude::*;

const SYSTEM: &str = "kube-system";
/// The add-ons of kubeadm.
pub const ADDONS: [&str; 2] = ["coredns", "kube-proxy"];

object! {
    /// A Deployment or a DaemonSet.
    pub struct Workload in "apps/v1/deployments" {
        pub replicas: usize = "spec.replicas",
        pub image: String = "spec.template.spec.containers[0].image",
        pub environment: Vec<Variable> = "spec.template.spec.containers[0].env",
    }

    /// Kubernetes notes who has set a field, until that field is removed.
    pub struct Cordon in "v1/nodes" {
        pub node: String = "metadata.name",
        pub of_arcus: Option<String> = "metadata.managedFields[manager=arcus-cordon].manager",
    }

    pub struct MetricsApi in "apiregistration.k8s.io/v1/apiservices" {
        label: String = "metadata.labels.arcus",
        pub available: String = "status.conditions[type=Available].status",
        pub message: String = "status.conditions[type=Available].message",
    }
}

#[derive(Debug, Clone, PartialEq, serde::Deserialize)]
pub struct Variable {
    pub name: String,
    #[serde(default)]
    pub value: String,
}

impl MetricsApi {
    pub fn ask() -> Get<Self> {
        probe::get("v1beta1.metrics.k8s.io")
    }

    pub fn is_of_arcus(&self) -> bool {
        self.label == "metrics"
    }
}

probes! {
    pub struct Addon(name: &str) {
        pub workload: Observed<Option<Workload>> = workload(name),
        pub config_map: Observed<Option<ConfigMap>> = config_map(name),
    }
}

/// The kind of an add-on, as `kubectl` writes it.
pub fn kind(addon: &str) -> &'static str {
    match addon {
        "kube-proxy" => "daemonset",
        _ => "deployment",
    }
}

pub fn workload(addon: &str) -> Get<Workload> {
    let resource = format!("apps/v1/{}s", kind(addon));
    probe::get(addon).resource(resource).namespace(SYSTEM)
}

pub fn config_map(name: &str) -> Get<ConfigMap> {
    probe::get(name).namespace(SYSTEM)
}

/// Only whether it exists.
pub fn secret(name: &str) -> Get<Name> {
    probe::get(name).resource("v1/secrets").namespace(SYSTEM)
}

/// The Deployments or the pods of the name servers.
pub fn dns<T: arcus_sdk::objects::Object>() -> List<T> {
    probe::list().namespace(SYSTEM).labels("k8s-app=kube-dns")
}

pub fn system_pods() -> List<Pod> {
    let labels = "k8s-app in (kube-dns,kube-proxy)";
    probe::list().namespace(SYSTEM).labels(labels)
}

/// For the goal of one node. With the whole list in each goal, the work would grow with the square of the nodes.
pub fn node(node: &Node) -> Get<Listed> {
    probe::get(&node.name)
}

/// The answer to [`node`]. If the API does not list the node, the goal is not met.
pub fn node_in(case: &Case<'_>) -> GoalResult<Listed> {
    let missing = || format!("the API does not list {}", case.subject());
    Ok(case.objects()?.pop().ok_or_else(missing)?)
}
