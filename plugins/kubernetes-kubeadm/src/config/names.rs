//! Names of packages, units, kernel parameters and artifacts.

/// The programs of Kubernetes. Packages and artifacts have the same names.
pub const PROGRAMS: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
/// Docker's package of containerd.
pub const CONTAINERD_IO: &str = "containerd.io";
pub const CONTAINERD_UNIT: &str = "containerd.service";
pub const KUBELET_UNIT: &str = "kubelet.service";
pub const IMAGES_UNIT: &str = "arcus-images.service";
/// Kernel parameters that let pods reach each other and services.
pub const SYSCTLS: [(&str, &str); 3] = [
    ("forward", "net.ipv4.ip_forward"),
    ("filter-bridges", FILTERS_BRIDGES),
    ("filter-bridges-6", "net.bridge.bridge-nf-call-ip6tables"),
];
/// Exists if the kernel has the module `br_netfilter`.
pub const FILTERS_BRIDGES: &str = "net.bridge.bridge-nf-call-iptables";

/// The kernel remembers the pod that it chose for a connection. Without this, it sends a new connection with the same
/// ports to the pod of a lost node for 120 s.
pub const UNANSWERED: &str = "net.netfilter.nf_conntrack_tcp_timeout_syn_sent";

/// The operator's snapshot of etcd.
pub const SNAPSHOT_ARTIFACT: &str = "etcd-snapshot";

pub const END_PODS_UNIT: &str = "arcus-end-pods.service";
