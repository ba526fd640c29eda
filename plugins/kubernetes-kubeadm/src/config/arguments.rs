//! The arguments that Arcus gives the programs of Kubernetes, and those that the operator may not set.

use super::{Config, ENCRYPTION};
use arcus_sdk::prelude::*;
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

/// The folder of `api-server-files`. A reset by kubeadm would empty one below `/etc/kubernetes/pki`.
pub const API_FILES: &str = "/var/lib/arcus-kubernetes/api-server";

pub fn files_volume() -> Value {
    json!({ "name": "arcus-files", "hostPath": API_FILES, "mountPath": API_FILES, "pathType": "DirectoryOrCreate", "readOnly": true })
}

/// A program of a control plane beside the API server.
pub struct Program {
    /// In the cluster file, and in a node's note.
    pub key: &'static str,
    /// The keys that lead to it in the settings of kubeadm.
    path: &'static [&'static str],
    /// The beginnings of the arguments that differ by node, or on which Arcus relies.
    reserved: &'static [&'static str],
}

pub static PROGRAMS: [Program; 3] = [
    Program {
        key: "etcd",
        path: &["etcd", "local"],
        reserved: &[
            "advertise-",
            "cert-file",
            "client-cert-auth",
            "config-file",
            "data-dir",
            "discovery",
            "force-new-cluster",
            "initial-advertise-",
            "initial-cluster",
            "key-file",
            "listen-client-",
            "listen-peer-",
            "name",
            "peer-",
            "trusted-ca-file",
            "wal-dir",
        ],
    },
    Program {
        key: "controller-manager",
        path: &["controllerManager"],
        reserved: &[
            "allocate-node-cidrs",
            "cluster-cidr",
            "secure-port",
            "service-account-private-key-file",
            "service-cluster-ip-range",
        ],
    },
    Program {
        key: "scheduler",
        path: &["scheduler"],
        reserved: &["secure-port"],
    },
];

impl Program {
    /// Its section in the settings of kubeadm.
    pub fn section<'a>(&self, all: &'a mut Value) -> &'a mut Value {
        self.path.iter().fold(all, |it, key| &mut it[*key])
    }

    /// Whether `hardening` and `failover: fast` give it arguments.
    pub fn is_component(&self) -> bool {
        COMPONENTS.contains(&self.path[0])
    }
}

/// The operator's arguments that cannot work.
pub fn mistakes(cluster: &Cluster<Config>) -> Vec<Problem> {
    let config = &cluster.config;
    let mut found = Vec::new();
    let mut refuse = |key: &str, name: &str, why: &str| {
        let refusal = problem("kubernetes.argument", format!("`{name}` {why}"));
        found.push(
            refusal
                .at(format!("/{key}/{name}"))
                .help("remove this line"),
        );
    };
    for (program, own) in config.programs() {
        for name in own.keys() {
            if program.reserved.iter().any(|it| name.starts_with(it)) {
                refuse(program.key, name, "is set by Arcus, and cannot change");
            } else if cluster.fast_failover && ELECTION.iter().any(|it| it.0 == name) {
                refuse(program.key, name, "is set by `failover: fast`");
            }
        }
    }
    for name in config.api_server_files.keys() {
        if config.api_server.contains_key(name) {
            refuse("api-server-files", name, "is also in `api-server`");
        } else if name == ENCRYPTION {
            refuse(
                "api-server-files",
                name,
                "must be in `api-server`, with a file that stays on the nodes",
            );
        }
    }
    found
}
