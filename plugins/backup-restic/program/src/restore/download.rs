//! Downloads one volume into the folder for unfinished restores.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, bail};
use rustix::fs::Mode;
use rustix::process::umask;
use serde::Deserialize;

use super::image::{self, Shape};
use crate::model::REST;
use crate::model::catalog::Catalog;
use crate::model::choice::Source;
use crate::run::locks::{self, Access};
use crate::system::machine::Machine;
use crate::system::process::{self, End, Ended, Limit, Process};
use crate::system::storage::{self, Root, WORK, Walk};
use crate::system::{archive, notes};

const ARCHIVE: &str = "/files.tar";

#[derive(Clone, Copy)]
pub struct Download<'a> {
    machine: &'a Machine,
    source: Source<'a>,
    pub was_disk: bool,
    /// The size of the disk that its claim has. 0: it is not known.
    disk_bytes: Option<u64>,
    access: Access,
}

impl<'a> Download<'a> {
    pub fn new(
        machine: &'a Machine,
        catalog: &Catalog,
        source: Source<'a>,
        disk_bytes: Option<u64>,
        access: Access,
    ) -> Self {
        let was_disk = catalog
            .part(source.member)
            .is_some_and(|it| it.disk_bytes.is_some());
        Self {
            machine,
            source,
            was_disk,
            disk_bytes,
            access,
        }
    }

    pub fn becomes_disk(&self) -> bool {
        self.was_disk && self.disk_bytes.is_some()
    }

    pub fn target(&self) -> Result<Root> {
        let storage = self.machine.storage();
        let place = if self.becomes_disk() {
            storage.place()?
        } else {
            None
        };
        place.map_or_else(|| storage.shared(), Ok)
    }

    /// restic has this option since 0.15.
    fn restores_holes(&self) -> bool {
        (self
            .machine
            .restic
            .ask(&["restore", "--help"], Access::Unlocked))
        .is_ok_and(|it| it.contains("--sparse"))
    }

    /// The size of the files. It is not known for a part of a snapshot.
    pub fn kib(&self) -> Option<u64> {
        #[derive(Deserialize)]
        struct Stats {
            total_size: u64,
        }
        let Source { member, id, .. } = self.source;
        if member.path == REST || member.is_in_whole {
            return None;
        }
        let counted = || {
            Some(
                self.machine
                    .restic
                    .ask_json::<Stats>(&["stats", "--json", id])
                    .ok()?
                    .total_size
                    .div_ceil(1024),
            )
        };
        member
            .facts
            .kib
            .filter(|_| self.was_disk || self.restores_holes())
            .or_else(counted)
    }

    /// With room for inodes and a journal.
    pub fn needed_mib(&self, kib: Option<u64>) -> u64 {
        // The agent copies such a folder into a disk.
        let copies = if self.disk_bytes.is_some() && !self.was_disk {
            2
        } else {
            1
        };
        kib.unwrap_or(0) * copies * 21 / 20 / 1024 + 32
    }

    /// Downloads the volume, and lets `place` move it. The options select files of a folder. A failure deletes the download.
    pub fn get(self, options: &[String], place: impl FnOnce(&Root) -> Result<()>) -> Result<()> {
        let root = locks::download(self.machine, self.access, |access| {
            Self { access, ..self }.get_once(options)
        });
        root.and_then(|it| place(&it))
            .inspect_err(|_| _ = self.machine.storage().remove_downloads(Duration::ZERO))
    }

    fn get_once(&self, options: &[String]) -> Result<Root> {
        let root = self.target()?;
        let (work, needed) = (root.join(WORK), self.needed_mib(self.kib()));
        notes::remove(&work)?;
        if let Some(free) = root.free_mib()?.filter(|free| *free < needed) {
            bail!(
                "it needs {needed} MiB, and {} has {free} MiB free",
                root.name
            );
        }
        fs::create_dir(&work)?;
        let target = work.join(&self.source.member.path);
        match self.disk_bytes {
            _ if !self.was_disk => self.get_folder(&work, options)?,
            Some(bytes) => self.get_disk(&target, bytes)?,
            None => self.get_disk_as_folder(&target)?,
        }
        Ok(root)
    }

