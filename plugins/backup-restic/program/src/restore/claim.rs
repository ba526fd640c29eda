//! Restores one claim in a running cluster.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::download::Download;
use crate::compat::patterns_of_claim;
use crate::model::catalog::Catalog;
use crate::model::snapshot::word;
use crate::model::{REST, choice, date, is_plain};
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
}

/// `words`: the folder of a volume, then the parts of its name.
pub fn path(words: &[&str]) -> Result<String> {
    ensure!(
        words.len() > 1 && words.iter().all(|it| is_plain(it)),
        "this is not the name of a volume"
    );
    Ok(format!("{}/{}", words[0], words[1..].concat()))
}

/// Prints `copy ID SECONDS KIB PATH MARK...` for each snapshot that the volume can get.
pub fn print_copies(catalog: &Catalog, path: &str) {
    for choice::Source { member, id, .. } in choice::copies_of_claim(catalog, path) {
        let facts = &member.facts;
        let [mark, empty] = [
            word(facts.mark.as_ref()),
            word(facts.is_empty.then_some("empty")),
        ];
        println!(
            "copy {id} {} {} {} {mark} {empty}",
            member.time,
            word(facts.kib),
            member.path
        );
    }
}

impl<'a> Request<'a> {
    pub fn parse(arguments: &[&'a str]) -> Result<Self> {
        let [backup, run, size, volume @ ..] = arguments else {
            bail!(
                "this task needs BACKUP RUN SIZE FOLDER NAME; run `arcus restore --claim` instead"
            );
        };
        Ok(Self {
            backup,
            run,
            disk_bytes: size.parse().ok(),
            path: path(volume)?,
        })
    }

    /// The note with the directory that has the download.
    fn fetched(&self) -> String {
        format!("fetched-{}", self.run)
    }

    fn download(&self) -> String {
        format!("{WORK}/run-{}", self.run)
    }

    /// Prints what the plan shows. README.md lists the lines.
    pub fn inspect(&self, machine: &Machine) -> Result<()> {
        let catalog = restic::noted_catalog();
        let found = choice::of_claim(&catalog, self.backup, &self.path);
        let source = found.inspect_err(|error| println!("refused {error}"))?;
        let (path, facts) = (&source.member.path, &source.member.facts);
        println!("time {}", date(source.member.time));
        if path != REST {
            facts.mark.iter().for_each(|it| println!("mark {it}"));
            let dumps =
                choice::dumps(&catalog, source.backup).filter(|it| it.1.volumes.contains(path));
            dumps.for_each(|it| println!("dump {}", choice::dump_arguments(it.0)));
            if facts.is_empty {
                let kind = if choice::hides_earlier_volume(&catalog, source) {
                    "recreated"
                } else {
                    "empty"
                };
                println!("{kind} {}", choice::choices(&catalog, path));
            } else if choice::has_other_volume(&catalog, path) {
                println!("others {path}{}", choice::choices(&catalog, path));
            }
        }
        let download = Download::new(machine, &catalog, source, self.disk_bytes, Access::Unlocked);
        if !download.becomes_disk() && (facts.has_acls || download.was_disk) {
            println!("acls");
        }
        if notes::read(self.fetched()).is_none() {
            let (kib, root) = (download.kib(), download.target()?);
            kib.iter().for_each(|it| println!("size {it}"));
            let unfinished: u64 = Walk::new(root.join(WORK), |_| true)
                .flatten()
                .map(|it| it.1.blocks() * 512)
                .sum();
            if let Some(free) = root.free_mib()? {
                println!(
                    "space {} {} {}",
                    download.needed_mib(kib),
                    free + (unfinished >> 20),
                    root.name
                );
            }
        }
        Ok(())
    }

    pub fn fetch(&self, machine: &Machine) -> Result<()> {
        let catalog = restic::noted_catalog();
        let source = choice::of_claim(&catalog, self.backup, &self.path)?;
        machine.storage().remove_downloads(Duration::ZERO)?;
        let options = Vec::from_iter(
            patterns_of_claim(&self.path)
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
            let exact = found.iter().find(|it| **it == work.join(&self.path));
            let Some(own) = exact.or(found.first().filter(|_| found.len() == 1)) else {
                ensure!(
                    found.is_empty(),
                    "this backup of release 3 has several folders of this PVC; `arcus-backup restic restore {} --target /var/tmp/folders {}` gets them, and you can copy one",
                    source.id, options.join(" ")
                );
                bail!(
                    "this backup has no single folder of this PVC{}",
                    choice::choices(&catalog, &self.path)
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
        if root.metadata(&self.path)?.is_some() {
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
