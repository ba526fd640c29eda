//! Finds volumes in the shared directory, and in the place for disks.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::fs::{AtFlags, CWD, StatxFlags};

use super::notes::{self, if_present};
use crate::model::applications::Layout;
use crate::settings::Settings;

/// In each of the two: what a restore has not finished.
pub const WORK: &str = ".arcus-restore";
pub const DELETED: &str = "deleted-claims";
pub const LOCK: &str = ".arcus-backup.lock";

pub struct Storage<'a>(pub &'a Settings);

/// An open directory. Its paths stay in this mount, and fail if the mount ends.
pub struct Root {
    pub name: String,
    directory: File,
}

/// The kernel would wait for ever for a server that is gone.
pub fn in_time<T: Send + 'static>(
    path: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    let (sender, result) = mpsc::channel();
    std::thread::spawn(move || _ = sender.send(work()));
    (result.recv_timeout(Duration::from_secs(60)).ok())
        .with_context(|| format!("{path} does not answer"))
}

/// Whether a table like fstab has this mount point.
fn is_listed(point: &str, table: &str) -> bool {
    let text = fs::read(table).unwrap_or_default();
    (String::from_utf8_lossy(&text).lines())
        .any(|it| !it.starts_with('#') && it.split_whitespace().nth(1) == Some(point))
}

impl Storage<'_> {
    pub fn open(&self, name: &str) -> Result<Root> {
        let path = name.to_owned();
        let opened = in_time(name, move || {
            let directory = File::open(&path)?;
            rustix::fs::fstatvfs(&directory)?;
            io::Result::Ok((directory, fs::canonicalize(path)?))
        })?;
        let (directory, real) = opened.with_context(|| format!("{name} does not answer"))?;
        ensure!(
            !self.0.is_mounted || is_listed(&real.to_string_lossy(), "/proc/mounts"),
            "{name} is not mounted"
        );
        Ok(Root {
            name: name.into(),
            directory,
        })
    }

    pub fn shared(&self) -> Result<Root> {
        self.open(&self.0.layout.shared)
    }

    /// The place for disks. A migration takes it out of fstab, and only the next apply out of the settings.
    pub fn place(&self) -> Result<Option<Root>> {
        let Settings { layout, disks, .. } = self.0;
        let is_current = !is_listed(&layout.shared, "/etc/fstab")
            || ["/etc/fstab", "/proc/mounts"]
                .iter()
                .any(|it| is_listed(disks, it));
        (!disks.is_empty() && is_current)
            .then(|| self.open(disks))
            .transpose()
    }

    pub fn placed_disks(&self) -> Result<BTreeSet<String>> {
        (self.place()?).map_or(Ok(BTreeSet::new()), |it| it.volumes(&self.0.layout))
    }

    /// The directory that has this volume. A disk in the shared directory wins, as for the agent.
    pub fn root_of(&self, path: &str) -> Result<Root> {
        let shared = self.shared()?;
        if self.0.layout.disk_name(path).is_none() || shared.is_disk(path)? {
            return Ok(shared);
        }
        match self.place() {
            Ok(Some(place)) if place.is_disk(path)? => Ok(place),
            // While the place is away, an empty folder can stand for a disk in it.
            Err(error) if !shared.has_files(path)? => Err(error),
            _ => Ok(shared),
        }
    }

    /// Only those that have not changed for this long.
    pub fn remove_downloads(&self, age: Duration) -> Result<()> {
        for root in [Some(self.shared()?), self.place()?].into_iter().flatten() {
            let found = root.metadata(WORK)?.and_then(|it| it.modified().ok());
            if found.is_some_and(|it| it.elapsed().unwrap_or_default() >= age) {
                notes::remove(root.join(WORK))?;
            }
        }
        Ok(())
    }
}

/// The path by which this and other programs reach an open folder.
pub fn path_of(folder: &File) -> PathBuf {
    format!("/proc/{}/fd/{}/", std::process::id(), folder.as_raw_fd()).into()
}

impl Root {
    pub fn join(&self, path: impl AsRef<Path>) -> PathBuf {
        path_of(&self.directory).join(path)
    }