    fn get_folder(&self, work: &Path, options: &[String]) -> Result<()> {
        let (restic, has_holes) = (&self.machine.restic, self.restores_holes());
        let mut command = restic.reading(&["restore", self.source.id], self.access);
        command
            .args(has_holes.then_some("--sparse"))
            .args(options)
            .arg("--target")
            .arg(work);
        let private = umask(Mode::from_raw_mode(0o022));
        let restored = restic.run(&mut command);
        umask(private);
        restored?;
        if !has_holes {
            dig_holes(work)?;
        }
        // restic reports no error if the storage refuses ACLs.
        let all = Walk::new(work.into(), |_| true).flatten();
        if self.source.member.facts.has_acls
            && !all
                .map_while(|it| storage::has_acl(&it.0, &it.1))
                .any(|it| it)
        {
            self.note_lost_acls(work, "/")?;
        }
        Ok(())
    }

    /// The disk gets larger if its files need that: one that has grown has a smaller journal than a new one, and so holds more.
    fn get_disk(&self, file: &Path, bytes: u64) -> Result<()> {
        file.parent().map(fs::create_dir_all).transpose()?;
        // For tar, an attribute that it cannot set is no error.
        let fill = |root: &Path| match self
            .unpack(root, None)?
            .messages()
            .find(|it| it.contains("Cannot set"))
        {
            Some(line) => bail!(line),
            None => Ok(()),
        };
        if bytes > 0 {
            match image::write(file, &Shape::exactly(bytes), fill) {
                Err(error)
                    if ["No space left", "Wrote only"]
                        .iter()
                        .any(|it| error.to_string().contains(it)) => {}
                other => return other,
            }
        }
        let size = self.read(ARCHIVE, |it| Ok(archive::measure(it)?))?;
        image::write(file, &Shape::around(&size, bytes), fill)
    }

    /// GlusterFS keeps its own state in `trusted.*`.
    fn get_disk_as_folder(&self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        let ended = self.unpack(folder, Some("--xattrs-exclude=trusted.*"))?;
        if ended.messages().any(|it| it.contains("posix_acl")) {
            self.note_lost_acls(folder, ARCHIVE)?;
        }
        Ok(())
    }

    fn read<T>(&self, path: &str, read: impl FnOnce(&mut dyn Read) -> Result<T>) -> Result<T> {
        let restic = &self.machine.restic;
        restic.read(
            &mut restic.reading(&["dump", self.source.id, path], self.access),
            read,
        )
    }

    /// ACLs return as attributes, which have the numbers of users. `--acls` would use their names on the nodes.
    fn unpack(&self, folder: &Path, option: Option<&str>) -> Result<Ended> {
        let mut command = Command::new("tar");
        command.args([
            "--extract",
            "--file=-",
            "--ignore-zeros",
            "--same-permissions",
            "--numeric-owner",
        ]);
        command
            .args(["--xattrs", "--xattrs-include=*", "--warning=no-timestamp"])
            .args(option);
        self.read(ARCHIVE, |archive| {
            let mut tar = Process::start(command.current_dir(folder), Limit::None)?;
            let (copied, ended) = (io::copy(archive, &mut tar), tar.wait()?);
            if ended.end != End::Status(0) {
                bail!(ended.messages().next().unwrap_or_else(|| ended.reason()));
            }
            Ok(copied.map(|_| ended)?)
        })
    }

    /// Without its ACL, a file gives the rights of the mask to its group, so the group loses all. `arcus verify` names the volume.
    fn note_lost_acls(&self, folder: &Path, in_snapshot: &str) -> Result<()> {
        notes::append("lost-acls", &self.source.member.path)?;
        let names = self.read(in_snapshot, |it| Ok(archive::names_with_acls(it)?))?;
        // The walk keeps links out of the paths.
        for entry in Walk::new(folder.into(), |_| true) {
            let (path, found) = entry?;
            if !found.is_symlink() && names.contains(path.strip_prefix(folder)?) {
                fs::set_permissions(path, Permissions::from_mode(found.mode() & !0o070))?;
            }
        }
        Ok(())
    }
}

/// A new hole changes the time of a file, and takes the capabilities from a program.
fn dig_holes(folder: &Path) -> Result<()> {
    for (path, found) in Walk::new(folder.into(), |_| true).flatten() {
        if found.is_file() && found.len() > 1 << 20 && found.mode() & 0o111 == 0 {
            let _ = process::output(
                Command::new("fallocate").arg("--dig-holes").arg(&path),
                Limit::None,
            );
            File::open(path)?.set_modified(found.modified()?)?;
        }
    }
    Ok(())
}
