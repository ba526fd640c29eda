//! Restores all volumes that it can, and names the others.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use arcus_backup_types::Outcome;

use super::download::Download;
use crate::model::catalog::{Backup, Catalog};
use crate::model::choice::{self, Source};
use crate::model::snapshot::Member;
use crate::model::{DUMPS, REST};
use crate::run::locks::{self, Access};
use crate::system::machine::Machine;
use crate::system::restic::pattern;
use crate::system::storage::{DELETED, Root, WORK, Walk};
use crate::system::{notes, restic, status};

pub fn restore(machine: &Machine, id: &str) -> Result<()> {
    let catalog = restic::noted_catalog();
    let backup = catalog
        .backup(id)
        .with_context(|| format!("the repository has no backup {id}"))?;
    let (shared, mut present) = (
        machine.storage().shared()?,
        machine.storage().placed_disks()?,
    );
    for unit in units(machine, &shared.join(""))? {
        if shared.has_files(&unit)? {
            present.insert(unit.display().to_string());
        }
    }
    // They are newer than any backup. Other plugins leave them alone, too.
    let kept = &present - &BTreeSet::from_iter(notes::lines("restored"));
    notes::write_lines(Path::new(notes::RESTORING).join("kept"), &kept)?;
    let mut work = Restore {
        machine,
        catalog: &catalog,
        access: locks::access(machine),
        result: kept.iter().map(|it| (Outcome::Left, it.clone())).collect(),
        shared,
        present,
    };
    for member in backup
        .list
        .members
        .iter()
        .filter(|it| !kept.contains(&it.path))
    {
        work.restore_member(backup, member)?;
    }
    for path in backup
        .list
        .excluded
        .difference(&kept)
        .filter(|it| machine.settings.layout.is_volume(it))
    {
        // Pods run as any user.
        notes::create_folder(&work.shared.join(path), 0o777)?;
        work.result.push((Outcome::Empty, path.clone()));
    }
    for (dump, part) in choice::dumps(&catalog, backup) {
        let is_cloned = |path: &String| {
            let member = backup.list.member(path).filter(|_| !kept.contains(path));
            member.is_some_and(|it| catalog.is_from_clone(it))
        };
        if choice::all_volumes(part, is_cloned) {
            continue;
        }
        let outcome = match choice::all_volumes(part, |it| backup.list.member(it).is_some()) {
            true if choice::all_volumes(part, |it| kept.contains(it)) => Outcome::SpareDump,
            true => Outcome::Dump,
            false => Outcome::OnlyDump,
        };
        work.result.push((outcome, choice::dump_arguments(dump)));
    }
    machine.storage().remove_downloads(Duration::ZERO)?;
    status::note_outcomes(id, &work.result)
}

struct Restore<'a> {
    machine: &'a Machine,
    catalog: &'a Catalog,
    access: Access,
    shared: Root,
    /// The units that had files at the start.
    present: BTreeSet<String>,
    result: Vec<(Outcome, String)>,
}

