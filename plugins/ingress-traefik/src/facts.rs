//! What the plugin reads of Kubernetes.

use arcus_kubernetes::api::Name;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::objects::List;
use arcus_sdk::prelude::*;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

pub const NAMESPACE: &str = "arcus-ingress";
pub const OLD_CLASS: &str = "kubernetes.io/ingress.class";
/// The beginning of Traefik's own annotations.
pub const ROUTER: &str = "traefik.ingress.kubernetes.io/router.";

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
        pub redirect: String = "metadata.annotations[arcus/https-redirect]",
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

impl Ingress {
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    pub fn annotation(&self, key: &str) -> &str {
        self.annotations.get(key).map_or("", String::as_str)
    }

    /// Also that of the old annotation.
    pub fn class_name(&self) -> &str {
        self.class.as_deref().unwrap_or(self.annotation(OLD_CLASS))
    }

    /// Each path, with its host.
    pub fn paths(&self) -> impl Iterator<Item = (&String, &Path)> {
        (self.rules.iter()).flat_map(|rule| rule.http.paths.iter().map(|path| (&rule.host, path)))
    }
}

/// Whether a name such as `*.example.com` is valid for this host.
pub fn covers(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, parent))) => domain.eq_ignore_ascii_case(parent),
        _ => name.eq_ignore_ascii_case(host),
    }
}

/// The names of all Secrets, except those of Helm.
pub fn secrets() -> List<Name> {
    (probe::list::<Name>().resource("v1/secrets")).labels("owner!=helm")
}
