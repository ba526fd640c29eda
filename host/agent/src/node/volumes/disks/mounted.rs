//! A disk that a pod of this node has. An open file keeps it from its next node, so readers must notice the end of the pod.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::device::Device;
use super::guard_at;
use crate::node::system::kernel;

/// How often a reader looks whether the pod has ended.
pub const WATCH: Duration = Duration::from_millis(500);

pub struct MountedDisk {
    pub device: Device,
    pub target: PathBuf,
    /// `MAJOR:MINOR`.
    number: String,
}

impl MountedDisk {
    pub fn of(volume: &str) -> Option<Self> {
        let device = Device::of(volume)?;
        let mut mounts = device.mounts("self").into_iter();
        let mounted = mounts.find(|it| guard_at(&it.target).is_some())?;
        Some(Self {
            device,
            target: mounted.target,
            number: mounted.device,
        })
    }

    pub fn is_mounted(&self) -> bool {
        kernel::mount_at(&self.target).is_some_and(|it| it.device == self.number)
    }

    /// The root of its file system.
    pub fn open(&self) -> Result<File> {
        let root = File::open(&self.target)?;
        let is_own = root.metadata()?.dev() == self.device.path().metadata()?.rdev();
        ensure!(is_own, "the pod has ended");
        Ok(root)
    }

    /// As [`MountedDisk::is_mounted`], for a loop that asks often.
    pub fn watcher(&self) -> impl FnMut() -> bool {
        let (mut watched, mut is_mounted) = (Instant::now(), true);
        move || {
            if is_mounted && watched.elapsed() > WATCH {
                (watched, is_mounted) = (Instant::now(), self.is_mounted());
            }
            is_mounted
        }
    }
}
