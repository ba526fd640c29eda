//! Copies a volume to the disk of this node, and then only its changes. Its pods can change any name into a link meanwhile.

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File, Metadata, Permissions};
use std::io::ErrorKind;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _, lchown, symlink};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::{Context, Result, bail, ensure};
use arcus_backup::reading::{Obstacle, Sign, Walk};
use cap_std::fs::{Dir, OpenOptions, OpenOptionsExt as _};
use k8s_openapi::jiff::Timestamp;
use rustix::fs::{
    Advice, AtFlags, CWD, FileType, Mode, OFlags, SeekFrom, Timespec, Timestamps, XattrFlags,
};
use rustix::io::Errno;

use crate::node::system::FOLDER;
use crate::node::volumes::disks::{image, places};
use crate::node::volumes::folders;

/// Copies leave this share of the node's disk free, in percent. The kubelet evicts pods below 15.
const RESERVE: u64 = 20;
/// No pause is long enough to compare more entries.
const MOST_ENTRIES: usize = 200_000;
const CHUNK: usize = 1 << 18;
static ZEROS: [u8; CHUNK] = [0; CHUNK];

/// The finished copies of disks, which an export sends in their place.
static OF_DISKS: Mutex<BTreeMap<String, PathBuf>> = Mutex::new(BTreeMap::new());

pub fn of_disk(volume: &str) -> Option<PathBuf> {
    OF_DISKS
        .lock()
        .expect("a panic ends the program")
        .get(volume)
        .cloned()
}

fn home() -> PathBuf {
    Path::new(FOLDER).join("copies")
}

/// Does not wait: they can have many files.
pub fn remove_all() {
    let all = Vec::from_iter(fs::read_dir(home()).into_iter().flatten().flatten());
    std::thread::spawn(move || all.iter().try_for_each(|it| fs::remove_dir_all(it.path())));
}

pub fn require_room(bytes: u64) -> Result<()> {
    let disk = rustix::fs::statvfs(FOLDER)?;
    let free = (disk.f_bavail).saturating_sub(disk.f_blocks / 100 * RESERVE) * disk.f_frsize;
    let message = || format!("a copy would leave less than {RESERVE} % of {FOLDER} free");
    ensure!(bytes < free, Obstacle::TooLarge.because(message()));
    Ok(())
}

type Attributes = Vec<(Vec<u8>, Vec<u8>)>;

struct Copied {
    sign: Sign,
    /// It can have changed again in the same tick of the clock, or through a mapped page.
    is_recent: bool,
    /// A folder gets these last, or its new entries would inherit its ACL.
    folder: Option<Box<(Metadata, Attributes)>>,
}

/// It is deleted when it is dropped.
pub struct LocalCopy {
    /// Only root can enter it.
    pub folder: PathBuf,
    /// The volume, below that folder.
    top: PathBuf,
    /// Other nodes can change a file without a new mtime, so its cached pages can be old.
    is_shared: bool,
    /// By their paths below the top, so each folder precedes its entries.
    copied: BTreeMap<PathBuf, Copied>,
}

impl LocalCopy {
    /// `path`: that of the volume in the shared directory.
    pub fn new(path: &str, is_disk: bool) -> Result<Self> {
        folders::private(&home())?;
        let folder = home().join(Timestamp::now().as_nanosecond().to_string());
        let mut own = Self::below(folder, path)?;
        own.is_shared = !is_disk;
        Ok(own)
    }

    fn below(folder: PathBuf, path: &str) -> Result<Self> {
        let own = Self {
            top: folder.join(path),
            folder,
            is_shared: true,
            copied: BTreeMap::new(),
        };
        own.top.parent().map(fs::create_dir_all).transpose()?;
        Ok(own)
    }

    /// Copies what has changed since the last call. Entries that vanish meanwhile are left out.
    pub fn update(&mut self, root: &File, may_go_on: &mut dyn FnMut() -> Result<()>) -> Result<()> {
        let mut old = std::mem::take(&mut self.copied);
        let result = self.compare(&mut old, root, may_go_on);
        // The next call must still know all that the copy has.
        if result.is_err() {
            old.append(&mut self.copied);
            self.copied = old;
        }
        result
    }

