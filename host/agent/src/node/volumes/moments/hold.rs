//! Stops the writers of volumes for a moment: freezes a disk, or pauses the containers that have a folder.
//!
//! Each has a thread that ends this at its time limit. If the agent ends first, its unit runs [`end_all`].

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_backup::reading::Obstacle;

use crate::node::system::kernel;
use crate::node::volumes::disks::mounted::MountedDisk;
use crate::node::volumes::disks::{Busy, ioctl};
use crate::node::volumes::recovery;

/// Has a link to each mount and each file of a control group that may be frozen.
const NOTES: &str = "/run/arcus-agent-held";
const GROUPS: &str = "/sys/fs/cgroup";
/// The part of the time limit that is left for the thaw.
const MARGIN: Duration = Duration::from_millis(100);

enum Target {
    /// Its mount point and root. A frozen disk that is unmounted could never be thawed.
    Disk(PathBuf, File, Busy),
    /// The file `cgroup.freeze`.
    Container(PathBuf),
}

impl Target {
    fn path(&self) -> &Path {
        let (Self::Disk(path, ..) | Self::Container(path)) = self;
        path
    }

    /// A disk can take longer, while the storage does not answer.
    fn freeze(&self) -> Result<()> {
        match self {
            Self::Disk(_, root, _busy) => Ok(ioctl::freeze(root)?),
            Self::Container(file) => Ok(fs::write(file, "1")?),
        }
    }

    fn is_frozen(&self) -> bool {
        let Self::Container(file) = self else {
            return true;
        };
        // A container that has ended writes no more.
        let events = fs::read_to_string(file.with_file_name("cgroup.events"));
        events.is_err()
            || events.is_ok_and(|it| it.contains("frozen 1") || it.contains("populated 0"))
    }

    fn thaw(&self) -> Result<()> {
        match self {
            Self::Disk(_, root, _) => Ok(ioctl::thaw(root)?),
            Self::Container(file) => Ok(fs::write(file, "0")?),
        }
    }

    /// Returns whether it was frozen until `release` ended.
    fn hold(
        &self,
        end: Instant,
        frozen: &Sender<()>,
        release: &mpsc::Receiver<()>,
    ) -> Result<bool> {
        let note = Path::new(NOTES).join(format!("{:?}", thread::current().id()));
        fs::create_dir_all(NOTES)?;
        std::os::unix::fs::symlink(self.path(), &note)?;
        let held = self.freeze().map(|()| {
            while !self.is_frozen() && Instant::now() < end {
                thread::sleep(Duration::from_millis(2));
            }
            let is_in_time = Instant::now() < end && frozen.send(()).is_ok();
            let left = end.saturating_duration_since(Instant::now());
            let is_released =
                is_in_time && release.recv_timeout(left) != Err(mpsc::RecvTimeoutError::Timeout);
            let _ = self.thaw();
            is_released
        });
        fs::remove_file(note)?;
        held
    }
}

/// The writers go on when it is dropped, or at its time limit.
pub struct Hold(Vec<(Sender<()>, JoinHandle<Result<bool>>)>);

fn too_long(limit: Duration) -> anyhow::Error {
    let message = format!(
        "its writers would wait longer than {} ms",
        limit.as_millis()
    );
    Obstacle::TooBusy.because(message).into()
}

impl Hold {
    pub fn of_disks(volumes: &[String], limit: Duration) -> Result<Self> {
        let mut targets = Vec::new();
        for volume in volumes {
            let busy = Busy::take(volume)?;
            let disk = MountedDisk::of(volume).context("the pod has ended")?;
            ensure!(!disk.device.has_errors(), "the disk has failed");
            targets.push(Target::Disk(disk.target.clone(), disk.open()?, busy));
        }
        // Nothing can interrupt a freeze, so it must have little left to write.
        for _ in 0..5 {
            let begun = Instant::now();
            for target in &targets {
                if let Target::Disk(_, root, _) = target {
                    rustix::fs::syncfs(root)?;
                }
            }
            if begun.elapsed() < limit / 3 {
                return Self::begin(targets, limit);
            }
        }
        Err(too_long(limit))
    }

