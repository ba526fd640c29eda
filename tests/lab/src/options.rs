//! Options of a world.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::folder::Folder;

/// Options for [`crate::World::start`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Options {
    /// The world's folder, in which other processes can find it. Default: a temporary one.
    pub dir: Option<PathBuf>,
    /// Whether the nodes continue after this process ends, as for `lab up`.
    pub keep: bool,
    /// Size of each node's root disk. It uses memory only for its content.
    pub root_disk: String,
    /// Size of the data disk of each storage node.
    pub data_disk: String,
    /// The data disks are folders in the world's folder instead of memory, so a sync takes time. They have no size.
    #[serde(default)]
    pub data_on_drive: bool,
    /// The data disks have XFS, which can clone files. They cannot change their size.
    #[serde(default)]
    pub has_xfs: bool,
    /// Settings of stand-ins: files in `/etc/arcus-lab/` on every node, by name. They exist before the node boots.
    pub knobs: BTreeMap<String, String>,
    /// The registry serves the images of this folder instead of its own of the same name.
    pub folder: Option<Folder>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            dir: None,
            keep: false,
            root_disk: "4g".into(),
            data_disk: "2g".into(),
            data_on_drive: false,
            has_xfs: false,
            knobs: BTreeMap::new(),
            folder: None,
        }
    }
}

impl Options {
    /// Gives the data disks XFS, and this size.
    #[must_use]
    pub fn xfs(self, size: &str) -> Self {
        Self {
            has_xfs: true,
            data_disk: size.into(),
            ..self
        }
    }

    /// Adds the images of a folder, and makes the disks large enough for them.
    pub fn folder(mut self, folder: &Folder) -> Self {
        self.folder = Some(folder.clone());
        self.root_disk = "8g".into();
        self
    }

    /// Adds a setting for stand-ins.
    pub fn knob(mut self, name: &str, content: &str) -> Self {
        self.knobs.insert(name.to_owned(), content.to_owned());
        self
    }
}
