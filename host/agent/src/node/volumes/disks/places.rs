//! Where the file of a disk is: in the shared directory, or in the storage's place for disks. Both have the same layout.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::image::{WORK, work};
use super::undelete;
use crate::config::Config;
use crate::node::system::machine::Places;
use crate::node::volumes::folders;

/// Endings of unfinished work: a new disk, and the folder that it replaces.
const NEW: &str = ".new";
const OLD: &str = ".old";
/// The copy of a damaged disk during its repair, and after it.
pub const COPY: &str = ".repair";
pub const REPAIRED: &str = ".repaired";
/// No copy takes this share of the storage, in percent: a full storage stops all disks.
const RESERVE: u64 = 2;

pub fn shared(config: &Config) -> Result<&Path> {
    config
        .shared
        .as_deref()
        .context("this cluster has no shared directory")
}

pub fn claim(root: &Path, volume: &str) -> Result<PathBuf> {
    folders::path(&root.join(folders::CLAIMS), volume)
}

/// A storage that fails must not look like one without the file.
fn is_file(path: &Path) -> Result<bool> {
    match path.metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        found => Ok(found
            .with_context(|| format!("cannot read {}", path.display()))?
            .is_file()),
    }
}

/// Removes a file or a folder, if it exists.
pub fn remove(path: &Path) -> Result<()> {
    let remove = if path.is_dir() {
        fs::remove_dir_all
    } else {
        fs::remove_file
    };
    match remove(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", path.display())),
    }
}

/// Fails unless the storage has room for a copy of this size.
pub fn ensure_room(root: &Path, bytes: u64) -> Result<()> {
    let all = rustix::fs::statvfs(root)?;
    let needed = bytes + all.f_blocks * all.f_frsize / 100 * RESERVE;
    ensure!(
        all.f_bavail * all.f_frsize >= needed,
        "a copy of the volume needs {} MiB of free space in {}; remove what nobody needs, also in `deleted-claims`",
        needed >> 20,
        root.display()
    );
    Ok(())
}

/// Gives a repaired copy the name of its disk, once the damaged one has moved away.
pub fn finish_repair(root: &Path, volume: &str) -> Result<()> {
    let (path, copy) = (
        claim(root, volume)?,
        work(root, &format!("{volume}{REPAIRED}"))?,
    );
    if !path.try_exists()? && copy.try_exists()? {
        let renamed = fs::rename(copy, &path);
        // Both the repair and the agent try this.
        if !is_file(&claim(root, volume)?)? {
            renamed?;
        }
    }
    Ok(())
}

impl<'a> Places<'a> {
    /// `disks` is an error while that place is not mounted. A disk in the shared directory does not need it.
    pub fn of(volume: &str, shared: &'a Path, disks: Result<Option<&'a Path>>) -> Result<Self> {
        let disks = if is_file(&claim(shared, volume)?)? {
            None
        } else {
            disks?
        };
        Ok(Self { shared, disks })
    }

