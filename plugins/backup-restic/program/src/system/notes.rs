//! The files in which a node keeps its state.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

/// The settings and passwords that the plugin has written.
pub const WANTED: &str = "/var/lib/arcus-backup/wanted";
pub const NOTES: &str = "/var/lib/arcus-backup/notes";
/// Those with which the repository has opened. So a wrong new password stops no backup.
pub const WORKING: &str = "/var/lib/arcus-backup/notes/working";
/// The download of Kubernetes, during a restore.
pub const RESTORING: &str = "/var/lib/arcus-restore";
/// Exists from a repair of the repository until a run has read all volumes again.
pub const REPAIRED: &str = "repaired";
pub const BACKUP_LOCK: &str = "/run/arcus-backup.lock";
/// A backup can take hours, so the restore of a claim has a lock of its own.
pub const RESTORE_LOCK: &str = "/run/arcus-backup-restore.lock";

/// An absolute path stays as it is, here and in the functions below.
pub fn path(name: impl AsRef<Path>) -> PathBuf {
    Path::new(NOTES).join(name)
}

pub fn read(name: impl AsRef<Path>) -> Option<String> {
    fs::read_to_string(path(name)).ok()
}

pub fn lines(name: impl AsRef<Path>) -> Vec<String> {
    read(name)
        .unwrap_or_default()
        .lines()
        .map(String::from)
        .collect()
}

/// Other tasks can read the file meanwhile.
pub fn write(name: impl AsRef<Path>, content: impl AsRef<[u8]>) -> Result<()> {
    write_with_mode(&path(name), content.as_ref(), 0o600)
}

pub fn write_with_mode(path: &Path, content: &[u8], mode: u32) -> Result<()> {
    let new = path.with_file_name(format!(".new-{}", std::process::id()));
    let written = fs::write(&new, content)
        .and_then(|()| fs::set_permissions(&new, Permissions::from_mode(mode)))
        .and_then(|()| fs::rename(&new, path));
    written.with_context(|| format!("cannot write {}", path.display()))
}

pub fn write_lines(
    name: impl AsRef<Path>,
    lines: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<()> {
    write(
        name,
        String::from_iter(lines.into_iter().map(|it| format!("{}\n", it.as_ref()))),
    )
}

pub fn append(name: &str, line: &str) -> Result<()> {
    let mut file = File::options().create(true).append(true).open(path(name))?;
    Ok(writeln!(file, "{line}")?)
}

/// `None`: the file does not exist.
pub fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Removes a file or folder, if it exists.
pub fn remove(name: impl AsRef<Path>) -> Result<()> {
    let path = path(name);
    let removed = path.symlink_metadata().and_then(|it| match it.is_dir() {
        true => fs::remove_dir_all(&path),
        false => fs::remove_file(&path),
    });
    if_present(removed)
        .map(drop)
        .with_context(|| format!("cannot delete {}", path.display()))
}

/// The entries of a folder whose names begin with this text, in order.
pub fn entries(folder: impl AsRef<Path>, start: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in if_present(fs::read_dir(folder))?.into_iter().flatten() {
        let entry = entry?;
        if entry
            .file_name()
            .as_encoded_bytes()
            .starts_with(start.as_bytes())
        {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

pub fn remove_all(start: &str) -> Result<()> {
    entries(NOTES, start)?.iter().try_for_each(remove)
}

/// An existing folder keeps its mode.
pub fn create_folder(path: &Path, mode: u32) -> Result<()> {
    if !path.is_dir() {
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        fs::set_permissions(path, Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// Waits for the lock of an open file. Returns whether it has it.
pub fn wait_for_lock(file: &File, is_shared: bool, seconds: u64, holder: &str) -> io::Result<bool> {
    let (begun, mut is_first) = (Instant::now(), true);
    loop {
        match if is_shared {
            file.try_lock_shared()
        } else {
            file.try_lock()
        } {
            Ok(()) => return Ok(true),
            Err(fs::TryLockError::Error(error)) => return Err(error),
            Err(_) if begun.elapsed().as_secs() >= seconds => return Ok(false),
            Err(_) if std::mem::take(&mut is_first) => eprintln!("waiting for the end of {holder}"),
            Err(_) => std::thread::sleep(Duration::from_secs(1)),
        }
    }
}

pub fn lock(path: &str, is_shared: bool, seconds: u64, holder: &str) -> Result<File> {
    let file =
        File::create(path).with_context(|| format!("cannot open {path}; run this as root"))?;
    if !wait_for_lock(&file, is_shared, seconds, holder)? {
        bail!("{holder} still runs on this node after {seconds} s; try again later");
    }
    Ok(file)
}