    /// Moves the entries that the volume still has from `old` to `self.copied`.
    fn compare(
        &mut self,
        old: &mut BTreeMap<PathBuf, Copied>,
        root: &File,
        may_go_on: &mut dyn FnMut() -> Result<()>,
    ) -> Result<()> {
        let (source, start) = (
            Dir::from_std_file(root.try_clone()?),
            image::path_of(root).join(""),
        );
        let mut linked = HashMap::new();
        let recent = Timestamp::now().as_second() - 1;
        for entry in Walk::new(start.clone(), |_| true) {
            may_go_on()?;
            let Some((path, found)) = unless_gone(entry.map_err(Into::into))? else {
                continue;
            };
            let (name, sign) = (path.strip_prefix(&start)?, Sign::of(&found));
            if !self.has_parent(name) {
                continue;
            }
            let same = found.nlink() > 1 && !found.is_dir();
            // What a file has replaced, or a link, must not count as copied if its folder returns.
            let known = old.remove(name);
            if !found.is_dir() && known.as_ref().is_some_and(|it| it.folder.is_some()) {
                old.retain(|it, _| !it.starts_with(name));
            }
            let copied = match known.filter(|it| it.sign == sign && !it.is_recent) {
                Some(kept) => Some(kept),
                None => {
                    let first: Option<&PathBuf> = linked.get(&sign).filter(|_| same);
                    let unfinished = Copied {
                        sign,
                        is_recent: true,
                        folder: None,
                    };
                    old.insert(name.into(), unfinished);
                    let folder = unless_gone(self.copy(&source, name, &found, first, may_go_on))?;
                    old.remove(name);
                    let is_recent = found.ctime() >= recent;
                    folder.map(|folder| Copied {
                        sign,
                        is_recent,
                        folder,
                    })
                }
            };
            let Some(copied) = copied else {
                remove(&self.top.join(name))?;
                continue;
            };
            if same {
                linked.entry(sign).or_insert_with(|| self.top.join(name));
            }
            self.copied.insert(name.into(), copied);
            let too_many = || Obstacle::TooBusy.because("it has too many files for a pause");
            ensure!(self.copied.len() <= MOST_ENTRIES, too_many());
        }
        let mut gone = old.keys().filter(|it| self.has_parent(it));
        gone.try_for_each(|it| remove(&self.top.join(it)))
    }

    /// Only then no link is in its path.
    fn has_parent(&self, name: &Path) -> bool {
        (name.parent()).is_none_or(|it| self.copied.get(it).is_some_and(|it| it.folder.is_some()))
    }

    /// Whether the volume still has what the last update has seen.
    pub fn is_current(&self, root: &File) -> bool {
        let (start, mut count) = (image::path_of(root).join(""), 0);
        let is_same = |(path, found): (PathBuf, Metadata)| {
            let known = path
                .strip_prefix(&start)
                .ok()
                .and_then(|it| self.copied.get(it));
            known.is_some_and(|it| it.sign == Sign::of(&found))
        };
        let mut all = Walk::new(start.clone(), |_| true).inspect(|_| count += 1);
        all.all(|it| it.is_ok_and(is_same)) && count == self.copied.len()
    }

    /// Gives the folders their owners, modes and times. `disk`: its name, if the volume is one.
    pub fn finish(&mut self, disk: Option<&str>) -> Result<()> {
        for (name, copied) in std::mem::take(&mut self.copied).into_iter().rev() {
            if let Some(folder) = copied.folder {
                describe(&self.top.join(name), &folder.0, &folder.1)?;
            }
        }
        let mut all = OF_DISKS.lock().expect("a panic ends the program");
        all.extend(disk.map(|it| (it.to_owned(), self.top.clone())));
        Ok(())
    }

