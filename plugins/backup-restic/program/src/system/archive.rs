//! Creates a tar archive of a disk, and reads its headers. The crate `tar` cannot read extended headers with a line break, as ACLs can have.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use tar::{EntryType, Header};

/// Linux allows 64 KiB for each attribute.
const LONGEST_HEADER: u64 = 16 << 20;

#[derive(Default)]
pub struct Size {
    /// In blocks of 4 KiB.
    pub kib: u64,
    pub entries: u64,
    pub has_files: bool,
}

#[derive(Default)]
struct Entry {
    name: Option<Vec<u8>>,
    bytes: Option<u64>,
    has_acl: bool,
}

/// Prints the archive of a folder.
pub fn create_command(folder: &Path) -> Command {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--file=-", "--sparse", "--numeric-owner"]);
    // ACLs are attributes, with the numbers of users. `--acls` would store their names on this node.
    tar.args(["--xattrs", "--xattrs-include=*"]);
    // The same files give the same bytes, which the repository stores once.
    tar.arg("--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime");
    tar.args(["--warning=none", "."]).current_dir(folder);
    tar
}

/// Counts the entries at and below this relative path. An empty one has all.
pub fn measure(archive: &mut dyn Read, below: &Path) -> io::Result<Size> {
    let mut size = Size::default();
    each_entry(archive, |header, entry| {
        if !entry.path(header).starts_with(below) {
            return;
        }
        // A name and an inode take space, too.
        size.kib += (entry.bytes.unwrap_or(0) + 1536).div_ceil(4096) * 4;
        size.entries += 1;
        size.has_files |= !header.entry_type().is_dir();
    })?;
    Ok(size)
}

/// The relative paths of the entries with an ACL.
pub fn names_with_acls(archive: &mut dyn Read) -> io::Result<BTreeSet<PathBuf>> {
    let mut names = BTreeSet::new();
    each_entry(archive, |header, entry| {
        names.extend(entry.has_acl.then(|| entry.path(header)));
    })?;
    Ok(names)
}

/// Reads to the end of the input. Only the status of its writer tells whether that is the end of the archive.
fn each_entry(archive: &mut dyn Read, mut visit: impl FnMut(&Header, Entry)) -> io::Result<()> {
    let (mut block, mut buffer, mut entry) = ([0; 512], vec![0; 1 << 16], Entry::default());
    let mut next = || {
        archive.read_exact(&mut block)?;
        let header = Header::from_byte_slice(&block);
        let Ok(bytes) = header.entry_size() else {
            return io::Result::Ok(());
        };
        if header.entry_type() == EntryType::XHeader && bytes < LONGEST_HEADER {
            let mut records = vec![0; bytes.next_multiple_of(512) as usize];
            return archive
                .read_exact(&mut records)
                .map(|()| _ = entry.extend(&records));
        }
        let mut left = entry.bytes.get_or_insert(bytes).next_multiple_of(512);
        visit(header, std::mem::take(&mut entry));
        while left > 0 {
            let count = left.min(buffer.len() as u64);
            archive.read_exact(&mut buffer[..count as usize])?;
            left -= count;
        }
        Ok(())
    };
    loop {
        match next() {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            other => other?,
        }
    }
}

impl Entry {
    fn path(&self, header: &Header) -> PathBuf {
        let short = header.path_bytes();
        let parts =
            Path::new(OsStr::from_bytes(self.name.as_deref().unwrap_or(&short))).components();
        parts
            .filter(|it| matches!(it, Component::Normal(_)))
            .collect()
    }

    /// Each record is `LENGTH KEY=VALUE` and a line break.
    fn extend(&mut self, mut records: &[u8]) -> Option<()> {
        let number = |it: &[u8]| str::from_utf8(it).ok()?.parse::<usize>().ok();
        loop {
            let blank = records.iter().position(|it| *it == b' ')?;
            let (record, rest) = records.split_at_checked(number(&records[..blank])?)?;
            let mut parts = record
                .get(blank + 1..)?
                .strip_suffix(b"\n")?
                .splitn(2, |it| *it == b'=');
            match (parts.next()?, parts.next()?) {
                (b"path", name) => _ = self.name.get_or_insert(name.into()),
                (b"GNU.sparse.name", name) => self.name = Some(name.into()),
                (b"size", bytes) => self.bytes = number(bytes).map(|it| it as u64),
                (b"SCHILY.xattr.system.posix_acl_access", _) => self.has_acl = true,
                (b"SCHILY.acl.access", text) => {
                    self.has_acl |= text.windows(6).any(|it| it == b"mask::")
                }
                _ => {}
            }
            records = rest;
        }
    }
}
