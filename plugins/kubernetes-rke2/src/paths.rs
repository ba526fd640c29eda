//! Paths on the nodes.

pub use arcus_kubernetes::paths::{CLOSED, FOLDER, MARK};

/// Arcus's settings. RKE2 reads them after the operator's `config.yaml`, which Arcus never changes.
pub const SETTINGS: &str = "/etc/rancher/rke2/config.yaml.d/arcus.yaml";
/// Folder with the private authorities of registries.
pub const AUTHORITIES: &str = "/etc/rancher/rke2";
/// Mirrors and logins of image registries.
pub const REGISTRIES: &str = "/etc/rancher/rke2/registries.yaml";
/// Copy of [`REGISTRIES`] as Arcus wrote it. It tells this file from one that the operator has written or edited.
pub const OWN_REGISTRIES: &str = "/var/lib/arcus-kubernetes/registries.yaml";
/// The cluster's token, on each server. RKE2 generates it when the first one starts.
pub const SERVER_TOKEN: &str = "/var/lib/rancher/rke2/server/token";
/// Copy of the token on each node that joins.
pub const TOKEN: &str = "/var/lib/arcus-kubernetes/token";
/// A node proves with this password that it is the machine that joined under its name.
pub const PASSWORD: &str = "/etc/rancher/node/password";

/// The administrator's kubeconfig, on servers.
pub const ADMIN: &str = "/etc/rancher/rke2/rke2.yaml";
/// RKE2 installs `kubectl` here.
pub const KUBECTL: &str = "/var/lib/rancher/rke2/bin/kubectl";
pub const KUBELET_KUBECONFIG: &str = "/var/lib/rancher/rke2/agent/kubelet.kubeconfig";
/// Where shells and other plugins find `kubectl`.
pub const KUBECTL_IN_PATH: &str = "/usr/local/bin/kubectl";

/// The operator's release archive.
pub const ARCHIVE: &str = "/var/lib/arcus-kubernetes/rke2.tar.gz";
/// The installed release. It is written after the programs, so that the service restarts with them.
pub const RELEASE: &str = "/var/lib/arcus-kubernetes/release";
/// The operator's container images. RKE2 imports all archives of this folder.
pub const IMAGES: &str = "/var/lib/rancher/rke2/agent/images/arcus.tar.zst";
/// Tells NetworkManager to leave the interfaces of pods alone.
pub const NETWORK_MANAGER: &str = "/etc/NetworkManager/conf.d/rke2.conf";

/// Saves a snapshot of etcd to [`SNAPSHOT`].
pub const SAVE: &str = "/var/lib/arcus-kubernetes/save-snapshot";
pub const SNAPSHOT: &str = "/var/lib/arcus-kubernetes/etcd.db";