    /// `first`: the copy of another name of the same file.
    fn copy(
        &self,
        source: &Dir,
        name: &Path,
        found: &Metadata,
        first: Option<&PathBuf>,
        may_go_on: &mut dyn FnMut() -> Result<()>,
    ) -> Result<Option<Box<(Metadata, Attributes)>>> {
        let target = PathBuf::from_iter(self.top.join(name).components());
        let open = || {
            let mut options = OpenOptions::new();
            options
                .read(true)
                .custom_flags(OFlags::NONBLOCK.bits().cast_signed());
            let file = source
                .open_with(Path::new(".").join(name), &options)?
                .into_std();
            ensure!(
                file.metadata()?.file_type() == found.file_type(),
                std::io::Error::from(ErrorKind::NotFound)
            );
            Ok(file)
        };
        if found.is_dir() {
            if !target.symlink_metadata().is_ok_and(|it| it.is_dir()) {
                remove(&target)?;
                fs::create_dir(&target)?;
            }
            return Ok(Some(Box::new((found.clone(), attributes(&open()?)?))));
        }
        remove(&target)?;
        let mut own = Vec::new();
        if let Some(first) = first {
            return Ok(fs::hard_link(first, target).map(|()| None)?);
        } else if found.is_file() {
            let file = open()?;
            if self.is_shared {
                let _ = rustix::fs::fadvise(&file, 0, None, Advice::DontNeed);
            }
            copy_content(&file, &File::create_new(&target)?, may_go_on)?;
            own = attributes(&file)?;
        } else if found.is_symlink() {
            symlink(source.read_link_contents(name)?, &target)?;
        } else {
            let kind = FileType::from_raw_mode(found.mode());
            rustix::fs::mknodat(CWD, &target, kind, Mode::empty(), found.rdev())?;
        }
        describe(&target, found, &own).map(|()| None)
    }
}

impl Drop for LocalCopy {
    fn drop(&mut self) {
        (OF_DISKS.lock().expect("a panic ends the program")).retain(|_, it| *it != self.top);
        let _ = places::remove(&self.folder);
    }
}

/// `None`: the entry was deleted or replaced meanwhile.
fn unless_gone<T>(result: Result<T>) -> Result<Option<T>> {
    let kinds = [
        ErrorKind::NotFound,
        ErrorKind::NotADirectory,
        ErrorKind::StaleNetworkFileHandle,
    ];
    let is_gone = |it: &std::io::Error| kinds.contains(&it.kind());
    match result {
        Err(error) if error.downcast_ref().is_some_and(is_gone) => Ok(None),
        other => other.map(Some),
    }
}

/// It follows no link.
fn remove(path: &Path) -> Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => Ok(fs::remove_dir_all(path)?),
        Ok(_) => Ok(fs::remove_file(path)?),
        Err(_) => Ok(()),
    }
}

/// Zeros become holes.
fn copy_content(from: &File, to: &File, may_go_on: &mut dyn FnMut() -> Result<()>) -> Result<()> {
    let (found, mut offset) = (from.metadata()?, 0);
    let is_sparse = found.len().saturating_sub(found.blocks() * 512) > 64 << 20;
    let mut chunk = vec![0; usize::try_from(found.len()).map_or(CHUNK, |it| it.min(CHUNK))];
    while offset < found.len() {
        may_go_on()?;
        let count = from.read_at(&mut chunk, offset)?;
        if count == 0 {
            break;
        } else if chunk[..count] != ZEROS[..count] {
            to.write_all_at(&chunk[..count], offset)?;
        } else if is_sparse {
            match rustix::fs::seek(from, SeekFrom::Data(offset + count as u64)) {
                Ok(next) => offset = next - count as u64,
                Err(Errno::NXIO) => break,
                Err(_) => {}
            }
        }
        offset += count as u64;
    }
    Ok(to.set_len(found.len())?)
}

