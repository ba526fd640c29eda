//! Tells whether files have changed, without reading them.

use std::fs::Metadata;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Changes with each change of an entry. No program can set the ctime.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Sign {
    inode: u64,
    bytes: u64,
    modified: (i64, i64),
    changed: (i64, i64),
}

impl Sign {
    pub fn of(entry: &Metadata) -> Self {
        Self {
            inode: entry.ino(),
            // That of a folder differs among the servers of a storage.
            bytes: if entry.is_dir() { 0 } else { entry.len() },
            modified: (entry.mtime(), entry.mtime_nsec()),
            changed: (entry.ctime(), entry.ctime_nsec()),
        }
    }
}

/// A digest of these entries below `top`, in any order. `None`: one has changed in the last `settled` seconds, or cannot be read.
pub fn stamp(
    top: &Path,
    entries: impl Iterator<Item = io::Result<(PathBuf, Metadata)>>,
    settled: i64,
) -> Option<u64> {
    let (latest, mut sum) = (super::now() - settled, 0_u64);
    for entry in entries {
        let (path, found) = entry.ok().filter(|it| it.1.ctime() <= latest)?;
        let mut hasher = DefaultHasher::new();
        (path.strip_prefix(top).ok()?.as_os_str(), Sign::of(&found)).hash(&mut hasher);
        sum = sum.wrapping_add(hasher.finish());
    }
    Some(sum)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;
    use crate::model::SETTLED_S;
    use crate::system::storage::Walk;

    #[test]
    fn a_writer_that_keeps_size_and_mtime_changes_the_stamp() {
        let top = tempfile::tempdir().unwrap();
        let (top, file) = (top.path(), top.path().join("rows"));
        let of = |settled| stamp(top, Walk::new(top.into(), |_| true), settled);
        fs::write(&file, "one").unwrap();
        let (before, modified) = (of(0), file.metadata().unwrap().modified().unwrap());
        assert!(before.is_some() && of(0) == before && of(SETTLED_S).is_none());
        std::thread::sleep(std::time::Duration::from_millis(20));
        fs::write(&file, "two").unwrap();
        File::open(&file).unwrap().set_modified(modified).unwrap();
        assert!(of(0).is_some_and(|it| Some(it) != before));
    }
}
