//! Checks a disk with e2fsck, and tells damage from a storage that fails. Only safe repairs run here.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use super::{Damaged, header, image};
use crate::node::system::FOLDER;

/// What e2fsck prints if it cannot reach the disk, or may not use it. Its status is then the same as for damage.
const NO_ACCESS: [&str; 11] = [
    "Error reading block",
    "Error writing block",
    "Input/output error",
    "short read",
    "short write",
    "not connected",
    "No space left",
    "Memory allocation failed",
    "resource busy",
    "MMP: device currently active",
    "fsck being run",
];

/// What e2fsck prints for a file that is being copied. Releases up to 5 have noted that as damage.
const CUT_OFF: &str = "Either the superblock or the partition table";

/// Runs a full check. Returns its status and output, unless it has failed to read or write.
pub fn run(mut e2fsck: Command, answers: &str, disk: &Path) -> Result<(i32, String)> {
    let output = e2fsck
        .args(["-f", answers])
        .arg(disk)
        .env("LC_ALL", "C")
        .output();
    let output = output.context("cannot run e2fsck")?;
    // Each try can have another device, and the same fault must give the same event.
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        .replace(&format!("{}: ", disk.display()), "");
    if let Some(sign) = NO_ACCESS.iter().find(|it| said.contains(*it)) {
        eprintln!("e2fsck {answers} {}: {said}", disk.display());
        bail!("e2fsck cannot use the disk now ({sign}); check the storage with `arcus verify`");
    }
    Ok((output.status.code().context("e2fsck was killed")?, said))
}

/// Makes the repairs that need no decision. With `-y`, e2fsck would overwrite each block that it cannot read.
pub fn safely(e2fsck: Command, volume: &str, disk: &Path) -> Result<()> {
    let (status, said) = run(e2fsck, "-p", disk)?;
    eprintln!("{volume}: e2fsck -p: {said}");
    let findings = said
        .split("UNEXPECTED INCONSISTENCY")
        .next()
        .unwrap_or_default();
    let last = findings.trim().lines().last().unwrap_or_default();
    match status {
        0..4 => Ok(()),
        4..8 => bail!(Damaged(arcus_backup::shortened(last.trim(), 200))),
        8..16 if status & 4 != 0 || said.contains("superblock") => {
            bail!(Damaged("e2fsck cannot finish its check".into()))
        }
        _ => bail!(
            "e2fsck has ended with status {status}; see `journalctl -u arcus-agent` on this node"
        ),
    }
}

/// When `arcus repair` last asked for a check of all disks; 0 if never. The storage is down then, so it writes a file on
/// each node. Later nodes get the time from the storage.
pub fn demanded(shared: &Path) -> Result<u64> {
    let own = fs::metadata(Path::new(FOLDER).join("check-disks"))
        .map_or(0, |it| it.mtime().unsigned_abs());
    let note = image::work(shared, "check-disks")?;
    let noted = fs::read_to_string(&note)
        .ok()
        .and_then(|it| it.parse().ok())
        .unwrap_or(0);
    if own > noted {
        // A full storage must not keep the disk from its pod.
        let _ = fs::write(note, own.to_string());
    }
    Ok(own.max(noted))
}

/// Has the fingerprint of a damaged disk, and the finding. While it matches, no node writes to the disk.
pub fn damage_note(shared: &Path, volume: &str) -> Result<PathBuf> {
    image::work(shared, &format!("{volume}.damaged"))
}

/// The damage that a node has found, unless the disk has changed since.
pub fn noted_damage(note: &Path, disk: &File) -> Result<Option<Damaged>> {
    if !note.try_exists()? {
        return Ok(None);
    }
    let (text, start) = (fs::read_to_string(note)?, header::fingerprint(disk)? + " ");
    let finding = text.strip_prefix(&start).filter(|it| !it.contains(CUT_OFF));
    Ok(finding.map(|it| Damaged(it.into())))
}

/// Does the work unless the disk is known to be damaged. Notes the damage that the work finds.
pub fn unless_damaged(note: &Path, disk: &File, work: impl FnOnce() -> Result<()>) -> Result<()> {
    if let Some(damage) = noted_damage(note, disk)? {
        bail!(damage);
    }
    let result = work();
    if let Some(Damaged(finding)) = result.as_ref().err().and_then(|it| it.downcast_ref()) {
        fs::write(note, format!("{} {finding}", header::fingerprint(disk)?))?;
    }
    result
}
