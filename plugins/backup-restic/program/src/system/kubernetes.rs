//! Saves Kubernetes, and the files of plugins. docs/writing-plugins/backups.md has the conventions.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use super::process::{Limit, Process};
use super::restic::Restic;
use super::storage::Walk;
use super::{notes, objects};
use crate::model::catalog::Catalog;
use crate::model::is_plain;
use crate::settings::Settings;

/// The plugin of the concern `kubernetes` installs it.
const SAVE: &str = "/var/lib/arcus-kubernetes/save";
const OF_PLUGINS: &str = "arcus-save-";

pub fn secrets(settings: &Settings) -> PathBuf {
    format!("/var/lib/arcus/{}/secrets", settings.cluster).into()
}

pub fn copy_files(from: &Path, to: &Path) -> Result<()> {
    for file in notes::entries(from, "")?.iter().filter(|it| it.is_file()) {
        notes::create_folder(to, 0o700)?;
        notes::write(to.join(file.strip_prefix(from)?), fs::read(file)?)?;
    }
    Ok(())
}

pub fn save(settings: &Settings, restic: &Restic, keep_until: Option<i64>) -> Result<()> {
    let folder = notes::path("kubernetes");
    notes::remove(&folder)?;
    let saved = collect(settings, &folder).and_then(|mut tags| {
        tags.extend(keep_until.map(|it| format!("keep={it}")));
        restic.save_files(restic.backup(&tags).arg(".").current_dir(&folder))
    });
    saved.and(notes::remove(folder))
}

/// Returns the tags.
fn collect(settings: &Settings, folder: &Path) -> Result<Vec<String>> {
    let can_run = |path: &Path| rustix::fs::access(path, rustix::fs::Access::EXEC_OK).is_ok();
    let run = |command: &mut Command, folder: &Path| {
        fs::create_dir_all(folder)?;
        Process::start(
            command.env("HOME", "/root").arg(folder),
            Limit::Seconds(3600),
        )?
        .wait()?
        .check()
    };
    match can_run(SAVE.as_ref()) {
        true => run(&mut Command::new(SAVE), folder)?,
        // /var/lib can have `noexec`.
        false => run(Command::new("sh").arg(SAVE), folder)?,
    }
    let mut tags = vec!["kubernetes".into(), format!("node={}", settings.node)];
    // After etcd, so that a platform's database knows all objects of the snapshot.
    for program in notes::entries("/usr/local/sbin", OF_PLUGINS)?
        .iter()
        .filter(|it| can_run(it))
    {
        let name = program.file_name().unwrap_or_default().to_string_lossy();
        let own = folder.join("plugins").join(&name[OF_PLUGINS.len()..]);
        run(&mut Command::new(program), &own)?;
        // As tags, because another node can save the volumes.
        let covered = notes::lines(own.join("covers")).into_iter();
        tags.extend(
            covered
                .filter(|it| settings.layout.is_volume(it))
                .map(|it| format!("covers={it}")),
        );
    }
    tags.extend(objects::save(settings, &folder.join(objects::FOLDER))?);
    copy_files(&secrets(settings), &folder.join("secrets"))?;
    let bytes: u64 = Walk::new(folder.into(), |_| true)
        .flatten()
        .map(|it| it.1.len())
        .sum();
    tags.push(format!("kib={}", bytes.div_ceil(1024)));
    Ok(tags)
}

/// The files that plugins have listed on this node, each with its time and size.
fn listed_files() -> (Vec<PathBuf>, Vec<String>) {
    let mut lists = notes::entries("/var/lib", "arcus-").unwrap_or_default();
    lists.sort_by_key(|it| it.join("backup-files").into_os_string());
    let files = lists.iter().flat_map(|folder| {
        let names = notes::lines(folder.join("backup-files")).into_iter();
        names.filter(|it| is_plain(it)).map(|it| folder.join(it))
    });
    let describe = |path: PathBuf| {
        let found = path.metadata().ok().filter(fs::Metadata::is_file)?;
        let line = format!("{} {} {}", found.mtime(), found.len(), path.display());
        Some((path, line))
    };
    files.filter_map(describe).unzip()
}

/// Each plugin with a label of the namespaces that return only with the whole cluster.
pub fn labels_of_plugins() -> Vec<(String, String)> {
    let mut all = Vec::new();
    for folder in notes::entries("/var/lib", "arcus-").unwrap_or_default() {
        let plugin = folder.to_string_lossy().replace("/var/lib/arcus-", "");
        let labels = notes::lines(folder.join("namespaces"));
        all.extend(labels.into_iter().map(|it| (plugin.clone(), it)));
    }
    all
}

/// `None`: no plugin has listed a file.
pub fn are_files_saved() -> Option<bool> {
    let (_, lines) = listed_files();
    (!lines.is_empty()).then(|| notes::lines("saved-files") == lines)
}

pub fn has_unsaved_files(settings: &Settings, catalog: &Catalog) -> bool {
    let has_snapshot = catalog.files_of(&settings.node).next().is_some();
    !settings.node.is_empty() && are_files_saved().is_some_and(|it| !(it && has_snapshot))
}

pub fn save_files(settings: &Settings, restic: &Restic) -> Result<()> {
    let (files, lines) = listed_files();
    restic.save_files(
        restic
            .backup(&["files".into(), format!("node={}", settings.node)])
            .args(files),
    )?;
    notes::write_lines("saved-files", lines)
}
