//! The agent's objects in Kubernetes. Each node has an account that can only read the state and write its own report.

use crate::config::Config;
use crate::settings;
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
  annotations: { storageclass.kubernetes.io/is-default-class: "true" }
provisioner: volumes.arcus
reclaimPolicy: Delete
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
        text += STORAGE_CLASS;
    }
    if let Some((address, ports)) = settings::load_balancer(cluster) {
        text += &RESERVED_PORTS
            .replace("<address>", address)
            .replace("<ports>", &format!("{ports:?}"));
    }
    text
}
