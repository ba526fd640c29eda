//! Restores one claim in a running cluster.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use arcus_backup_types::{Doubt, Inspection, ORIGIN, Space, VolumeCopy};

use super::download::Download;
use crate::compat::patterns_of_claim;
use crate::model::applications::Claim;
use crate::model::catalog::Catalog;
use crate::model::{REST, choice, date, is_plain, report};
use crate::run::locks::{self, Access};
use crate::system::machine::Machine;
use crate::system::storage::{DELETED, Root, WORK, Walk};
use crate::system::{self, notes, restic};

pub struct Request<'a> {
    /// The id of a backup, or of a snapshot of this claim.
    backup: &'a str,
    run: &'a str,
    /// `None`: the claim is a folder.
    disk_bytes: Option<u64>,
    path: String,
    /// The volume whose backup it gets.
    origin: String,
}

/// `words`: the folder of a volume, then the parts of its name.
pub fn path(words: &[&str]) -> Result<String> {
    ensure!(
        words.len() > 1 && words.iter().all(|it| is_plain(it)),
        "this is not the name of a volume"
    );
    Ok(format!("{}/{}", words[0], words[1..].concat()))
}

/// As [`choice::of_claim`]. Since release 4, the rest of the shared directory has no volumes.
pub fn source<'a>(
    machine: &Machine,
    catalog: &'a Catalog,
    id: &str,
    path: &str,
) -> Result<choice::Source<'a>> {
    let source = choice::of_claim(catalog, id, path)?;
    let is_rest = source.member.path == REST && !source.member.is_in_whole;
    ensure!(
        !(is_rest && machine.settings.layout.is_volume(path)),
        "this backup has no volume of this PVC{}",
        choice::choices(catalog, path)
    );
    Ok(source)
}

pub fn copies(catalog: &Catalog, path: &str) -> Vec<VolumeCopy> {
    let describe = |choice::Source { member, id, .. }| VolumeCopy {
        id: id.into(),
        seconds: report::seconds(member.time),
        bytes: member.facts.kib.map(report::bytes),
        path: member.path.clone(),
        marks: (member.facts.mark.iter().map(ToString::to_string))
            .chain(member.facts.is_empty.then(|| "empty".into()))
            .collect(),
    };
    let all = choice::copies_of_claim(catalog, path);
    all.into_iter().map(describe).collect()
}

