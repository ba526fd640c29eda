//! Starts, tests and ends a mount of the storage on Linux. [`crate::node::mount`] decides when.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use rustix::mount::{UnmountFlags, unmount};
use rustix::process::{Pid, Signal, kill_process};

use super::directory::Presence;
use super::machine::Space;
use super::{FOLDER, kernel, pause};
use crate::config::Config;
use crate::state;

/// Exit status of `systemctl`.
const NO_SUCH_UNIT: i32 = 5;

/// Fails with `ENOTCONN` if the client cannot reach enough servers. Writes nothing, so a full storage passes.
pub fn ask(path: &Path) -> Result<Space, Errno> {
    // GlusterFS answers `statfs` from any one brick. It opens a folder only with the quorum that a write needs.
    let opened = rustix::fs::open(path, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty());
    // Other errors say nothing: a NAS need not let root read the folder.
    if let Err(error @ (Errno::NOTCONN | Errno::SHUTDOWN)) = opened.and_then(rustix::fs::fstat) {
        return Err(error);
    }
    rustix::fs::statvfs(path).map(|it| Space {
        size: it.f_blocks * it.f_frsize,
        free: it.f_bavail * it.f_frsize,
    })
}

pub fn is_abandoned(path: &Path) -> bool {
    kernel::mount_at(path).is_some_and(|it| it.is_fuse) && kernel::fuse_clients(path).is_empty()
}

/// While the node has the place for disks, a note names the source of the shared directory. Without the place, that
/// note shows whether it is yet to come, or has gone with its storage.
pub fn presence(config: &Config, path: &Path) -> Presence {
    let Some(shared) = config.shared.as_deref().filter(|it| *it != path) else {
        return Presence::Installed;
    };
    let note = Path::new(FOLDER).join("storage-of-disks");
    let (noted, storage) = (fs::read_to_string(&note).ok(), source(shared));
    let is_local = config
        .member(&config.own)
        .is_some_and(|it| it.stores_directory);
    if source(path).is_none() && kernel::mount_at(path).is_none() && !is_local {
        return without_place(noted.as_deref(), storage.as_deref());
    }
    let storage = storage.unwrap_or_default();
    if noted.as_ref() != Some(&storage) && !pause::is_paused() {
        // The next call tries again.
        let _ = state::store(&note, storage.as_bytes());
    }
    Presence::Installed
}

fn without_place(noted: Option<&str>, storage: Option<&str>) -> Presence {
    match (noted, storage) {
        (Some(old), Some(new)) if old != new => Presence::Migrated,
        // Also with a note: an apply whose first mount fails removes the line again.
        _ => Presence::Awaited,
    }
}

/// A line of fstab.
pub struct Entry {
    pub source: String,
    pub kind: String,
    pub options: String,
}

/// What fstab mounts at this path.
pub fn entry(path: &Path) -> Option<Entry> {
    let fstab = fs::read("/etc/fstab").ok()?;
    entry_in(&String::from_utf8_lossy(&fstab), path)
}

fn source(path: &Path) -> Option<String> {
    entry(path).map(|it| it.source)
}

fn entry_in(fstab: &str, path: &Path) -> Option<Entry> {
    fstab.lines().find_map(|line| {
        let mut fields = line.split_whitespace();
        let source = fields.next().filter(|it| !it.starts_with('#'))?;
        (kernel::unescape(fields.next()?) == path).then_some(Entry {
            source: source.into(),
            kind: fields.next()?.into(),
            options: fields.next().unwrap_or("defaults").into(),
        })
    })
}

/// Mounts as at boot. Through systemd, so that the storage's client does not end with the agent.
pub fn start(path: &Path) -> Result<()> {
    let start = || systemctl(&["start", "--", &path.to_string_lossy()]);
    let mut output = start()?;
    // systemd has not read a line that was added since the boot, and forgets the unit when its mount ends.
    if output.status.code() == Some(NO_SUCH_UNIT) && source(path).is_some() {
        systemctl(&["daemon-reload"])?;
        output = start()?;
    }
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cannot mount {}: {}",
        path.display(),
        printed.trim()
    );
    Ok(())
}

fn systemctl(words: &[&str]) -> Result<Output> {
    let mut command = Command::new("timeout");
    command.env_remove("NOTIFY_SOCKET");
    let output = command.args(["120", "systemctl"]).args(words).output();
    output.context("cannot run systemctl")
}

/// Ends the mount for good. The mounts of pods stay, and every access to them fails: without them, an old pod could
/// write to the node's own disk.
pub fn end(path: &Path) -> Result<()> {
    // A client would open its files again after the fence, and send what it has buffered.
    let clients = kernel::fuse_clients(path);
    for client in clients.iter().filter_map(|id| Pid::from_raw(*id)) {
        let _ = kill_process(client, Signal::KILL);
    }
    while kernel::mount_at(path).is_some() {
        unmount(path, UnmountFlags::FORCE | UnmountFlags::DETACH)
            .with_context(|| format!("cannot unmount {}", path.display()))?;
    }
    for _ in 0..20 {
        if kernel::fuse_clients(path).is_empty() {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    bail!("the client of {} does not end", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_place_counts_as_migrated_only_if_the_storage_has_changed() {
        for (noted, fstab, wanted) in [
            (None, "k1:/data /srv/a\\040b glusterfs", Presence::Awaited),
            (
                Some("k1:/data"),
                "k1:/data /srv/a\\040b glusterfs",
                Presence::Awaited,
            ),
            (
                Some("k1:/data"),
                "#nas:/x /srv/a\\040b nfs",
                Presence::Awaited,
            ),
            (
                Some("k1:/data"),
                "\nnas:/x\t/srv/a\\040b/ nfs",
                Presence::Migrated,
            ),
        ] {
            let storage = entry_in(fstab, Path::new("/srv/a b")).map(|it| it.source);
            assert_eq!(without_place(noted, storage.as_deref()), wanted, "{fstab}");
        }
    }
}
