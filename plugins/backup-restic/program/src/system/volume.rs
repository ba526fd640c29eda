//! Saves one folder or disk.

use std::collections::BTreeSet;
use std::fs::{File, Metadata};
use std::io::{self, BufReader, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

use super::process::{End, Limit, Process};
use super::restic::Restic;
use super::storage::{self, DELETED, LOCK, Root, Storage, Walk};
use super::{archive, notes};
use crate::model::REST;
use crate::model::snapshot::{Facts, Mark, Part};
use crate::run::node::NewPart;
use crate::settings::Settings;

/// The disk reader has sent all files, but they have changed meanwhile.
const CHANGED: End = End::Status(3);

pub fn save(settings: &Settings, restic: &Restic, new: &NewPart<'_>) -> Result<Facts> {
    let path = &new.part.path;
    let root = Storage(settings).root_of(path)?;
    let found = root
        .metadata(path)?
        .with_context(|| format!("it is missing in {}", root.name))?;
    match settings.layout.disk_name(path).filter(|_| found.is_file()) {
        Some(name) => save_disk(settings, restic, new, name, found.len()),
        None => save_folder(settings, restic, new, &root),
    }
}

/// The reader gets the files from the node that has mounted the disk.
fn save_disk(
    settings: &Settings,
    restic: &Restic,
    new: &NewPart<'_>,
    name: &str,
    bytes: u64,
) -> Result<Facts> {
    let part = Part {
        disk_bytes: Some(bytes),
        ..new.part.clone()
    };
    restic.store(
        restic.backup_of(&NewPart { part, ..*new }),
        "files.tar",
        |to| {
            // It has time limits of its own.
            let mut reader = Process::start(
                Command::new(&settings.disk_reader).args(["export", name]),
                Limit::None,
            )?;
            let size =
                archive::measure(&mut BufReader::with_capacity(1 << 16, Tee(&mut reader, to)))?;
            let ended = reader.wait()?;
            if ![End::Status(0), CHANGED].contains(&ended.end) {
                bail!(ended.reason());
            }
            Ok(Facts {
                mark: (ended.end == CHANGED).then_some(Mark::Changed),
                kib: Some(size.kib.min(bytes / 1024)),
                is_empty: !size.has_files,
                ..Facts::default()
            })
        },
    )
}

/// Writes all that is read.
struct Tee<'a>(&'a mut dyn Read, &'a mut dyn Write);

impl Read for Tee<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.write_all(&buffer[..count]).map(|()| count)
    }
}

fn save_folder(
    settings: &Settings,
    restic: &Restic,
    new: &NewPart<'_>,
    root: &Root,
) -> Result<Facts> {
    let (path, mut backup, mut others) = (&new.part.path, restic.backup_of(new), BTreeSet::new());
    if path == REST {
        // restic refuses an empty directory.
        notes::create_folder(&root.join(&settings.layout.disk_folder), 0o700)?;
        others = root.volumes(&settings.layout)?;
        others.extend([DELETED.into(), ".arcus*".into()]);
        notes::write_lines(
            "excluded",
            others.iter().map(|it| format!("{}/{it}", root.name)),
        )?;
        backup.arg("--exclude-file").arg(notes::path("excluded"));
    }
    // The time of the start, by the clock of the storage. A full storage can refuse that.
    let lock = File::open(root.join(LOCK))?;
    let _ = lock.set_modified(std::time::SystemTime::now());
    let begun = lock.metadata()?;
    backup
        .args(new.parent.map(|it| format!("--parent={it}")))
        .arg(path);
    let has_lost_files =
        restic.save_files(backup.current_dir(root.join("")).env("PWD", &root.name))?;
    root.metadata(path)?
        .context("it was deleted while it was read")?;

    let top = root.join("");
    let below = |it: &Path| {
        it.strip_prefix(&top)
            .unwrap_or(it)
            .to_string_lossy()
            .into_owned()
    };
    let is_own = |it: &Path| {
        path != REST || !(others.contains(&below(it)) || below(it).starts_with(".arcus"))
    };
    // These change with each new volume.
    let is_frame = |it: &Path| {
        path == REST && (below(it).is_empty() || settings.layout.folders.contains(&below(it)))
    };
    let entries = Walk::new(root.join(path), is_own)
        .filter(|it| !it.as_ref().is_ok_and(|it| is_frame(&it.0)));
    let mut facts = describe(entries, &begun);
    facts.mark = facts.mark.or(has_lost_files.then_some(Mark::Changed));
    Ok(facts)
}

fn describe(
    entries: impl Iterator<Item = io::Result<(std::path::PathBuf, Metadata)>>,
    begun: &Metadata,
) -> Facts {
    let changed = |it: &Metadata| (it.ctime(), it.ctime_nsec());
    let (mut bytes, mut has_acls, mut has_files, mut has_changed) = (0, Some(false), false, false);
    for entry in entries {
        let Ok((path, found)) = entry else {
            has_changed = true;
            continue;
        };
        bytes += found.blocks() * 512
            / if found.is_dir() {
                1
            } else {
                found.nlink().max(1)
            };
        has_changed |= changed(&found) > changed(begun);
        has_files |= !found.is_dir();
        if has_acls == Some(false) {
            has_acls = storage::has_acl(&path, &found);
        }
    }
    Facts {
        mark: has_changed.then_some(Mark::Changed),
        kib: Some(bytes.div_ceil(1024)),
        has_acls: has_acls == Some(true),
        is_empty: !has_files,
        ..Facts::default()
    }
}
