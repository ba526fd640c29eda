//! Gives a pod a folder that it cannot write to. The flag of a bind mount is not enough: runc 1.2 and later clear it,
//! unless the pod says `readOnly`. So the folder comes from a read-only mount of the storage, which ends with the pod.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;

use anyhow::{Context, Result, ensure};
use rustix::mount::{MountFlags, UnmountFlags, mount_bind, mount_remount, unmount};

use crate::node::system::{kernel, mounting};

/// Where the storage is mounted until its folder is bound.
static PLACE: Mutex<&str> = Mutex::new("/run/arcus-agent-read-only");

/// Binds `folder`, which is inside `shared`.
pub fn bind(shared: &Path, folder: &Path, target: &Path) -> Result<()> {
    let entry = mounting::entry(shared).filter(|it| it.kind != "none");
    let place = PLACE.lock().expect("a panic ends the program");
    let place = Path::new(*place);
    let bound = match entry {
        Some(entry) => mount_storage(&entry, place).and_then(|()| {
            Ok(mount_bind(
                place.join(folder.strip_prefix(shared)?),
                target,
            )?)
        }),
        // This node stores the directory on its own disk.
        None => mount_bind(folder, target).map_err(Into::into),
    };
    detach(place)?;
    bound.with_context(|| format!("cannot mount {} read-only", folder.display()))?;
    Ok(mount_remount(
        target,
        MountFlags::BIND | MountFlags::RDONLY,
        "",
    )?)
}

/// In a scope of its own, so that the storage's client does not end with the agent.
fn mount_storage(entry: &mounting::Entry, place: &Path) -> Result<()> {
    detach(place)?;
    fs::create_dir_all(place)?;
    let output = Command::new("systemd-run")
        .env_remove("NOTIFY_SOCKET")
        .args([
            "--scope",
            "--quiet",
            "timeout",
            "60",
            "mount",
            "-t",
            &entry.kind,
        ])
        .args(["-o", &format!("{},ro", entry.options), "--", &entry.source])
        .arg(place)
        .output()
        .context("cannot run systemd-run")?;
    ensure!(
        output.status.success() && kernel::mount_at(place).is_some_and(|it| it.refuses_writes),
        "the storage has no read-only mount: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}

fn detach(place: &Path) -> Result<()> {
    while kernel::mount_at(place).is_some() {
        unmount(place, UnmountFlags::DETACH)?;
    }
    Ok(())
}