    /// In the order of the lookup.
    pub fn all(self) -> impl Iterator<Item = &'a Path> {
        [self.shared].into_iter().chain(self.disks)
    }

    fn disk(self, volume: &str) -> Result<Option<PathBuf>> {
        for root in self.all() {
            let path = claim(root, volume)?;
            if is_file(&path)? {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// The file of a disk, or else the folder of the volume.
    pub fn find(self, volume: &str) -> Result<PathBuf> {
        self.disk(volume)?
            .map_or_else(|| folders::open(self.shared, volume), Ok)
    }

    /// The file of a disk, for its mount. A volume begins as a folder: `pack` gets it, and the file to make of it.
    pub fn open(
        self,
        volume: &str,
        pack: impl FnOnce(&Path, &Path) -> Result<()>,
    ) -> Result<PathBuf> {
        self.all()
            .try_for_each(|root| finish_repair(root, volume))?;
        if let Some(disk) = self.disk(volume)? {
            return Ok(disk);
        }
        let folder = claim(self.shared, volume)?;
        let old = work(self.shared, &format!("{volume}{OLD}"))?;
        let new = |root| work(root, &format!("{volume}{NEW}"));
        if folder.is_dir() {
            remove(&old)?;
            self.all().try_for_each(|root| remove(&new(root)?))?;
            let new = new(self.disks.unwrap_or(self.shared))?;
            pack(&folder, &new).inspect_err(|_| _ = remove(&new))?;
            // A restore may have brought one.
            ensure!(
                self.disk(volume)?.is_none(),
                "the volume has got a disk meanwhile"
            );
            fs::rename(&folder, &old)?;
        }
        for root in self.all() {
            // Both exist only if the new one is complete.
            if old.try_exists()? && new(root)?.try_exists()? {
                folders::private(&root.join(folders::CLAIMS))?;
                fs::rename(new(root)?, claim(root, volume)?)?;
                break;
            }
        }
        self.find(volume)
    }

    /// Creates the folder of a new volume, unless it has a disk, or a deleted copy is reserved for its claim.
    pub fn create(self, volume: &str) -> Result<()> {
        undelete::take_reserved(self, volume)?;
        match self.disk(volume)? {
            Some(_) => Ok(()),
            None => folders::create(self.shared, volume),
        }
    }

    /// Moves a deleted volume to `deleted-claims` of its place, and removes its notes.
    pub fn archive(self, volume: &str) -> Result<()> {
        self.all()
            .try_for_each(|root| folders::archive(root, volume))?;
        // A host path has no notes.
        if folders::check_name(volume).is_ok() {
            for ending in ["", ".trimmed"] {
                let _ = fs::remove_file(self.shared.join(WORK).join(format!("{volume}{ending}")));
            }
            self.clean(volume);
        }
        Ok(())
    }

    /// Removes what interrupted work has left of a volume that is now mounted or deleted. `arcus verify` names what stays.
    pub fn clean(self, volume: &str) {
        let path = |root: &Path, ending| root.join(WORK).join(format!("{volume}{ending}"));
        for root in self.all() {
            for ending in [NEW, COPY, REPAIRED, ".damaged"] {
                let _ = fs::remove_file(path(root, ending));
            }
        }
        // It can have many files.
        let old = path(self.shared, OLD);
        std::thread::spawn(|| fs::remove_dir_all(old));
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    /// Runs the test with these files in `s`, the shared directory, and `d`, the place. Each has its path as content.
    fn with(files: &str, test: impl FnOnce(Places<'_>)) {
        let top = tempfile::tempdir().unwrap();
        for name in files.split_whitespace().chain(["s/other", "d/other"]) {
            let path = top.path().join(name.replace("work", WORK));
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, name).unwrap();
        }
        test(Places {
            shared: &top.path().join("s"),
            disks: Some(&top.path().join("d")),
        });
    }

    #[test]
    fn interrupted_work_continues_and_never_replaces_a_disk() {
        for (files, wanted) in [
            ("", None),
            ("s/claims/db d/claims/db", Some("s/claims/db")),
            ("s/claims/db/file d/claims/db", Some("d/claims/db")),
            (
                "s/claims/db/file s/work/db.new s/work/db.old/file",
                Some("packed"),
            ),
            ("d/work/db.new", None),
            ("d/work/db.new s/work/db.old/file", Some("d/work/db.new")),
            ("s/work/db.new s/work/db.old/file", Some("s/work/db.new")),
            (
                "d/claims/db d/work/db.new s/work/db.old/file",
                Some("d/claims/db"),
            ),
            ("d/claims/web d/work/db.repair", None),
            (
                "d/claims/web d/work/db.repaired",
                Some("d/work/db.repaired"),
            ),
            ("d/claims/db d/work/db.repaired", Some("d/claims/db")),
        ] {
            with(files, |places| {
                let file = places.open("db", |_, new| Ok(fs::write(new, "packed")?));
                let content = file.ok().map(|it| fs::read_to_string(it).unwrap());
                assert_eq!(content.as_deref(), wanted, "{files}");
            });
        }
    }

    #[test]
    fn a_failed_copy_keeps_the_folder_and_takes_no_space() {
        with("s/claims/db/file", |places| {
            let fails = |_: &Path, new: &Path| {
                fs::write(new, "half")?;
                ensure_room(new, 1 << 60)
            };
            assert!(places.open("db", fails).is_err());
            assert!(places.find("db").unwrap().join("file").exists());
            assert_eq!(
                places.disks.unwrap().join(WORK).read_dir().unwrap().count(),
                0
            );
        });
    }

    #[test]
    fn only_a_disk_in_the_shared_directory_opens_without_the_place() {
        with("s/claims/old s/claims/new/file", |places| {
            let opens =
                |volume| Places::of(volume, places.shared, Err(anyhow!("not mounted"))).is_ok();
            assert!(opens("old") && !opens("new") && !opens("missing"));
        });
    }

    #[test]
    fn a_disk_in_the_place_gets_no_folder_and_is_kept_there_after_its_claim() {
        with(
            "d/claims/db d/work/db.repair s/work/db s/work/db.damaged",
            |places| {
                places.create("db").unwrap();
                assert!(!places.shared.join("claims/db").exists());
                places.archive("db").unwrap();
                let mut days = places
                    .disks
                    .unwrap()
                    .join("deleted-claims")
                    .read_dir()
                    .unwrap();
                assert!(days.next().unwrap().unwrap().path().join("db").is_file());
                assert!(
                    places
                        .all()
                        .all(|it| it.join(WORK).read_dir().unwrap().count() == 0)
                );
            },
        );
    }
}
