//! Paths on the nodes.

pub use arcus_kubernetes::paths::{CLOSED, FOLDER, MARK};

/// Configuration for one run of kubeadm. It can have secrets, so it is removed afterwards.
pub const CONFIG: &str = "/var/lib/arcus-kubernetes/kubeadm.yaml";
/// The same for the phases that let new nodes join, on one control plane.
pub const INVITATION: &str = "/var/lib/arcus-kubernetes/invitation.yaml";
/// Renews the certificates of a control plane.
pub const RENEW: &str = "/var/lib/arcus-kubernetes/renew-certificates";
/// Approves the serving certificates of kubelets.
pub const APPROVE: &str = "/var/lib/arcus-kubernetes/approve-certificates";
/// Settings of the cluster with a new address of the API, and the program that applies them.
pub const ENDPOINT: &str = "/var/lib/arcus-kubernetes/endpoint.yaml";
pub const CHANGE_ENDPOINT: &str = "/var/lib/arcus-kubernetes/change-endpoint";
/// Settings of the cluster with a fast election, and the program that applies them.
pub const FAILOVER_SETTINGS: &str = "/var/lib/arcus-kubernetes/failover.yaml";
pub const FAILOVER: &str = "/var/lib/arcus-kubernetes/failover";
/// Where a new node finds the API, and the certificate that it trusts there.
pub const DISCOVERY: &str = "/var/lib/arcus-kubernetes/discovery.conf";
pub const DISCOVERY_CA: &str = "/var/lib/arcus-kubernetes/ca.crt";
/// The test application of drills, for `kubectl apply`.
pub const TEST_APP: &str = "/var/lib/arcus-kubernetes/test-app.yaml";
/// The operator's container images.
pub const IMAGES: &str = "/var/lib/arcus-kubernetes/images.tar";

/// The administrator's kubeconfig, on control planes.
pub const ADMIN: &str = "/etc/kubernetes/admin.conf";
/// The kubelet's kubeconfig, on each node that has joined.
pub const KUBELET: &str = "/etc/kubernetes/kubelet.conf";
/// The kubelet's configuration, on each node that has joined.
pub const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
/// The kubelet's kubeconfig before Arcus changed the address of the API.
pub const OLD_KUBELET: &str = "/etc/kubernetes/kubelet.conf.arcus-original";
/// Kubeconfig files that administrators copy to other machines.
pub const ADMINS: [&str; 2] = [ADMIN, "/etc/kubernetes/super-admin.conf"];
/// All kubeconfig files of a node. Workers have only the kubelet's.
pub const KUBECONFIGS: [&str; 5] = [
    ADMINS[0],
    ADMINS[1],
    KUBELET,
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
];
/// Manifest of etcd, on control planes.
pub const ETCD: &str = "/etc/kubernetes/manifests/etcd.yaml";
/// Data of etcd.
pub const DATA: &str = "/var/lib/etcd/member";
/// Restores a snapshot of etcd, that of the operator.
pub const RESTORE: &str = "/var/lib/arcus-kubernetes/restore";
/// Exists while the node moves to another address, or its etcd is rebuilt.
pub const REBUILD: &str = "/var/lib/arcus-kubernetes/rebuild";
/// The operator's labels, taints and cordon of this node, while it joins again.
pub const NODE_MARKS: &str = "/var/lib/arcus-kubernetes/node-marks.json";
pub const SNAPSHOT_COPY: &str = "/var/lib/arcus-kubernetes/etcd-snapshot.db";
/// SHA-256 of the snapshot that was read last, beside the new data.
pub const READ: &str = "/var/lib/arcus-kubernetes/etcd-new/snapshot";
/// SHA-256 of the snapshot that was restored last.
pub const RESTORED: &str = "/var/lib/arcus-kubernetes/restored";
/// Certificate of the cluster's authority.
pub const CA: &str = "/etc/kubernetes/pki/ca.crt";
/// Keys and certificates. The container of the API server has the same folder.
pub const PKI: &str = "/etc/kubernetes/pki";
/// The program that renews the certificate authorities.
pub const AUTHORITIES: &str = "/var/lib/arcus-kubernetes/renew-authorities";
/// The program that turns on encryption in a running cluster, and the settings that it stores.
pub const ENCRYPT: &str = "/var/lib/arcus-kubernetes/encrypt";
pub const ENCRYPT_SETTINGS: &str = "/var/lib/arcus-kubernetes/encrypt.yaml";
/// As [`KEY`], for an API server that only reads with it.
pub const READING_KEY: &str = "/etc/kubernetes/pki/arcus-reading.yaml";
/// The key that encrypts Secrets.
pub const KEY: &str = "/etc/kubernetes/pki/arcus-encryption.yaml";
/// That of the snapshot that is restored.
pub const KEY_COPY: &str = "/var/lib/arcus-kubernetes/encryption-key.yaml";
/// Snapshot of etcd. etcd's container has the same folder.
pub const SNAPSHOT: &str = "/var/lib/etcd/snapshot.db";

pub const CONTAINERD: &str = "/etc/containerd/config.toml";
pub const CONTAINERD_LIMITS: &str = "/etc/systemd/system/containerd.service.d/30-arcus-limits.conf";
/// Folder of containerd's settings, and of the authorities of registries.
pub const CONTAINERD_FOLDER: &str = "/etc/containerd";
/// The settings of containerd with the logins of registries.
pub const LOGINS: &str = "/etc/containerd/arcus-logins.toml";
/// Registry mirrors, one folder for each registry.
pub const MIRRORS: &str = "/etc/containerd/certs.d";
pub const SOCKET: &str = "unix:///run/containerd/containerd.sock";
/// Directory with the CNI configuration.
pub const CNI: &str = "/etc/cni/net.d";
/// The program that changes settings, restores parts and sets taints. Its input has the name of its task as ending.
pub const RECONFIGURE: &str = "/var/lib/arcus-kubernetes/reconfigure";
/// The settings of the cluster file that this node has, as JSON. Without the file: none.
pub const SETTINGS: &str = "/var/lib/arcus-kubernetes/settings.json";
/// The program that adds a package repository.
pub const REPOSITORY: &str = "/var/lib/arcus-kubernetes/repository";
/// The program that removes Kubernetes from a machine.
pub const RESET: &str = "/run/arcus-kubernetes-reset";
/// The program for repairs.
pub const REPAIR: &str = "/var/lib/arcus-kubernetes/repair";
/// A kubelet without a valid certificate asks for one with this kubeconfig.
pub const BOOTSTRAP: &str = "/etc/kubernetes/bootstrap-kubelet.conf";
/// The settings for the download of a control plane's images.
pub const DOWNLOAD: &str = "/var/lib/arcus-kubernetes/download.yaml";

pub const KUBELET_FILE: &str = "/etc/systemd/system/kubelet.service";

/// The objects of metrics-server, for `kubectl apply`.
pub const METRICS: &str = "/var/lib/arcus-kubernetes/metrics.yaml";
