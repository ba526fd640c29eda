//! Paths that Arcus uses on a node.
use sha2::{Digest, Sha256};

/// Version of everything that Arcus and its built-in plugins store on a node. It is in the file `format` of the
/// cluster's folder, and each script checks it first.
pub const FORMAT: u32 = 1;
/// Code of the problem that a newer Arcus has written the state on a node.
pub const NEWER_STATE: &str = "node.newer-state";
/// Code of the problem that the state on a node is damaged.
pub const UNREADABLE_STATE: &str = "node.unreadable-state";

/// Paths on the node. Only tests change them.
#[derive(Debug, Clone)]
pub struct Layout {
    /// The cluster's folder, with mode 0700. Holds the lock, the fencing token, secrets, jobs and records.
    pub state: String,
    /// Parent of each batch's private folder. On tmpfs, never `/tmp`.
    pub run: String,
    /// Path of fstab.
    pub fstab: String,
    /// Whether no plugin may read the content of a path, also through a symbolic link.
    pub private: fn(&str) -> bool,
}

impl Layout {
    /// The paths for the cluster with this id.
    pub fn new(cluster_id: &str) -> Self {
        Self {
            state: format!("/var/lib/arcus/{cluster_id}"),
            run: "/run".into(),
            fstab: "/etc/fstab".into(),
            private: |_| false,
        }
    }

    /// The file with the digest of what Arcus last wrote to this path.
    pub(crate) fn written(&self, path: &str) -> String {
        format!(
            "{}/written/{}",
            self.state,
            hex::encode(Sha256::digest(path))
        )
    }

    /// Adds paths whose content no plugin may read.
    pub fn keeping(self, private: fn(&str) -> bool) -> Self {
        Self { private, ..self }
    }

    /// Puts all paths below one folder. For tests that must not change their machine.
    pub fn below(root: &str) -> Self {
        Self {
            state: format!("{root}/state"),
            run: root.into(),
            fstab: format!("{root}/fstab"),
            private: |_| false,
        }
    }
}
