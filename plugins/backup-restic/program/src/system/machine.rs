//! The real node, as a run sees it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write as _;
use std::time::Duration;

use anyhow::{Context, Result};

use super::reader::Reader;
use super::restic::Restic;
use super::storage::{self, Storage};
use super::{check, hook, kubectl, kubernetes, notes, volume};
use crate::model::applications::{Applications, Pod, Writers};
use crate::model::catalog::Catalog;
use crate::model::snapshot::Facts;
use crate::run::node::{Guard, NewPart, Node, Repository, Unconfirmed, Way};
use crate::settings::Settings;

pub struct Machine {
    pub settings: Settings,
    pub restic: Restic,
    pub reader: Reader,
}

pub fn settings(folder: &str) -> Result<Settings> {
    let text = fs::read_to_string(format!("{folder}/settings"));
    Settings::parse(&text.context("this node has not opened the repository; run `arcus apply`")?)
}

impl Machine {
    /// `folder` has the settings and passwords.
    pub fn open(folder: &str) -> Result<Self> {
        let settings = settings(folder)?;
        Ok(Self {
            restic: Restic::new(&settings, folder)?,
            reader: Reader::new(&settings.disk_reader),
            settings,
        })
    }

    pub fn storage(&self) -> Storage<'_> {
        Storage(&self.settings)
    }
}

impl Node for Machine {
    fn settings(&self) -> &Settings {
        &self.settings
    }

    fn repository(&self) -> &dyn Repository {
        &self.restic
    }

    fn now(&self) -> i64 {
        super::now()
    }

    fn sleep(&self, seconds: u64) {
        std::thread::sleep(Duration::from_secs(seconds));
    }

    /// A closed terminal does not stop a backup.
    fn say(&self, line: &str) {
        let _ = writeln!(std::io::stderr(), "{line}");
    }

    fn new_run_id(&self) -> String {
        format!(
            "{}-{}",
            std::process::id(),
            jiff::Timestamp::now().as_microsecond()
        )
    }

    fn lock_storage(&self) -> Result<Option<Guard<'_>>> {
        let shared = self.storage().shared()?;
        let file = File::options()
            .create(true)
            .append(true)
            .open(shared.join(storage::LOCK));
        let file = file.with_context(|| format!("cannot write to {}", shared.name))?;
        // Not every storage has locks.
        if !notes::wait_for_lock(&file, false, 3000, "the backup of another node").unwrap_or(true) {
            return Ok(None);
        }
        // No step of a restore takes that long.
        let _ = self.storage().remove_downloads(Duration::from_hours(48));
        Ok(Some(Box::new(file)))
    }

    fn lock_for_expiry(&self) -> Option<Guard<'_>> {
        Some(Box::new(
            notes::lock(notes::RESTORE_LOCK, false, 0, "a restore").ok()?,
        ))
    }

    fn unconfirmed(&self) -> Option<Unconfirmed> {
        let [since, run] = notes::lines("unconfirmed").try_into().ok()?;
        Some(Unconfirmed {
            since: since.parse().ok()?,
            run,
        })
    }

    fn note_unconfirmed(&self, work: Option<Unconfirmed>) -> Result<()> {
        match work {
            Some(it) => notes::write_lines("unconfirmed", [it.since.to_string(), it.run]),
            None => notes::remove("unconfirmed"),
        }
    }

    fn volumes(&self) -> [Result<BTreeSet<String>>; 2] {
        let storage = self.storage();
        [
            storage
                .shared()
                .and_then(|it| it.volumes(&self.settings.layout)),
            storage.placed_disks(),
        ]
    }

    fn applications(&self) -> Result<Applications> {
        kubectl::applications(&self.settings)
    }

    fn has_unsaved_files(&self, catalog: &Catalog) -> bool {
        kubernetes::has_unsaved_files(&self.settings, catalog)
    }

    fn save_files(&self) -> Result<()> {
        kubernetes::save_files(&self.settings, &self.restic)
    }

    fn save_kubernetes(&self, keep_until: Option<i64>) -> Result<()> {
        kubernetes::save(&self.settings, &self.restic, keep_until)
    }

    fn has_failed_check(&self) -> bool {
        check::has_failed()
    }

    fn is_repaired(&self) -> bool {
        notes::read(notes::REPAIRED).is_some()
    }

    fn note_all_read(&self) -> Result<()> {
        notes::remove(notes::REPAIRED)
    }

    fn is_disk(&self, path: &str) -> bool {
        volume::find(self, path).is_ok_and(|it| it.disk.is_some())
    }

    fn stamp(&self, path: &str) -> Option<u64> {
        volume::stamp(self, path)
    }

    fn save_at_once(&self, way: Way, all: &[NewPart<'_>], writers: &Writers) -> Result<Vec<Facts>> {
        // Pods can have moved since the run began.
        let paths = all.iter().map(|it| &*it.part.path);
        match way {
            Way::Clone => volume::save_at_once(self, way, all, writers),
            Way::Copy { .. } => {
                volume::save_at_once(self, way, all, &self.applications()?.writers(paths))
            }
        }
    }

    fn save_volume(&self, new: &NewPart<'_>) -> Result<Facts> {
        volume::save(self, new)
    }

    fn run_hooks(&self, pod: &Pod, seconds: i64, dump: &NewPart<'_>) -> Result<Facts> {
        hook::run(&self.settings, &self.restic, pod, seconds, dump)
    }
}
