//! Packs some saved files of a PVC for the operator's machine. The archive waits in the shared directory.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use arcus_backup_types::{CHOICE, Preview};
use arcus_contract::tasks::{ClaimFiles, TaskOutcome};
use arcus_contract::types::Problem;
use serde::Deserialize;

use super::download::Download;
use super::new_claim;
use super::refusal::refusal;
use crate::model::catalog::Catalog;
use crate::model::choice::{Choice, Source};
use crate::model::{REST, date};
use crate::run::locks::{self, Access};
use crate::run::node::Node as _;
use crate::system::machine::Machine;
use crate::system::notes;
use crate::system::restic::pattern;
use crate::system::storage::{WORK, Walk};

/// The most that Arcus reads from a node at once.
const PIECE: usize = 8 << 20;

pub struct Files<'a> {
    machine: &'a Machine,
    catalog: &'a Catalog,
    source: Source<'a>,
    wanted: &'a ClaimFiles,
}

pub fn remove(machine: &Machine) -> Result<()> {
    notes::remove(machine.storage().shared()?.join(WORK))
}

impl<'a> Files<'a> {
    pub fn find(
        machine: &'a Machine,
        catalog: &'a Catalog,
        choice: Choice<'_>,
        wanted: &'a ClaimFiles,
    ) -> Result<Self> {
        let source = new_claim::saved(machine, catalog, choice, &wanted.claim)?;
        if source.member.path == REST {
            let help = "restore a copy of the whole PVC with --into";
            return Err(refusal(
                "backup.no-choice",
                "this backup has no snapshot of that PVC alone",
                help,
            ));
        }
        Ok(Self {
            machine,
            catalog,
            source,
            wanted,
        })
    }

