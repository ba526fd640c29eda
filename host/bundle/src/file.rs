//! Writes and reads the file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek as _, SeekFrom, Write};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::Needs;

/// The last bytes of the file. Before them stand the index as JSON, and its length in eight bytes, the highest first.
const END: &[u8; 16] = b"arcus-bundle-v1\n";
/// Nodes get archives in pieces of this size. An interrupted transfer continues with the next piece.
const PIECE: u64 = if cfg!(test) { 4096 } else { 64 << 20 };
const MAX_INDEX: u64 = 4 << 20;

/// What a bundle has, and where.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// For example `debian 12 x86_64`.
    pub system: String,
    pub needs: Needs,
    /// Names of all packages, with the dependencies.
    pub packages: BTreeSet<String>,
    /// The version of each package that `needs` has one for, without epoch and revision.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub versions: BTreeMap<String, String>,
    /// Pieces of the archives: `packages-0000`, `images-0000`.
    pub pieces: Vec<Part>,
    /// The operator's artifacts.
    pub artifacts: Vec<Part>,
}

/// A range of bytes in the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub name: String,
    pub offset: u64,
    pub size: u64,
    pub sha256: String,
}

/// A file whose parts all have their digests.
#[derive(Debug)]
pub struct Bundle {
    pub index: Index,
    /// Differs for other content.
    pub id: String,
    path: PathBuf,
}

impl Bundle {
    /// Reads the whole file once.
    ///
    /// # Errors
    /// If it is no bundle, is cut off, or is damaged.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let cut =
            || io::Error::other("its end is missing, or it is no bundle of this version of Arcus");
        let at = file.metadata()?.len().checked_sub(24).ok_or_else(cut)?;
        let (mut length, mut end) = ([0; 8], [0; 16]);
        file.read_exact_at(&mut length, at)?;
        file.read_exact_at(&mut end, at + 8)?;
        let length = u64::from_be_bytes(length);
        if end != *END || length > at.min(MAX_INDEX) {
            return Err(cut());
        }
        let mut text = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_exact_at(&mut text, at - length)?;
        let bundle = Self {
            index: serde_json::from_slice(&text)?,
            id: hex::encode(&Sha256::digest(&text)[..8]),
            path: path.to_owned(),
        };
        for part in bundle.parts() {
            if copy(bundle.read(part)?, io::sink())? != (part.size, part.sha256.clone()) {
                return Err(io::Error::other(format!(
                    "it is damaged after byte {}",
                    part.offset
                )));
            }
        }
        Ok(bundle)
    }

    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        self.index.pieces.iter().chain(&self.index.artifacts)
    }

    /// The content of a part.
    ///
    /// # Errors
    /// If the file cannot be opened again.
    pub fn read(&self, part: &Part) -> io::Result<io::Take<File>> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(part.offset))?;
        Ok(file.take(part.size))
    }
}

/// Returns the size and the SHA-256 of what it has copied.
pub(crate) fn copy(mut from: impl Read, mut to: impl Write) -> io::Result<(u64, String)> {
    let (mut digest, mut size, mut buffer) = (Sha256::new(), 0, vec![0; 1 << 20]);
    loop {
        let length = from.read(&mut buffer)?;
        if length == 0 {
            return Ok((size, hex::encode(digest.finalize())));
        }
        digest.update(&buffer[..length]);
        to.write_all(&buffer[..length])?;
        size += length as u64;
    }
}

/// Writes a new file.
pub struct Writer {
    file: File,
    index: Index,
}

impl Writer {
    /// # Errors
    /// These functions fail if a file cannot be read or written.
    pub fn create(path: &Path, index: Index) -> io::Result<Self> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path)?;
        Ok(Self { file, index })
    }

    /// Adds an archive with these files of `folder`, below the directory `name`.
    ///
    /// # Errors
    /// As [`Writer::create`].
    pub fn archive(
        &mut self,
        name: &str,
        folder: &Path,
        files: &BTreeSet<String>,
    ) -> io::Result<()> {
        let mut offset = self.file.stream_position()?;
        let mut archive = tar::Builder::new(BufWriter::new(&self.file));
        archive.mode(tar::HeaderMode::Deterministic);
        for file in files {
            archive.append_path_with_name(folder.join(file), format!("{name}/{file}"))?;
        }
        archive.into_inner()?.flush()?;
        self.file.seek(SeekFrom::Start(offset))?;
        for number in 0.. {
            let (size, sha256) = copy((&self.file).take(PIECE), io::sink())?;
            if size == 0 {
                break;
            }
            let name = format!("{name}-{number:04}");
            self.index.pieces.push(Part {
                name,
                offset,
                size,
                sha256,
            });
            offset += size;
        }
        Ok(())
    }

    /// # Errors
    /// As [`Writer::create`].
    pub fn artifact(&mut self, name: &str, path: &Path) -> io::Result<()> {
        let (name, offset) = (name.to_owned(), self.file.stream_position()?);
        let (size, sha256) = copy(File::open(path)?, &self.file)?;
        self.index.artifacts.push(Part {
            name,
            offset,
            size,
            sha256,
        });
        Ok(())
    }

    /// Writes the index, and returns the size of the file.
    ///
    /// # Errors
    /// As [`Writer::create`].
    pub fn finish(mut self) -> io::Result<u64> {
        let text = serde_json::to_vec(&self.index)?;
        self.file
            .write_all(&[&text[..], &(text.len() as u64).to_be_bytes(), END].concat())?;
        self.file.sync_all()?;
        self.file.stream_position()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bundle_opens_whole_or_not_at_all() {
        let folder = tempfile::tempdir().unwrap();
        let (source, path) = (folder.path().join("a.deb"), folder.path().join("bundle"));
        std::fs::write(&source, vec![7; 10_000]).unwrap();
        let mut writer = Writer::create(&path, Index::default()).unwrap();
        writer
            .archive("packages", folder.path(), &["a.deb".into()].into())
            .unwrap();
        writer.artifact("chart", &source).unwrap();
        writer.finish().unwrap();

        let bundle = Bundle::open(&path).unwrap();
        let content = |parts: &[Part]| {
            let mut all = Vec::new();
            for part in parts {
                bundle.read(part).unwrap().read_to_end(&mut all).unwrap();
            }
            all
        };
        assert_eq!(content(&bundle.index.artifacts), vec![7; 10_000]);
        assert_eq!(bundle.index.pieces[2].name, "packages-0002");
        let archive = content(&bundle.index.pieces);
        let mut archive = tar::Archive::new(&archive[..]);
        let entry = archive.entries().unwrap().next().unwrap().unwrap();
        assert_eq!(
            (&*entry.path_bytes(), entry.size()),
            (&b"packages/a.deb"[..], 10_000)
        );

        let whole = std::fs::read(&path).unwrap();
        let error = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            Bundle::open(&path).unwrap_err().to_string()
        };
        for length in [0, 10, 5000, whole.len() - 1] {
            assert!(error(&whole[..length]).contains("end is missing"));
        }
        for place in [0, 5000, 15_000] {
            let mut changed = whole.clone();
            changed[place] ^= 1;
            assert!(error(&changed).contains("damaged"));
        }
    }
}
