//! Milestones that order the steps of different plugins. A plugin's own milestones are named `<plugin>.<name>`.

/// Storage: the server side is ready; nodes can mount the shared directory.
pub const STORAGE_READY: &str = "storage.ready";
/// Storage, per node: the software to mount the shared directory is installed.
pub const STORAGE_CLIENT: &str = "storage.client";
/// Storage, per node: the shared directory is mounted, or served from this node.
pub const STORAGE_MOUNTED: &str = "storage.mounted";
/// Gateway: a node holds the virtual address and answers on it.
pub const VIP_ANSWERING: &str = "vip.answering";
/// Gateway: the address of the control plane, if it has its own, answers.
pub const CONTROL_PLANE_ANSWERING: &str = "vip.control-plane-answering";
/// Kubernetes: the API answers. Plugins can install their parts with `kubectl`.
pub const KUBERNETES_INITIALISED: &str = "kubernetes.initialised";
/// Kubernetes, per node: the node is Ready.
pub const KUBERNETES_JOINED: &str = "kubernetes.joined";
/// Network, per node: the pod network is ready.
pub const NETWORK_READY: &str = "network.ready";
/// Agent, per node: it serves claims and addresses.
pub const AGENT_RUNNING: &str = "agent.running";
/// Platform: the first node is installed.
pub const PLATFORM_INITIALISED: &str = "platform.initialised";
/// Platform, per node: the node has joined the platform.
pub const PLATFORM_JOINED: &str = "platform.joined";