    fn unreadable(&self, path: impl AsRef<Path>) -> String {
        format!("cannot read {}/{}", self.name, path.as_ref().display())
    }

    pub fn metadata(&self, path: impl AsRef<Path>) -> Result<Option<Metadata>> {
        if_present(self.join(&path).symlink_metadata()).with_context(|| self.unreadable(path))
    }

    pub fn is_disk(&self, path: &str) -> Result<bool> {
        Ok(self.metadata(path)?.is_some_and(|it| it.is_file()))
    }

    pub fn volumes(&self, layout: &Layout) -> Result<BTreeSet<String>> {
        let mut found = BTreeSet::new();
        for folder in &layout.folders {
            if !self.metadata(folder)?.is_some_and(|it| it.is_dir()) {
                continue;
            }
            for entry in fs::read_dir(self.join(folder)).with_context(|| self.unreadable(folder))? {
                let entry = entry.with_context(|| self.unreadable(folder))?;
                let (path, kind) = (
                    format!("{folder}/{}", entry.file_name().display()),
                    entry.file_type()?,
                );
                if layout.is_volume(&path)
                    && (kind.is_dir() || (kind.is_file() && *folder == layout.disk_folder))
                {
                    found.insert(path);
                }
            }
        }
        Ok(found)
    }

    pub fn has_files(&self, path: impl AsRef<Path>) -> Result<bool> {
        if self.metadata(&path)?.is_none() {
            return Ok(false);
        }
        let mut all = Walk::new(self.join(&path), |_| true);
        let first = all.find(|it| !it.as_ref().is_ok_and(|it| it.1.is_dir()));
        Ok(first
            .transpose()
            .with_context(|| self.unreadable(path))?
            .is_some())
    }

    /// `None`: this file system does not tell.
    pub fn free_mib(&self) -> Result<Option<u64>> {
        let found = rustix::fs::fstatvfs(&self.directory)?;
        Ok((found.f_blocks > 0).then(|| found.f_bavail.saturating_mul(found.f_frsize) >> 20))
    }
}

/// A path and all below it, each folder before its entries. It follows no link, and takes no time from a cache.
pub struct Walk<F> {
    first: Option<PathBuf>,
    open: Vec<fs::ReadDir>,
    is_wanted: F,
}

impl<F: Fn(&Path) -> bool> Walk<F> {
    pub fn new(first: PathBuf, is_wanted: F) -> Self {
        Self {
            first: Some(first),
            open: Vec::new(),
            is_wanted,
        }
    }

    fn visit(&mut self, path: PathBuf) -> io::Result<(PathBuf, Metadata)> {
        // A client of NFS remembers the times for a minute. The next call meets the same error.
        let flags = AtFlags::STATX_FORCE_SYNC | AtFlags::SYMLINK_NOFOLLOW;
        let _ = rustix::fs::statx(CWD, &path, flags, StatxFlags::BASIC_STATS);
        let metadata = path.symlink_metadata()?;
        if metadata.is_dir() {
            self.open.push(fs::read_dir(&path)?);
        }
        Ok((path, metadata))
    }
}

impl<F: Fn(&Path) -> bool> Iterator for Walk<F> {
    type Item = io::Result<(PathBuf, Metadata)>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(path) = self.first.take() {
            return Some(self.visit(path));
        }
        loop {
            match self.open.last_mut()?.next() {
                Some(Ok(entry)) if !(self.is_wanted)(&entry.path()) => {}
                Some(entry) => {
                    return Some(entry.and_then(|it| self.visit(it.path())));
                }
                None => _ = self.open.pop(),
            }
        }
    }
}

/// `None`: its file system has no ACLs.
pub fn has_acl(path: &Path, metadata: &Metadata) -> Option<bool> {
    let has = |name| rustix::fs::lgetxattr(path, name, &mut [0; 0]);
    match has("system.posix_acl_access") {
        Err(rustix::io::Errno::NOTSUP) if metadata.is_dir() => None,
        found => {
            Some(found.is_ok() || (metadata.is_dir() && has("system.posix_acl_default").is_ok()))
        }
    }
}
