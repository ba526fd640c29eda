//! What the plugin reads of Kubernetes.

use arcus_kubernetes::pods::Pod;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

pub const NAMESPACE: &str = "arcus-ingress";

object! {
    pub struct Rollout in "apps/v1/daemonsets" {
        pub generation: u64 = "metadata.generation",
        pub observed: u64 = "status.observedGeneration",
        pub desired: u32 = "status.desiredNumberScheduled",
        pub updated: u32 = "status.updatedNumberScheduled",
    }

    pub struct Class in "networking.k8s.io/v1/ingressclasses" {
        pub name: String = "metadata.name",
        pub default: String = "metadata.annotations[ingressclass.kubernetes.io/is-default-class]",
        pub owner: String = "metadata.labels.arcus",
        pub controller: String = "spec.controller",
    }

    pub struct Service in "v1/services" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub kind: String = "spec.type",
        pub ports: Vec<u16> = "spec.ports[*].port",
        pub port_names: Vec<String> = "spec.ports[*].name",
    }

    pub struct Ingress in "networking.k8s.io/v1/ingresses" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub annotations: BTreeMap<String, String> = "metadata.annotations",
        pub class: Option<String> = "spec.ingressClassName",
        pub default_backend: Option<Backend> = "spec.defaultBackend",
        pub rules: Vec<Rule> = "spec.rules",
        pub tls: Vec<Tls> = "spec.tls",
        pub addresses: Option<Value> = "status.loadBalancer.ingress",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Rule {
    pub host: String,
    pub http: Http,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct Http {
    pub paths: Vec<Path>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Path {
    pub path: String,
    pub path_type: String,
    pub backend: Backend,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
pub struct Backend {
    pub service: Option<Target>,
}

#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Target {
    pub name: String,
    pub port: Port,
}

/// Kubernetes accepts exactly one of both.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Port {
    Name(String),
    Number(u16),
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tls {
    pub hosts: Vec<String>,
    pub secret_name: String,
}

/// The pods of Traefik.
pub fn pods() -> List<Pod> {
    probe::list().namespace(NAMESPACE)
}
