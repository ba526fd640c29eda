//! Caches compiled plugins between runs, in a private folder of the operator.
//!
//! Who can write to this folder can run code as the operator. So folders and files that others can write to are
//! refused. The checksum of an entry detects damage, not attacks: an attacker would compute a new one. So it need not
//! be cryptographic, which would take most of the loading time.
//!
//! An entry has the compiled code, followed by the component's imports, exports and manifest. Extracting those takes
//! longer than loading the code. Whether the plugin may be used is checked again each time.
//!
//! Code is memory-mapped instead of read. This halves the loading time, and only code that runs uses memory. So entries
//! are never modified, only created by renaming and removed. The code comes first because it must start on a page.

use std::{
    fmt,
    fs::File,
    io::{Cursor, Read, Seek, SeekFrom},
    os::fd::AsRawFd as _,
    path::{Path, PathBuf},
};

use arcus_component::Anatomy;
use cap_std::fs::{Dir, MetadataExt as _};
use rustix::fs::OFlags;
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use crate::private::{exposed, open_file, open_folder, replace_file};

/// Marks an entry. Also part of the file name, so that entries of other versions of Arcus do not look damaged.
pub(crate) const MAGIC: &[u8; 16] = b"arcus-compiled-7";
/// The end of an entry: size of the metadata, `MAGIC`, the checksum of the code, and that of all after the code.
const TRAILER: usize = 8 + MAGIC.len() + 2 * CHECKSUM;
const CHECKSUM: usize = 16;
/// Maximum size of the metadata, in bytes. That of an 8 MiB plugin is smaller.
const MAX_ANATOMY: u64 = 16 << 20;
/// Maximum size of an entry, in bytes. An 8 MiB plugin compiles to less.
const MAX_ENTRY: u64 = 128 << 20;
/// Maximum number of entries. The oldest are removed first.
const MAX_ENTRIES: usize = 64;

/// The folder of the cache. It stays open, so that the checked folder is the used one.
pub struct Cache {
    dir: Dir,
    path: PathBuf,
    on_ignored: Box<dyn Fn(&Ignored) + Send + Sync>,
    on_compiling: Box<dyn Fn() + Send + Sync>,
}

/// An entry that cannot be used. The plugin is compiled again and the entry replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ignored {
    pub path: PathBuf,
    /// Why it cannot be used.
    pub reason: String,
}

/// Why the folder cannot be used.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum CacheError {
    /// It cannot be created, opened or read.
    #[error("cannot use the cache folder {path}: {source}")]
    #[diagnostic(
        code("cache.unusable"),
        help("fix the folder's permissions, or use another folder")
    )]
    Io {
        path: PathBuf,
        source: std::io::Error,
    },
    /// Another user could put code there.
    #[error("the cache folder {path} is not private: {reason}")]
    #[diagnostic(code("cache.not-private"), help("if no other user should have access, remove {}; Arcus creates it again with mode 0700", path.display()))]
    NotPrivate {
        path: PathBuf,
        /// Who else has access.
        reason: String,
    },
}

/// Compiled code with a valid checksum.
pub(crate) enum Compiled {
    /// An open file of the cache.
    File(File),
    /// A part of the binary.
    Embedded(&'static [u8]),
}

impl Compiled {
    /// The compiled code in the binary, with the component's metadata. None if it was compiled for another kind of
    /// machine or by another version.
    ///
    /// The code is trusted like the rest of the binary. A checksum would load it into memory, also for unused plugins.
    pub(crate) fn embedded(entry: &'static [u8], key: &str) -> Option<(Self, Anatomy)> {
        let size = entry.len() as u64;
        let (anatomy, ..) = metadata(&mut Cursor::new(entry), size, key)
            .ok()
            .flatten()?;
        Some((Self::Embedded(entry), anatomy))
    }
}

/// Whether an entry is undamaged and has this key.
pub(crate) fn is_whole(entry: &[u8], key: &str) -> bool {
    matches!(
        anatomy(&mut Cursor::new(entry), entry.len() as u64, key),
        Ok(Some(_))
    )
}

/// A path to an open file. Valid until the file is closed, even if it is renamed or removed.
pub(crate) fn path_of(file: &File) -> PathBuf {
    format!("/dev/fd/{}", file.as_raw_fd()).into()
}

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cache")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

impl Cache {
    /// Opens the folder. Creates it with mode 0700, and its parents, if it does not exist.
    ///
    /// # Errors
    /// If it cannot be used, belongs to another user, or others can write to it.
    pub fn open(path: &Path) -> Result<Self, CacheError> {
        let io = |source| CacheError::Io {
            path: path.to_owned(),
            source,
        };
        let dir = open_folder(path).map_err(io)?;
        let meta = dir.dir_metadata().map_err(io)?;
        if let Some(reason) = exposed(meta.uid(), meta.mode()) {
            return Err(CacheError::NotPrivate {
                path: path.to_owned(),
                reason,
            });
        }
        Ok(Self {
            dir,
            path: path.to_owned(),
            on_ignored: Box::new(|_| {}),
            on_compiling: Box::new(|| {}),
        })
    }

    /// Sets a function that is called for every entry that cannot be used.
    #[must_use]
    pub fn telling(self, on_ignored: impl Fn(&Ignored) + Send + Sync + 'static) -> Self {
        Self {
            on_ignored: Box::new(on_ignored),
            ..self
        }
    }

    /// Sets a function that is called before a built-in plugin is compiled, because there is no machine code for it.
    #[must_use]
    pub fn announcing(self, on_compiling: impl Fn() + Send + Sync + 'static) -> Self {
        Self {
            on_compiling: Box::new(on_compiling),
            ..self
        }
    }

