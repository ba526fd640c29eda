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

pub const ARCHIVE: &str = "/files.tar";

#[derive(Deserialize)]
struct Stats {
    total_size: u64,
    #[serde(default)]
    total_file_count: u64,
}

#[derive(Clone, Copy)]
pub struct Download<'a> {
    machine: &'a Machine,
    source: Source<'a>,
    pub was_disk: bool,
    /// Its snapshot has one file, with all others in it.
    pub is_archive: bool,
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
        let disk = (catalog.part(source.member)).filter(|it| it.disk_bytes.is_some());
        Self {
            machine,
            source,
            was_disk: disk.is_some(),
            is_archive: disk.is_some_and(|it| !it.is_tree),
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
        let member = self.source.member;
        if member.path == REST || member.is_in_whole {
            return None;
        }
        (member.facts.kib)
            .filter(|_| self.is_archive || self.restores_holes())
            .or_else(|| Some(self.stats().ok()?.total_size.div_ceil(1024)))
    }

    fn stats(&self) -> Result<Stats> {
        (self.machine.restic).ask_json(&["stats", "--json", self.source.id])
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
            Some(bytes) if self.was_disk => self.get_disk(&target, bytes)?,
            _ if self.is_archive => self.get_disk_as_folder(&target)?,
            _ => self.get_folder(&work, options)?,
        }
        Ok(root)
    }

    /// Lets restic write the files below `work`, with their whole paths.
    pub fn restore(&self, work: &Path, options: &[String]) -> Result<()> {
        let (restic, has_holes) = (&self.machine.restic, self.restores_holes());
        let mut command = restic.reading(&["restore", self.source.id], self.access);
        command
            .args(has_holes.then_some("--sparse"))
            .args(options)
            .arg("--target")
            .arg(work);
        let private = umask(Mode::from_raw_mode(0o022));
        let restored = restic.restore(&mut command);
        umask(private);
        restored?;
        if !has_holes {
            dig_holes(work)?;
        }
        Ok(())
    }

    fn get_folder(&self, work: &Path, options: &[String]) -> Result<()> {
        self.restore(work, options)?;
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
        let fill = |root: &Path| match self.is_archive {
            true => self.fill_from_archive(root),
            false => self.fill_from_tree(root),
        };
        if bytes > 0 {
            match image::write(file, &Shape::exactly(bytes), fill) {
                Err(error)
                    if ["no space left", "wrote only"]
                        .iter()
                        .any(|it| error.to_string().to_lowercase().contains(it)) => {}
                other => return other,
            }
        }
        let size = match self.is_archive {
            true => self.measure_archive("".as_ref())?,
            false => self.stats().map(|it| archive::Size {
                kib: it.total_size / 1024 + it.total_file_count * 6,
                entries: it.total_file_count,
                has_files: true,
            })?,
        };
        image::write(file, &Shape::around(&size, bytes), fill)
    }

    pub fn measure_archive(&self, below: &Path) -> Result<archive::Size> {
        self.read(ARCHIVE, |it| Ok(archive::measure(it, below)?))
    }

    /// For tar, an attribute that it cannot set is no error.
    fn fill_from_archive(&self, root: &Path) -> Result<()> {
        let mut messages = self.unpack(root, &[])?.messages();
        (messages.find(|it| it.contains("Cannot set"))).map_or(Ok(()), |line| bail!(line))
    }

    /// restic cannot leave out the folders above the volume, so the files then move to the top.
    fn fill_from_tree(&self, root: &Path) -> Result<()> {
        let work = root.join(format!("{WORK}-{}", self.source.id));
        self.restore(&work, &[])?;
        let top = work.join(&self.source.member.path);
        let modified = top.metadata()?.modified()?;
        for entry in notes::entries(&top, "")? {
            fs::rename(&entry, root.join(entry.strip_prefix(&top)?))?;
        }
        let mut attributes = Command::new("cp");
        attributes.arg("-a").arg(top.join(".")).arg(root.join("."));
        process::output(&mut attributes, Limit::Seconds(600))?;
        notes::remove(work)?;
        Ok(File::open(root)?.set_modified(modified)?)
    }

    /// GlusterFS keeps its own state in `trusted.*`.
    fn get_disk_as_folder(&self, folder: &Path) -> Result<()> {
        fs::create_dir_all(folder)?;
        let ended = self.unpack(folder, &["--xattrs-exclude=trusted.*"])?;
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
    pub fn unpack(&self, folder: &Path, options: &[&str]) -> Result<Ended> {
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
            .args(options);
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
