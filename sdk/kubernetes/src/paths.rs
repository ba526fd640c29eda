//! Paths of Arcus's own files on the nodes.

/// The folder of all of them.
pub const FOLDER: &str = "/var/lib/arcus-kubernetes";
/// Id of the cluster whose Kubernetes this machine runs. Written before anything is installed.
pub const MARK: &str = "/var/lib/arcus-kubernetes/cluster";
/// Exists while Arcus keeps new pods away from the node. Says for which work.
pub const CLOSED: &str = "/var/lib/arcus-kubernetes/closed";
/// Node labels and volumes, for `kubectl apply`.
pub const OBJECTS: &str = "/var/lib/arcus-kubernetes/objects.yaml";
/// The pods that the node had before its drain. Exists until those with a local volume are ready again.
pub const PODS_BEFORE_DRAIN: &str = "/var/lib/arcus-kubernetes/pods-before-drain";
/// The program that writes that file.
pub const NOTE_PODS: &str = "/var/lib/arcus-kubernetes/note-pods";
