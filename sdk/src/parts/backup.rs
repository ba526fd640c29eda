//! The paths on control planes that connect a backup plugin and a Kubernetes plugin.

/// A program of the Kubernetes plugin. It writes the state of the cluster into the empty directory that is its argument.
pub const SAVE: &str = "/var/lib/arcus-kubernetes/save";
/// Has the files of such a directory, and exists only during a restore.
pub const RESTORING: &str = "/var/lib/arcus-restore";