fn attributes(file: &File) -> Result<Attributes> {
    let (mut names, mut all) = (vec![0; 1 << 16], Vec::new());
    let length = match rustix::fs::flistxattr(file, &mut names[..]) {
        Err(Errno::NOTSUP) => 0,
        listed => listed.map_err(std::io::Error::from)?,
    };
    for name in names[..length]
        .split(|it| *it == 0)
        .filter(|it| !it.is_empty())
    {
        let mut value = vec![0; 1 << 16];
        match rustix::fs::fgetxattr(file, name, &mut value[..]) {
            Ok(length) => all.push((name.into(), value[..length].into())),
            Err(Errno::NODATA) => {}
            Err(error) => bail!(std::io::Error::from(error)),
        }
    }
    Ok(all)
}

fn describe(path: &Path, like: &Metadata, attributes: &Attributes) -> Result<()> {
    lchown(path, Some(like.uid()), Some(like.gid()))?;
    if !like.is_symlink() {
        fs::set_permissions(path, Permissions::from_mode(like.mode()))?;
    }
    // The others describe the storage, as `system.nfs4_acl` does.
    let starts: [&[u8]; 4] = [
        b"user.",
        b"trusted.",
        b"system.posix_acl",
        b"security.capability",
    ];
    for (name, value) in attributes {
        let set = rustix::fs::lsetxattr(path, &name[..], value, XattrFlags::empty());
        if starts.iter().any(|it| name.starts_with(it)) {
            set.with_context(|| format!("{FOLDER} refuses the attribute {}", name.escape_ascii()))?;
        }
    }
    let time = |tv_sec, tv_nsec| Timespec { tv_sec, tv_nsec };
    let times = Timestamps {
        last_access: time(like.atime(), like.atime_nsec()),
        last_modification: time(like.mtime(), like.mtime_nsec()),
    };
    Ok(rustix::fs::utimensat(
        CWD,
        path,
        &times,
        AtFlags::SYMLINK_NOFOLLOW,
    )?)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn sh(folder: &Path, line: &str) -> String {
        let output = Command::new("sh")
            .args(["-ec", line])
            .current_dir(folder)
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn each_kind_of_change_reaches_the_copy_and_nothing_outside_it() {
        const LIST: &str = "find . -printf '%p %y %m %T@ %l\\n' ! -type d -printf '%n %s\\n' | sort; grep -r -D skip --exclude holes '' . | sort";
        let top = tempfile::tempdir().unwrap();
        let (top, volume) = (top.path(), top.path().join("volume"));
        sh(top, "mkdir -p outside volume/a/b volume/link; echo stays >outside/file; cd volume
            echo 1 >a/b/file; echo 1 >link/file; echo 1 >same; echo 1 >gone; ln same twin; mkfifo pipe
            ln -s ../outside folder; truncate -s 1G holes; echo end >>holes");
        let mut copy = LocalCopy::below(top.join("copy"), "claims/db").unwrap();
        let root = File::open(&volume).unwrap();
        copy.update(&root, &mut || Ok(())).unwrap();
        assert!(copy.is_current(&root));
        copy.copied.values_mut().for_each(|it| it.is_recent = false);

        sh(&volume, "sleep 0.02; touch -r same ../time; echo 2 >same; touch -r ../time same; rm gone folder
            mv a renamed; chmod 750 renamed; rm -r link; ln -s \"$PWD/../outside\" link; mkdir folder; echo 3 >folder/file");
        assert!(!copy.is_current(&root));
        // A pause has ended too early.
        let mut calls = 0..3;
        let mut late = || calls.next().map(drop).context("late");
        copy.update(&root, &mut late).unwrap_err();
        copy.update(&root, &mut || Ok(())).unwrap();
        copy.finish(None).unwrap();
        assert_eq!(sh(&copy.top, LIST), sh(&volume, LIST));
        assert_eq!(
            sh(
                &copy.top,
                "tail -c 4 holes; [ $(du -k holes | cut -f 1) -lt 1000 ]"
            ),
            "end\n"
        );
        drop(copy);
        assert_eq!(
            sh(top, "ls; cat outside/*"),
            "outside\ntime\nvolume\nstays\n"
        );
    }
}