    /// `path`: of a folder in the shared directory.
    pub fn of_folder(path: &str, limit: Duration) -> Result<Self> {
        let mut files = BTreeSet::new();
        for id in kernel::processes().filter(|it| recovery::is_container(*it)) {
            let read = |name| fs::read_to_string(format!("/proc/{id}/{name}")).unwrap_or_default();
            if read("mountinfo").lines().any(|it| can_write(it, path)) {
                let groups = read("cgroup");
                let Some(group) = groups.lines().find_map(|it| it.strip_prefix("0::/")) else {
                    continue;
                };
                let file = Path::new(GROUPS).join(group).join("cgroup.freeze");
                ensure!(
                    file.exists(),
                    "a pause needs version 2 of the control groups"
                );
                files.insert(file);
            }
        }
        // Somebody else has paused such a one.
        files.retain(|it| fs::read_to_string(it).is_ok_and(|it| it.trim() == "0"));
        Self::begin(files.into_iter().map(Target::Container).collect(), limit)
    }

    fn begin(targets: Vec<Target>, limit: Duration) -> Result<Self> {
        let (end, mut hold) = (
            Instant::now() + limit.saturating_sub(MARGIN),
            Self(Vec::new()),
        );
        let (frozen, reports) = mpsc::channel();
        for target in targets {
            let ((release, released), frozen) = (mpsc::channel(), frozen.clone());
            let thread =
                thread::Builder::new().spawn(move || target.hold(end, &frozen, &released))?;
            hold.0.push((release, thread));
        }
        drop(frozen);
        let report = |_| reports.recv_timeout(end.saturating_duration_since(Instant::now()));
        match (0..hold.0.len()).try_for_each(report) {
            Ok(()) => Ok(hold),
            Err(_) => Err(hold.end(limit).err().unwrap_or_else(|| too_long(limit))),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails if a writer has gone on before.
    pub fn end(self, limit: Duration) -> Result<()> {
        let threads = Vec::from_iter(self.0.into_iter().map(|(_release, thread)| thread));
        let mut is_whole = true;
        for thread in threads {
            is_whole &= thread.join().unwrap_or(Ok(false))?;
        }
        is_whole.then_some(()).ok_or_else(|| too_long(limit))
    }
}

/// Whether a line of `mountinfo` lets a container write to this folder. With NFS, its path is in the source.
fn can_write(line: &str, path: &str) -> bool {
    let Some((own, of_source)) = line.split_once(" - ") else {
        return false;
    };
    let (own, source) = (Vec::from_iter(own.split(' ')), of_source.split(' ').nth(1));
    let has_it = |text: &str| format!("{text}/").contains(&format!("/{path}/"));
    matches!(own[..], [_, _, _, root, _, options, ..]
        if options.starts_with("rw") && (has_it(root) || source.is_some_and(has_it)))
}

/// `arcus-agent thaw`.
pub fn end_all() -> Result<()> {
    for note in fs::read_dir(NOTES).into_iter().flatten() {
        let note = note?.path();
        // It can have ended, or was not frozen yet.
        let _ = match note.read_link()?.starts_with(GROUPS) {
            true => fs::write(&note, "0"),
            false => File::open(&note).and_then(|it| Ok(ioctl::thaw(&it)?)),
        };
        fs::remove_file(note)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_container_that_can_write_to_the_folder_pauses() {
        for (root, options, source, is_paused) in [
            ("/claims/db", "rw,relatime", "k1:/data", true),
            ("/claims/db/logs", "rw", "k1:/data", true),
            ("/", "rw", "nas:/export/claims/db", true),
            ("/claims/db", "ro", "k1:/data", false),
            ("/claims/db2", "rw", "k1:/data", false),
            ("/", "rw", "k1:/data", false),
        ] {
            let line = format!("9 8 0:7 {root} /claims/db {options} shared:1 - fuse {source} rw");
            assert_eq!(can_write(&line, "claims/db"), is_paused, "{line}");
        }
    }
}
