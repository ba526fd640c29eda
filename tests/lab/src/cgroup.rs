//! Control groups of the nodes. They kill all processes of a node at once and show when none is left.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::wait::wait_until;

/// The mount point of the cgroup2 file system. It may exist next to version 1.
pub(crate) struct Root(PathBuf);

impl Root {
    pub(crate) fn find() -> Result<Self> {
        let mounts =
            fs::read_to_string("/proc/self/mountinfo").context("reading /proc/self/mountinfo")?;
        // The last mount counts: a world mounts its own over the machine's.
        let found = mounts.lines().rev().find_map(|line| {
            let (before, after) = line.split_once(" - ")?;
            let mut after = after.split(' ');
            (after.next()? == "cgroup2")
                .then(|| PathBuf::from(before.split(' ').nth(4).unwrap_or_default()))
        });
        let root = found.context(
            "no cgroup2 file system is mounted; run `mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified`",
        )?;
        Ok(Self(root))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn group(&self, path: &str) -> Group {
        Group(self.0.join(path))
    }
}

/// A control group with all groups below it.
pub(crate) struct Group(PathBuf);

impl Group {
    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn below(&self, name: &str) -> Self {
        Self(self.0.join(name))
    }

    /// Whether it has no processes.
    pub(crate) fn is_empty(&self) -> bool {
        let events = fs::read_to_string(self.0.join("cgroup.events")).unwrap_or_default();
        events.lines().any(|line| line == "populated 0")
    }

    /// Kills all its processes at once and waits until they have ended.
    pub(crate) fn kill(&self) -> Result<()> {
        // The last process of a node unmounts its disks. If that were the client of FUSE, it would wait for itself.
        let _mounts = self.mount_namespaces();
        // A process that is just starting can join after the first signal.
        wait_until(
            &format!("the end of all processes in {}", self.0.display()),
            Duration::from_secs(20),
            || self.signal().map(|()| self.is_empty() || !self.0.exists()),
        )
        .map(drop)
    }

    /// Those of its processes. When the last one closes, the kernel frees the loop devices of their mounts.
    fn mount_namespaces(&self) -> Vec<fs::File> {
        let ids = fs::read_to_string(self.0.join("cgroup.procs")).unwrap_or_default();
        let first = ids
            .lines()
            .take(1)
            .map(|id| fs::File::open(format!("/proc/{id}/ns/mnt")));
        let below = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let below = below.filter(|it| it.path().is_dir());
        let below = below.flat_map(|it| Self(it.path()).mount_namespaces());
        first.flatten().chain(below).collect()
    }

    fn signal(&self) -> Result<()> {
        match fs::write(self.0.join("cgroup.kill"), "1") {
            Err(_) if !self.0.exists() => Ok(()),
            sent => sent.with_context(|| format!("killing {}", self.0.display())),
        }
    }

    /// Removes it and all groups below it. They must be empty.
    pub(crate) fn remove(&self) -> Result<()> {
        if !self.0.exists() {
            return Ok(());
        }
        for entry in
            fs::read_dir(&self.0).with_context(|| format!("reading {}", self.0.display()))?
        {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                Group(entry.path()).remove()?;
            }
        }
        // A group can be busy for a moment after its last process has ended, or because one has joined late.
        let mut last = None;
        let gone = wait_until("rmdir", Duration::from_secs(5), || {
            match fs::remove_dir(&self.0) {
                Ok(()) => Ok(true),
                Err(error) => {
                    last = Some(error);
                    self.signal()?;
                    Ok(!self.0.exists())
                }
            }
        });
        if gone.is_err() {
            bail!(
                "removing {}: {}",
                self.0.display(),
                last.map(|e| e.to_string()).unwrap_or_default()
            );
        }
        Ok(())
    }
}