    fn download(&self, access: Access) -> Download<'a> {
        Download::new(self.machine, self.catalog, self.source, None, access)
    }

    /// Its path in the snapshot of a folder.
    fn whole_path(&self) -> String {
        let path = format!("{}/{}", self.source.member.path, self.wanted.path);
        path.trim_end_matches('/').into()
    }

    /// The size of the files in KiB. `None`: the snapshot lacks them.
    fn measure(&self) -> Result<Option<u64>> {
        #[derive(Deserialize)]
        struct Listed {
            path: Option<PathBuf>,
            #[serde(default)]
            size: u64,
        }
        let download = self.download(Access::Unlocked);
        if download.is_archive {
            let size = download.measure_archive(self.wanted.path.as_ref())?;
            return Ok((size.entries > 0).then_some(size.kib));
        }
        let (restic, top) = (&self.machine.restic, format!("/{}", self.whole_path()));
        let words = ["ls", "--json", "--recursive", self.source.id, &top];
        restic.read(&mut restic.reading(&words, Access::Unlocked), |lines| {
            let mut kib = None;
            for line in serde_json::Deserializer::from_reader(lines).into_iter::<Listed>() {
                let Listed { path, size } = line?;
                if path.is_some_and(|it| it.starts_with(&top)) {
                    kib = Some(kib.unwrap_or(0) + size.div_ceil(1024) + 4);
                }
            }
            Ok(kib)
        })
    }

    fn name(&self) -> String {
        let ClaimFiles { claim, path } = self.wanted;
        format!("/{path} of {}/{}", claim.0, claim.1)
    }

    /// Refuses files that are missing, or would fill the storage.
    fn check(&self) -> Result<()> {
        let Some(kib) = self.measure()? else {
            let message = format!(
                "the backup of {} UTC does not have {}",
                date(self.source.member.time),
                self.name()
            );
            let help =
                "write the path from the top of the volume, or choose another backup with --before";
            return Err(refusal("backup.no-path", message, help));
        };
        let (shared, needed) = (self.machine.storage().shared()?, kib * 21 / 10 / 1024 + 32);
        match shared.free_mib()?.filter(|it| *it < needed) {
            None => Ok(()),
            Some(free) => Err(refusal(
                "backup.no-space",
                format!(
                    "the download of {} needs {needed} MiB in {}, which has {free} MiB free",
                    self.name(),
                    shared.name
                ),
                "name a smaller folder, or free some space; `arcus volumes` shows what uses it",
            )),
        }
    }

    pub fn preview(&self) -> Result<Preview> {
        // An archive must be read to its end, and a plan cannot wait for a large one.
        let is_small = self
            .source
            .member
            .facts
            .kib
            .is_some_and(|it| it < 256 << 10);
        if is_small || !self.download(Access::Unlocked).is_archive {
            self.check()?;
        }
        let marked = self.source.member.facts.mark.as_ref().map(|mark| {
            Problem::new(
                "backup.marked",
                format!("this backup has the mark `{mark}`, so its files may not fit together"),
            )
        });
        Ok(Preview {
            title: format!(
                "download {} as on {} UTC",
                self.name(),
                date(self.source.member.time)
            ),
            warnings: Vec::from_iter(marked),
            before: Some(format!("{CHOICE}{}", self.source.id)),
        })
    }

    pub fn fetch(&self) -> Result<TaskOutcome> {
        remove(self.machine)?;
        self.check()?;
        let packed = locks::download(self.machine, locks::access(self.machine), |it| {
            self.pack(it)
        });
        let count = packed.inspect_err(|_| _ = remove(self.machine))?;
        let settings = &self.machine.settings;
        let piece = |it| {
            (
                settings.node.clone(),
                format!("{}/{WORK}/piece-{it}", settings.layout.shared),
            )
        };
        Ok(TaskOutcome {
            archive: (0..count).map(piece).collect(),
            ..TaskOutcome::default()
        })
    }

    /// Returns the number of pieces.
    fn pack(&self, access: Access) -> Result<usize> {
        let (shared, download) = (self.machine.storage().shared()?, self.download(access));
        let (work, files) = (shared.join(WORK), shared.join(WORK).join("files"));
        notes::remove(&work)?;
        fs::create_dir_all(&files)?;
        self.machine.say(&format!("downloading {}", self.name()));
        let top = if download.is_archive {
            let member = format!("./{}", self.wanted.path);
            let some = [
                "--no-xattrs",
                "--no-wildcards",
                "--no-unquote",
                "--anchored",
                "--",
                &member,
            ];
            download.unpack(&files, &some).context(
                "tar cannot unpack these files alone; if one is a hard link, name a folder that has all its names",
            )?;
            files.join(&self.wanted.path)
        } else {
            download.restore(
                &files,
                &[format!("--include={}", pattern(&self.whole_path()))],
            )?;
            files.join(self.whole_path())
        };
        let pieces = Pieces {
            folder: &work,
            count: 0,
            open: None,
        };
        let mut archive = tar::Builder::new(BufWriter::with_capacity(1 << 20, pieces));
        archive.follow_symlinks(false);
        for entry in Walk::new(top.components().collect(), |_| true) {
            let (path, found) = entry?;
            let name = Path::new("top").join(path.strip_prefix(&top)?);
            if found.is_file() || found.is_dir() || found.is_symlink() {
                archive.append_path_with_name(&path, name)?;
            } else {
                // The operator's machine only names these.
                let mut header = tar::Header::new_gnu();
                header.set_metadata(&found);
                header.set_entry_type(tar::EntryType::Fifo);
                archive.append_data(&mut header, name, io::empty())?;
            }
        }
        let pieces = archive
            .into_inner()?
            .into_inner()
            .map_err(|it| it.into_error())?;
        pieces.open.iter().try_for_each(|it| it.0.sync_all())?;
        notes::remove(files).map(|()| pieces.count)
    }
}

/// Writes files of at most [`PIECE`] bytes.
struct Pieces<'a> {
    folder: &'a Path,
    count: usize,
    /// With the bytes that it can still take.
    open: Option<(File, usize)>,
}

impl Write for Pieces<'_> {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let (mut file, left) = match self.open.take() {
            Some(open @ (_, 1..)) => open,
            full => {
                full.iter().try_for_each(|it| it.0.sync_all())?;
                self.count += 1;
                (
                    File::create(self.folder.join(format!("piece-{}", self.count - 1)))?,
                    PIECE,
                )
            }
        };
        let written = file.write(&data[..data.len().min(left)])?;
        self.open = Some((file, left - written));
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