impl<'a> Request<'a> {
    pub fn parse(arguments: &[&'a str]) -> Result<Self> {
        let [backup, run, size, volume @ ..] = arguments else {
            bail!(
                "this task needs BACKUP RUN SIZE FOLDER NAME; run `arcus restore --claim` instead"
            );
        };
        let at = (2..volume.len()).find(|it| volume[*it] == ORIGIN);
        let (own, origin) = at.map_or((volume, volume), |it| (&volume[..it], &volume[it + 1..]));
        Ok(Self {
            backup,
            run,
            disk_bytes: size.parse().ok(),
            path: path(own)?,
            origin: path(origin)?,
        })
    }

    /// For a claim that has a volume.
    pub fn of(source: choice::Source<'a>, run: &'a str, claim: &Claim) -> Self {
        Self {
            backup: &source.backup.id,
            run,
            disk_bytes: claim.disk_bytes,
            path: claim.volume.clone().unwrap_or_default(),
            origin: source.member.path.clone(),
        }
    }

    /// The note with the directory that has the download.
    fn fetched(&self) -> String {
        format!("fetched-{}", self.run)
    }

    fn download(&self) -> String {
        format!("{WORK}/run-{}", self.run)
    }

    /// What the plan shows.
    pub fn inspect(&self, machine: &Machine) -> Inspection {
        let (catalog, mut found) = (restic::noted_catalog(), Inspection::default());
        let source = match source(machine, &catalog, self.backup, &self.origin) {
            Ok(source) => source,
            Err(error) => {
                found.refused = Some(error.to_string());
                return found;
            }
        };
        let (path, facts) = (&source.member.path, &source.member.facts);
        found.time = Some(date(source.member.time));
        if path != REST {
            found.mark = facts.mark.as_ref().map(ToString::to_string);
            let dumps =
                choice::dumps(&catalog, source.backup).filter(|it| it.1.volumes.contains(path));
            let dumps = dumps.filter(|_| !catalog.is_from_clone(source.member));
            found.dumps = dumps.map(|it| choice::dump_arguments(it.0)).collect();
            let choices = choice::choices(&catalog, path);
            found.doubt = if choice::hides_earlier_volume(&catalog, source) {
                Some((Doubt::Recreated, choices))
            } else if facts.is_empty {
                Some((Doubt::Empty, choices))
            } else {
                choice::has_other_volume(&catalog, path)
                    .then(|| (Doubt::OtherVolumes, format!("{path}{choices}")))
            };
        }
        let download = Download::new(machine, &catalog, source, self.disk_bytes, Access::Unlocked);
        found.has_acls = !download.becomes_disk() && (facts.has_acls || download.is_archive);
        // The download itself reports a storage that does not work.
        if let (None, Ok(root)) = (notes::read(self.fetched()), download.target()) {
            let kib = download.kib();
            let unfinished: u64 = Walk::new(root.join(WORK), |_| true)
                .flatten()
                .map(|it| it.1.blocks() * 512)
                .sum();
            found.bytes = kib.map(report::bytes);
            found.space = root.free_mib().ok().flatten().map(|free| Space {
                needed_mib: download.needed_mib(kib),
                free_mib: free + (unfinished >> 20),
                directory: root.name.clone(),
            });
        }
        found
    }

    pub fn fetch(&self, machine: &Machine) -> Result<()> {
        let catalog = restic::noted_catalog();
        let source = source(machine, &catalog, self.backup, &self.origin)?;
        machine.storage().remove_downloads(Duration::ZERO)?;
        let options = Vec::from_iter(
            patterns_of_claim(&self.origin)
                .iter()
                .map(|it| format!("--include={it}")),
        );
        let download = Download::new(
            machine,
            &catalog,
            source,
            self.disk_bytes,
            locks::access(machine),
        );
        let fetched = download.get(&options, |root| {
            let work = root.join(WORK);
            let mut found = Vec::new();
            for folder in notes::entries(&work, "")? {
                found.extend(notes::entries(folder, "")?);
            }
            let exact = found.iter().find(|it| **it == work.join(&self.origin));
            let Some(own) = exact.or(found.first().filter(|_| found.len() == 1)) else {
                ensure!(
                    found.is_empty(),
                    "this backup of release 3 has several folders of this PVC; `arcus-backup restic restore {} --target /var/tmp/folders {}` gets them, and you can copy one",
                    source.id, options.join(" ")
                );
                bail!(
                    "this backup has no single folder of this PVC{}",
                    choice::choices(&catalog, &self.origin)
                );
            };
            fs::rename(own, root.join(self.download()))?;
            notes::write_lines(self.fetched(), [&root.name])
        });
        fetched.with_context(|| format!("{} is not restored, and stays as it is", self.path))
    }

    /// Replaces the volume by its download.
    pub fn replace(&self, machine: &Machine) -> Result<()> {
        const GONE: &str = "the download is gone; run `arcus restore` again";
        let storage = machine.storage();
        let root = storage.open(notes::read(self.fetched()).context(GONE)?.trim_end())?;
        root.metadata(self.download())?.context(GONE)?;
        // The one that pods would get goes last, so an interruption uncovers no older one.
        let (shared, place) = (storage.shared()?, storage.place()?);
        let folder = (!shared.is_disk(&self.path)?).then_some(&shared);
        [folder, place.as_ref(), Some(&shared)]
            .into_iter()
            .flatten()
            .try_for_each(|it| self.set_aside(it))?;
        let target = root.join(&self.path);
        target.parent().map(fs::create_dir_all).transpose()?;
        fs::rename(root.join(self.download()), target)?;
        notes::remove(root.join(WORK))?;
        notes::write(format!("restored-{}", self.run), "")
    }

    fn set_aside(&self, root: &Root) -> Result<()> {
        // The empty folder of a new claim is not worth keeping.
        if root.metadata(&self.path)?.is_some() && fs::remove_dir(root.join(&self.path)).is_err() {
            let day = format!("{DELETED}/{}", &date(system::now())[..10]);
            let name = self.path.rsplit('/').next().unwrap_or_default();
            let moved = fs::create_dir_all(root.join(&day)).and_then(|()| {
                fs::rename(
                    root.join(&self.path),
                    root.join(format!("{day}/{name}.{}", self.run)),
                )
            });
            moved.with_context(|| format!("cannot move {} to {}/{day}", self.path, root.name))?;
            println!("the replaced files are in {}/{day}", root.name);
        }
        Ok(())
    }
}