    /// Reports that a built-in plugin is compiled now.
    pub(crate) fn compiling(&self) {
        (self.on_compiling)();
    }

    /// Reports an entry that cannot be used.
    pub(crate) fn ignored(&self, key: &str, reason: String) {
        (self.on_ignored)(&Ignored {
            path: self.path.join(key),
            reason,
        });
    }

    /// The code and the metadata of an entry. None if it does not exist or cannot be used; then the plugin is compiled
    /// again.
    pub(crate) fn get(&self, key: &str) -> Option<(Compiled, Anatomy)> {
        self.read_entry(key).unwrap_or_else(|reason| {
            self.ignored(key, reason);
            None
        })
    }

    /// Fails if the entry exists but cannot be used.
    fn read_entry(&self, key: &str) -> Result<Option<(Compiled, Anatomy)>, String> {
        let to_text = |error: std::io::Error| error.to_string();
        let file = open_file(&self.dir, key, OFlags::empty()).map_err(to_text)?;
        let Some(file) = file else {
            return Ok(None);
        };
        let meta = file.metadata().map_err(to_text)?;
        if !meta.is_file() || meta.len() > MAX_ENTRY {
            return Err("not a regular file, or too large".into());
        }
        if let Some(reason) = exposed(meta.uid(), meta.mode()) {
            return Err(format!("not private: {reason}"));
        }
        let mut file = file.into_std();
        let anatomy = anatomy(&mut file, meta.len(), key)
            .map_err(to_text)?
            .ok_or("damaged")?;
        Ok(Some((Compiled::File(file), anatomy)))
    }

    /// Writes an entry atomically.
    pub(crate) fn put(&self, key: &str, code: &[u8], anatomy: &Anatomy) -> std::io::Result<()> {
        self.prune();
        let entry = entry(key, code, anatomy)?;
        replace_file(&self.dir, key, 0o600, &entry)
    }

    /// Removes the oldest entries. New versions of plugins and of Arcus leave entries that are no longer used.
    fn prune(&self) {
        let Ok(entries) = self.dir.entries() else {
            return;
        };
        let mut found: Vec<_> = entries
            .filter_map(|entry| {
                let entry = entry.ok()?;
                Some((
                    entry.metadata().ok()?.modified().ok()?.into_std(),
                    entry.file_name(),
                ))
            })
            .collect();
        found.sort();
        for (_, name) in found
            .iter()
            .take(found.len().saturating_sub(MAX_ENTRIES - 1))
        {
            let _ = self.dir.remove_file(name);
        }
    }
}

/// The content of an entry.
pub(crate) fn entry(key: &str, code: &[u8], anatomy: &Anatomy) -> std::io::Result<Vec<u8>> {
    let anatomy = postcard::to_vec(anatomy).map_err(std::io::Error::other)?;
    let length = (anatomy.len() as u64).to_le_bytes();
    let of_code = xxh3_128(code).to_le_bytes();
    let mut entry = [code, &anatomy, &length, MAGIC, &of_code].concat();
    let mut checksum = checksum(key);
    checksum.update(&entry[code.len()..]);
    entry.extend(checksum.digest128().to_le_bytes());
    Ok(entry)
}

/// Starts the checksum of an entry. It includes the key, to detect an entry under a wrong name.
fn checksum(key: &str) -> Xxh3 {
    let mut checksum = Xxh3::new();
    checksum.update(key.as_bytes());
    checksum.update(&[0]);
    checksum
}

/// Reads the metadata of an entry if both checksums are valid. Reads the code in pieces.
fn anatomy(
    entry: &mut (impl Read + Seek),
    size: u64,
    key: &str,
) -> std::io::Result<Option<Anatomy>> {
    let Some((anatomy, code, expected)) = metadata(entry, size, key)? else {
        return Ok(None);
    };
    let mut checksum = Xxh3::new();
    entry.seek(SeekFrom::Start(0))?;
    let mut left = entry.take(code);
    let mut piece = vec![0; 64 << 10];
    loop {
        match left.read(&mut piece)? {
            0 => break,
            read => checksum.update(&piece[..read]),
        }
    }
    Ok((checksum.digest128() == expected).then_some(anatomy))
}

/// Reads the metadata of an entry if its checksum is valid. Also returns the size and the checksum of the code.
fn metadata(
    entry: &mut (impl Read + Seek),
    size: u64,
    key: &str,
) -> std::io::Result<Option<(Anatomy, u64, u128)>> {
    let Some(inside) = size.checked_sub(TRAILER as u64) else {
        return Ok(None);
    };
    let mut trailer = [0; TRAILER];
    entry.seek(SeekFrom::Start(inside))?;
    entry.read_exact(&mut trailer)?;
    let (sealed, expected) = trailer.split_at(TRAILER - CHECKSUM);
    let (length, rest) = sealed.split_at(8);
    let (magic, of_code) = rest.split_at(MAGIC.len());
    let of_code = u128::from_le_bytes(of_code.try_into().unwrap_or_default());
    let length = u64::from_le_bytes(length.try_into().unwrap_or_default());
    let Some(code) = inside
        .checked_sub(length)
        .filter(|_| magic == MAGIC && length <= MAX_ANATOMY)
    else {
        return Ok(None);
    };
    let mut checksum = checksum(key);
    entry.seek(SeekFrom::Start(code))?;
    let mut anatomy = vec![0; usize::try_from(length).unwrap_or_default()];
    entry.read_exact(&mut anatomy)?;
    checksum.update(&anatomy);
    checksum.update(sealed);
    // Parse only undamaged metadata.
    Ok((checksum.digest128().to_le_bytes()[..] == *expected)
        .then(|| Some((postcard::from_bytes(&anatomy).ok()?, code, of_code)))
        .flatten())
}
