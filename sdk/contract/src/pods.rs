//! Which pods must stay on their node. The drain and the agent follow this one rule.

use std::fmt;
use std::path::Path;

/// The taints for which Kubernetes evicts pods after five minutes, although their containers may still run.
pub const EVICTING: [&str; 2] = [
    "node.kubernetes.io/unreachable",
    "node.kubernetes.io/not-ready",
];
/// The taint of a fenced node. Kubernetes deletes its pods at once.
pub const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

/// Every node has these, and they hold no data of an application.
const SYSTEM: [&str; 19] = [
    "/dev",
    "/etc",
    "/lib",
    "/opt/cni",
    "/proc",
    "/run",
    "/sys",
    "/usr/bin",
    "/usr/lib",
    "/usr/local/bin",
    "/usr/share/ca-certificates",
    "/usr/share/zoneinfo",
    "/usr/src",
    "/var/lib/containerd",
    "/var/lib/docker",
    "/var/lib/kubelet",
    "/var/lib/rancher",
    "/var/log",
    "/var/run",
];

/// Below those paths, Docker and k3s keep the volumes of applications.
const VOLUMES: [&str; 2] = ["/var/lib/docker/volumes", "/var/lib/rancher/k3s/storage"];

/// A path of the node that a pod uses, outside the shared directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodePath<'a> {
    /// A `hostPath` in the pod itself. `kind` is its `type`.
    Inline {
        path: &'a str,
        kind: &'a str,
        is_writable: bool,
    },
    /// A PersistentVolume with `hostPath` or `local`. With a node affinity, a new pod goes where the data is.
    Volume { path: &'a str, has_affinity: bool },
}

impl<'a> NodePath<'a> {
    /// Whether it is a PersistentVolume.
    pub fn is_volume(self) -> bool {
        matches!(self, Self::Volume { .. })
    }

    /// The path, if a new pod could start on another node, and find it empty.
    pub fn left_behind(self) -> Option<&'a str> {
        match self {
            Self::Volume { path, has_affinity } => (!has_affinity).then_some(path),
            Self::Inline {
                path,
                kind,
                is_writable,
            } => {
                let is_in = |all: &[&str]| all.iter().any(|it| Path::new(path).starts_with(it));
                let is_system = path == "/" || is_in(&SYSTEM) && !is_in(&VOLUMES);
                let has_data = match kind {
                    "BlockDevice" => true,
                    "Socket" | "CharDevice" => false,
                    _ => !is_system,
                };
                (is_writable && has_data).then_some(path)
            }
        }
    }
}

/// Why a pod must not be evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stays<'a> {
    /// Nothing would create it again.
    NoOwner,
    /// Its data is at this path of the node.
    Data(&'a str),
}

impl<'a> Stays<'a> {
    /// `controller`: the kind of the owner that manages the pod. Pods that belong to their node need no protection.
    pub fn of(
        controller: Option<&str>,
        paths: impl IntoIterator<Item = NodePath<'a>>,
    ) -> Option<Self> {
        let data = paths.into_iter().find_map(NodePath::left_behind);
        match controller {
            Some("DaemonSet" | "Node") => None,
            Some(_) => data.map(Self::Data),
            None => Some(data.map_or(Self::NoOwner, Self::Data)),
        }
    }
}

impl fmt::Display for Stays<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoOwner => write!(f, "no owner"),
            Self::Data(path) => write!(f, "data in {path}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_stays_with_data_that_a_new_one_would_not_find() {
        let inline = |path, kind, is_writable| NodePath::Inline {
            path,
            kind,
            is_writable,
        };
        let volume = |path, has_affinity| NodePath::Volume { path, has_affinity };
        for (path, stays) in [
            (inline("/data", "", true), true),
            (inline("/usr/local/mysql", "Directory", true), true),
            (inline("/etcd", "", true), true),
            (inline("/dev/sdb", "BlockDevice", true), true),
            (inline("/var/lib/docker/volumes/db", "", true), true),
            (inline("/var/lib/docker/containers", "", true), false),
            (inline("/data", "", false), false),
            (inline("/etc/localtime", "", true), false),
            (inline("/run/containerd", "Directory", true), false),
            (inline("/tmp/app.sock", "Socket", true), false),
            (inline("/", "", true), false),
            (volume("/var/log/app", false), true),
            (volume("/data", true), false),
        ] {
            let found = Stays::of(Some("ReplicaSet"), [path]);
            assert_eq!(found.is_some(), stays, "{path:?}");
            assert_eq!(Stays::of(Some("DaemonSet"), [path]), None);
        }
        assert_eq!(Stays::of(None, []), Some(Stays::NoOwner));
    }
}