impl Restore<'_> {
    fn restore_member(&mut self, backup: &Backup, member: &Member) -> Result<()> {
        let path = &member.path;
        let is_volume = self.machine.settings.layout.is_volume(path);
        if let Some(id) = member
            .id
            .as_ref()
            .filter(|_| (is_volume || path == REST) && !self.present.contains(path))
            && !self.try_unit(Source { backup, member, id }, path)?
        {
            return Ok(());
        }
        let has_no_unit = path == REST || path.starts_with(DUMPS);
        if (has_no_unit && member.id.is_some()) || notes::lines("restored").contains(path) {
            self.result.extend(
                member
                    .facts
                    .mark
                    .as_ref()
                    .map(|it| (Outcome::Marked, format!("{path} ({it})"))),
            );
        } else {
            self.result
                .push((Outcome::Lacks, member.name().to_string()));
            if is_volume {
                remove_empty(&self.shared, path.as_ref())?;
            }
        }
        Ok(())
    }

    /// Returns whether it has worked. Only a fault of this unit lets the restore go on; after an outage, the next try brings back all.
    fn try_unit(&mut self, source: Source<'_>, path: &str) -> Result<bool> {
        let Err(error) = self.bring_back(source, path) else {
            return Ok(true);
        };
        let answer = self
            .machine
            .restic
            .ask(&["cat", "config"], Access::Unlocked);
        answer.context("the repository does not answer; run `arcus restore` again")?;
        self.machine.storage().remove_downloads(Duration::ZERO)?;
        if path != REST {
            remove_empty(&self.shared, path.as_ref())?;
        } else if let Ok(units @ [_, ..]) = self.units_in(source.id).as_deref() {
            // The rest has several units, and in release 3 all volumes. One that is damaged must not cost the others.
            return units
                .iter()
                .try_for_each(|it| self.try_unit(source, it).map(drop))
                .map(|()| true);
        }
        self.result
            .push((Outcome::Failed, format!("{path} ({error:#})")));
        Ok(false)
    }

    fn units_in(&self, id: &str) -> Result<Vec<String>> {
        let (restic, folders) = (&self.machine.restic, &self.machine.settings.layout.folders);
        let mut command = restic.reading(&["ls", id, "/"], Access::Unlocked);
        let text = restic.read(command.args(folders.iter().map(|it| pattern(it))), |it| {
            Ok(std::io::read_to_string(it)?)
        })?;
        let all = text
            .lines()
            .filter_map(|it| it.strip_prefix('/').map(String::from));
        Ok(all
            .filter(|it| !folders.contains(it) && !self.present.contains(it))
            .collect())
    }

    fn bring_back(&self, source: Source<'_>, path: &str) -> Result<()> {
        let disk_bytes = self
            .catalog
            .part(source.member)
            .and_then(|it| it.disk_bytes);
        if disk_bytes.is_some() {
            remove_empty(&self.shared, path.as_ref())?;
        }
        let options = match path {
            REST => self
                .present
                .iter()
                .map(|it| format!("--exclude={}", pattern(it)))
                .collect(),
            _ => vec![format!("--include={}", pattern(path))],
        };
        Download::new(self.machine, self.catalog, source, disk_bytes, self.access).get(
            &options,
            |root| {
                units(self.machine, &root.join(WORK))?
                    .iter()
                    .try_for_each(|it| move_back(root, it))
            },
        )
    }
}

/// What a restore decides on as a whole: each volume, and each other entry of the directory.
fn units(machine: &Machine, directory: &Path) -> Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for path in notes::entries(directory, "")? {
        let name = path.strip_prefix(directory)?.display().to_string();
        if machine.settings.layout.folders.contains(&name) && path.symlink_metadata()?.is_dir() {
            all.extend(notes::entries(path, "")?);
        } else if !name.starts_with(".arcus") && ![".trashcan", DELETED].contains(&&*name) {
            all.push(path);
        }
    }
    all.iter()
        .map(|it| Ok(it.strip_prefix(directory)?.into()))
        .collect()
}

/// Takes a unit from the download, unless the storage has files there.
fn move_back(root: &Root, unit: &Path) -> Result<()> {
    if root.has_files(unit)? {
        return Ok(());
    }
    let (work, folder) = (root.join(WORK), unit.parent().unwrap_or(unit));
    notes::create_folder(&root.join(folder), work.join(folder).metadata()?.mode())?;
    remove_empty(root, unit)?;
    notes::append("restored", &unit.to_string_lossy())?;
    Ok(fs::rename(work.join(unit), root.join(unit))?)
}

/// The new cluster can have made an empty folder, on which pods would start.
fn remove_empty(root: &Root, path: &Path) -> Result<()> {
    if !root.has_files(path)? {
        let folders = Vec::from_iter(Walk::new(root.join(path), |_| true).flatten());
        folders
            .iter()
            .rev()
            .try_for_each(|it| fs::remove_dir(&it.0))?;
    }
    Ok(())
}
