//! Saves one folder or disk: from its place, from a clone, or from a copy.

use std::collections::BTreeSet;
use std::fs::{File, Metadata};
use std::io::{self, BufReader, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use super::machine::Machine;
use super::process::{End, Limit, Process};
use super::reader::{Request, Wanted};
use super::restic::Restic;
use super::storage::{self, DELETED, LOCK, Root, Walk};
use super::{archive, notes, stamp};
use crate::model::REST;
use crate::model::applications::Writers;
use crate::model::snapshot::{Facts, Mark, Part};
use crate::run::node::{NewPart, Way};

/// The disk reader has sent all files, but they have changed meanwhile.
const CHANGED: End = End::Status(3);

type Entry = io::Result<(PathBuf, Metadata)>;

pub struct Found<'a> {
    root: Root,
    /// Its name and size, if it is a disk.
    pub disk: Option<(&'a str, u64)>,
}

pub fn find<'a>(machine: &Machine, path: &'a str) -> Result<Found<'a>> {
    let root = machine.storage().root_of(path)?;
    let found = root.metadata(path)?;
    let found = found.with_context(|| format!("it is missing in {}", root.name))?;
    let name = (machine.settings.layout.disk_name(path)).filter(|_| found.is_file());
    let disk = name.map(|it| (it, found.len()));
    Ok(Found { root, disk })
}

pub fn stamp(machine: &Machine, path: &str) -> Option<u64> {
    let Found { root, disk } = find(machine, path).ok()?;
    if let Some((name, _)) = disk {
        return machine.reader.ask(&Request::Stamp(name.into())).ok()?.stamp;
    }
    let others = others(machine, &root, path).ok()?;
    let entries = entries(machine, &root, path, &others);
    stamp::stamp(&root.join(""), entries, machine.settings.settled)
}

/// Reads the files while their pods run.
pub fn save(machine: &Machine, new: &NewPart<'_>) -> Result<Facts> {
    let Found { root, disk } = find(machine, &new.part.path)?;
    let Some((name, bytes)) = disk else {
        return save_folder(machine, new, &root);
    };
    // The reader gets the files from the node that has mounted the disk.
    let mut export = Command::new(&machine.settings.disk_reader);
    save_archive(&machine.restic, new, export.args(["export", name]), bytes)
}

