//! Stops the pods with volumes for a migration, and lets them start again. The unit `arcus-volumes.service` runs this.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::{FOLDER, kernel};
use crate::config::Config;
use crate::state;

fn marker() -> PathBuf {
    Path::new(FOLDER).join("paused")
}

/// While this holds, the controller deletes the node's pods with volumes, and no new ones start.
pub fn is_paused() -> bool {
    marker().exists()
}

/// Whether the mount differs from the one that this node had when it got the fence of this storage. During a migration
/// that is unknown, and counts as yes. The next `arcus apply` brings the fence of the new storage.
pub fn has_migrated(config: &Config) -> bool {
    let (Some(fence), Some(shared)) = (&config.fence, &config.shared) else {
        return false;
    };
    let (path, key) = (
        Path::new(FOLDER).join("storage"),
        format!("{}\n", fence.storage),
    );
    let Some(mounted) = kernel::mount_at(shared).filter(|_| !is_paused()) else {
        return is_paused();
    };
    match std::fs::read_to_string(&path)
        .unwrap_or_default()
        .strip_prefix(&key)
    {
        // After a server of the storage was replaced, the next mount has the source that the fence names.
        Some(_) if mounted.origin.ends_with(&format!(" {}", fence.storage)) => false,
        Some(first) => first != mounted.origin,
        None => state::store(&path, (key + &mounted.origin).as_bytes()).is_err(),
    }
}

pub fn is_shutting_down() -> Result<bool> {
    let state = Command::new("systemctl").arg("is-system-running").output();
    let state = state.context("cannot run systemctl")?;
    Ok(state.stdout.starts_with(b"stopping"))
}

/// Does not wait for the pods: the migration does, and names those that stay.
pub fn begin() -> Result<()> {
    // A shutdown also stops the unit.
    if is_shutting_down()? {
        return Ok(());
    }
    state::store(&marker(), b"")
}

pub fn end() -> Result<()> {
    match std::fs::remove_file(marker()) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", marker().display())),
    }
}
