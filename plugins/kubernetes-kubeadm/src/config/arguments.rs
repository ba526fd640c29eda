//! The arguments that `failover: fast`, `hardening` and `metrics` give the programs of Kubernetes.

use serde_json::{Value, json};

/// Arguments of the controller manager and the scheduler. A renewal survives a pause of 3 s and an election of etcd.
pub const ELECTION: [(&str, &str); 3] = [
    ("leader-elect-lease-duration", "8s"),
    ("leader-elect-renew-deadline", "6s"),
    ("leader-elect-retry-period", "1s"),
];
/// Their sections in the settings of the cluster.
pub const COMPONENTS: [&str; 2] = ["controllerManager", "scheduler"];
/// Clients of the API notice a dead connection in 2 to 7 s, instead of 45.
pub const CONNECTION: [&str; 2] = [
    "HTTP2_READ_IDLE_TIMEOUT_SECONDS=2",
    "HTTP2_PING_TIMEOUT_SECONDS=5",
];

pub const AUDIT_POLICY: &str = "/var/lib/arcus-kubernetes/audit-policy.yaml";
const AUDIT_LOGS: &str = "/var/log/kubernetes/audit";
/// The argument that all three programs of a control plane get.
pub const PROFILING: (&str, &str) = ("profiling", "false");
pub const HARDENED_API_SERVER: [(&str, &str); 7] = [
    ("audit-log-maxage", "30"),
    ("audit-log-maxbackup", "10"),
    ("audit-log-maxsize", "100"),
    ("audit-log-path", "/var/log/kubernetes/audit/audit.log"),
    ("audit-policy-file", AUDIT_POLICY),
    PROFILING,
    ("service-account-extend-token-expiration", "false"),
];

/// What the container of the API server needs for its audit log.
pub fn audit_volumes() -> [Value; 2] {
    [
        json!({ "name": "arcus-audit-policy", "hostPath": AUDIT_POLICY, "mountPath": AUDIT_POLICY, "pathType": "File", "readOnly": true }),
        json!({ "name": "arcus-audit-log", "hostPath": AUDIT_LOGS, "mountPath": AUDIT_LOGS, "pathType": "DirectoryOrCreate" }),
    ]
}

/// The field of the kubelet with which it asks for a certificate, and renews it.
pub const SERVER_TLS_BOOTSTRAP: &str = "serverTLSBootstrap";
/// The argument with which the API server checks these certificates.
pub const KUBELET_AUTHORITY: &str = "kubelet-certificate-authority";