pub fn save_at_once(
    machine: &Machine,
    way: Way,
    all: &[NewPart<'_>],
    writers: &Writers,
) -> Result<Vec<Facts>> {
    let disks = all.iter().map(|it| Ok(find(machine, &it.part.path)?.disk));
    let disks = disks.collect::<Result<Vec<_>>>()?;
    let names = (all.iter().zip(&disks)).map(|(new, disk)| disk.map_or(&*new.part.path, |it| it.0));
    let wanted = |kib| Wanted {
        volumes: names.map(String::from).collect(),
        nodes: writers.nodes.clone(),
        limit_ms: writers.limit_ms,
        kib,
    };
    let answer = machine.reader.ask(&match way {
        Way::Clone => Request::Clone(wanted(0)),
        Way::Copy { kib } if disks.contains(&None) => Request::CopyFolder(wanted(kib)),
        Way::Copy { kib } => Request::CopyDisks(wanted(kib)),
    })?;
    let one = |(new, disk): (&NewPart<'_>, &Option<(&str, u64)>)| match &answer.folder {
        Some(folder) => save_still(&machine.restic, new, folder, disk.map(|it| it.1)),
        None => save(machine, new),
    };
    let saved = all.iter().zip(&disks).map(one).collect::<Result<Vec<_>>>();
    machine.reader.ask(&Request::Release)?;
    let saved = saved?;
    ensure!(
        saved.iter().all(|it| it.mark.is_none()),
        "the copy has changed"
    );
    Ok(saved)
}

/// Saves files that nobody changes. `folder` has them at the path of the volume.
fn save_still(
    restic: &Restic,
    new: &NewPart<'_>,
    folder: &Path,
    disk_bytes: Option<u64>,
) -> Result<Facts> {
    let top = folder.join(&new.part.path);
    let (mut holes, mut has_odd_link) = (0_u64, false);
    let entries = Walk::new(top.clone(), |_| true).inspect(|entry| {
        if let Ok((path, it)) = entry {
            holes = holes.saturating_add(it.len().saturating_sub(it.blocks() * 512));
            has_odd_link |=
                it.is_symlink() && path.read_link().is_ok_and(|it| it.to_str().is_none());
        }
    });
    let facts = describe(entries, None);
    let space = rustix::fs::statvfs(&top)?;
    // Before 0.15, restic fills holes in a restore. Before 0.16.1, it damages a link that is not UTF-8.
    let needs_tar = has_odd_link || holes > space.f_bavail * space.f_frsize / 2;
    if let Some(bytes) = disk_bytes.filter(|_| needs_tar) {
        return save_archive(restic, new, &mut archive::create_command(&top), bytes);
    }
    let part = Part {
        disk_bytes,
        is_tree: disk_bytes.is_some(),
        ..new.part.clone()
    };
    let mut backup = backup_of_files(restic, &NewPart { part, ..*new });
    let has_lost_files = restic.save_files(backup.current_dir(folder).env("PWD", folder))?;
    ensure!(!has_lost_files, "files have vanished");
    Ok(facts)
}

/// `command` prints the files of a disk, and has time limits of its own.
fn save_archive(
    restic: &Restic,
    new: &NewPart<'_>,
    command: &mut Command,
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
            let mut reader = Process::start(command, Limit::None)?;
            let mut copied = BufReader::with_capacity(1 << 16, Tee(&mut reader, to));
            let size = archive::measure(&mut copied, "".as_ref())?;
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

fn backup_of_files(restic: &Restic, new: &NewPart<'_>) -> Command {
    let mut backup = restic.backup_of(new);
    backup.arg(
        new.parent
            .map_or("--force".into(), |it| format!("--parent={it}")),
    );
    backup.arg(&new.part.path);
    backup
}

/// What the rest of the shared directory does not have.
fn others(machine: &Machine, root: &Root, path: &str) -> Result<BTreeSet<String>> {
    if path != REST {
        return Ok(BTreeSet::new());
    }
    let mut all = root.volumes(&machine.settings.layout)?;
    all.extend([DELETED.into(), ".arcus*".into()]);
    Ok(all)
}

/// The files and folders of a volume.
fn entries(
    machine: &Machine,
    root: &Root,
    path: &str,
    others: &BTreeSet<String>,
) -> impl Iterator<Item = Entry> {
    let below = |it: &Path| {
        let inner = it.strip_prefix(root.join("")).unwrap_or(it);
        inner.to_string_lossy().into_owned()
    };
    let is_own = move |it: &Path| {
        path != REST || !(others.contains(&below(it)) || below(it).starts_with(".arcus"))
    };
    // These change with each new volume.
    let folders = &machine.settings.layout.folders;
    let is_frame =
        move |it: &Path| path == REST && (below(it).is_empty() || folders.contains(&below(it)));
    Walk::new(root.join(path), is_own)
        .filter(move |it| !it.as_ref().is_ok_and(|it| is_frame(&it.0)))
}

fn save_folder(machine: &Machine, new: &NewPart<'_>, root: &Root) -> Result<Facts> {
    let (path, restic) = (&new.part.path, &machine.restic);
    let (mut backup, others) = (backup_of_files(restic, new), others(machine, root, path)?);
    if path == REST {
        // restic refuses an empty directory.
        notes::create_folder(&root.join(&machine.settings.layout.disk_folder), 0o700)?;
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
    let has_lost_files =
        restic.save_files(backup.current_dir(root.join("")).env("PWD", &root.name))?;
    root.metadata(path)?
        .context("it was deleted while it was read")?;
    let mut facts = describe(entries(machine, root, path, &others), Some(&begun));
    facts.mark = facts.mark.or(has_lost_files.then_some(Mark::Changed));
    Ok(facts)
}

/// `begun`: a file that was changed before the first one was read.
fn describe(entries: impl Iterator<Item = Entry>, begun: Option<&Metadata>) -> Facts {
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
        has_changed |= begun.is_some_and(|it| changed(&found) > changed(it));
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
