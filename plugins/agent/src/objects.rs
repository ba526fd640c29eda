//! The agent's objects in Kubernetes. Each node has an account that can only read the state and write its own report.

use crate::config::Config;
use crate::settings;
use arcus_sdk::net::IpNet;
use arcus_sdk::prelude::*;

const COMMON: &str = include_str!("objects.yaml");
/// Ends with the rules of the account's role.
const ACCOUNT: &str = include_str!("account.yaml");
const CONTROLLER_RULES: &str = r#"  - { apiGroups: [""], resources: [configmaps], verbs: [list, watch, update, patch] }
  - { apiGroups: [""], resources: [pods], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list, watch] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [controller], verbs: [get, update] }
"#;

pub const CLASS: &str = "arcus";
const STORAGE_CLASS: &str = r#"---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: arcus
  labels: { arcus: agent }
  annotations: { storageclass.kubernetes.io/is-default-class: "<default>" }
provisioner: volumes.arcus
reclaimPolicy: Delete
allowVolumeExpansion: <disks>
"#;

/// kube-proxy would forward an edited port before the controller sees it, and could cut the controller off from the API.
const RESERVED_PORTS: &str = r#"---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-reserved-ports, labels: { arcus: agent } }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [services], scope: "*" }]
  validations:
    - expression: >-
        !object.?status.?loadBalancer.?ingress.orValue([]).exists(it, it.?ip.orValue('') == '<address>') ||
        object.?spec.?ports.orValue([]).all(it, it.protocol != 'TCP' || !(it.port in <ports>))
      message: the cluster itself uses the ports <ports> of <address>; choose another port
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-reserved-ports, labels: { arcus: agent } }
spec: { policyName: arcus-reserved-ports, validationActions: [Deny] }
"#;

/// kube-proxy forwards `externalIPs` on every node, whoever has the address. One that exists can keep its port.
/// An address in an unusual form, such as `10.0.0.011`, counts as one of the cluster.
const EXTERNAL_ADDRESSES: &str = r#"---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: arcus-external-addresses, labels: { arcus: agent } }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [services], scope: "*" }]
  validations:
    - expression: >-
        (oldObject != null && oldObject.spec == object.spec) ||
        !object.spec.?externalIPs.orValue([]).exists(it, it in <addresses> || it.matches('(^|[.:])0[0-9]|:.*[.]|^[0:]*:[fF]{4}:')) ||
        object.spec.?ports.orValue([]).all(it, !<ranges>.exists(range, range[0] <= it.port && it.port <= range[1]))
      message: the cluster itself uses this port of that address in externalIPs; choose another port
    - expression: "!('<api>' in object.spec.?externalIPs.orValue([]))"
      message: pods reach the API at <api>; remove it from externalIPs
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: arcus-external-addresses, labels: { arcus: agent } }
spec: { policyName: arcus-external-addresses, validationActions: [Deny] }
"#;

/// Options of `kubectl apply` that delete what the file no longer has. A deleted account loses its token.
pub const PRUNE: [&str; 8] = [
    "--selector=arcus=agent",
    "--prune",
    "--prune-allowlist=core/v1/ServiceAccount",
    "--prune-allowlist=coordination.k8s.io/v1/Lease",
    "--prune-allowlist=rbac.authorization.k8s.io/v1/Role",
    "--prune-allowlist=rbac.authorization.k8s.io/v1/RoleBinding",
    "--prune-allowlist=storage.k8s.io/v1/StorageClass",
    "--prune-allowlist=admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding",
];

pub const CONTROLLER: &str = "controller";

/// Name of a node's account, token and Lease.
pub fn account(node: &Node) -> String {
    format!("node-{}", node.name)
}

/// The file for `kubectl apply`.
pub fn text(cluster: &Cluster<Config>) -> String {
    let mut text = COMMON.to_owned() + &ACCOUNT.replace("<name>", CONTROLLER) + CONTROLLER_RULES;
    for node in settings::nodes(cluster) {
        text += &ACCOUNT.replace("<name>", &account(node));
    }
    if cluster.config.volumes {
        text += &STORAGE_CLASS
            .replace("<default>", &cluster.config.default_class.to_string())
            .replace("<disks>", &cluster.config.disks.to_string());
    }
    let (addresses, ranges) = settings::used_ports(cluster);
    // The Service `kubernetes` has the first address of its range.
    let services = cluster
        .offers
        .kubernetes
        .as_ref()
        .and_then(|it| it.services.parse::<IpNet>().ok());
    let api = services
        .and_then(|it| it.hosts().next())
        .map(|it| it.to_string());
    text += &EXTERNAL_ADDRESSES
        .replace("<api>", api.as_deref().unwrap_or("its Service"))
        .replace("<addresses>", &format!("{addresses:?}"))
        .replace("<ranges>", &format!("{ranges:?}"));
    if let Some((address, ports)) = settings::load_balancer(cluster) {
        text += &RESERVED_PORTS
            .replace("<address>", address)
            .replace("<ports>", &format!("{ports:?}"));
    }
    text
}
