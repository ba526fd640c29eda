//! What the program `arcus-storage-clone` of a storage plugin prints. docs/writing-plugins/backups.md describes it.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// What one server has of a disk. The storage spreads a disk over *parts*, and keeps several copies of each.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct StoredCopy {
    /// Unique in the storage.
    pub id: String,
    /// From 0.
    pub part: usize,
    pub parts: usize,
    /// So many copies of this part must answer, until one knows of each write that another one has missed.
    pub witnesses: usize,
    /// The copies that have missed a write.
    pub outdated: Vec<String>,
    /// What the servers of the other parts need to find theirs. Only the part with the start of the disk has it.
    pub key: Option<String>,
    /// On the file system that can take its clone. `None`: it has no data, or cannot be cloned.
    pub folder: Option<PathBuf>,
    /// Offset and length of its bytes in the disk. Those that no part has are zeros.
    pub ranges: Vec<(u64, u64)>,
}
