//! The operator's artifacts: files of any size, which are never read into memory. Their digests are kept in
//! `.arcus/artifacts.json`, so that a plan does not read several GB.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io;
use std::io::Read;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use arcus_bundle::{Bundle, Part};
use arcus_node::Source;
use cap_std::fs::Dir;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::local::folder::{read_cache, write_cache};

pub const NAME: &str = "artifacts.json";

/// An artifact that is part of Arcus: its name, its SHA-256 in lower-case hex, and its content.
pub type BuiltIn = (&'static str, &'static str, &'static [u8]);

/// SHA-256 and content.
type InMemory = (String, Arc<[u8]>);

/// The operator's artifacts, by name.
pub struct Artifacts {
    paths: BTreeMap<String, PathBuf>,
    built_in: &'static [BuiltIn],
    pub bundle: Option<Arc<Bundle>>,
    /// Those from their publishers that a step of this run needs.
    published: Mutex<BTreeMap<String, InMemory>>,
    /// Folder of the cluster file.
    folder: Dir,
    digests: Mutex<Digests>,
}

/// Digests by the name of the artifact.
struct Digests {
    known: BTreeMap<String, Known>,
    is_stored: bool,
}

/// A digest is valid as long as the file has this version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Known {
    version: Version,
    sha256: String,
}

/// Changes with the content of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Version {
    size: u64,
    inode: u64,
    /// Time of the last change: seconds and nanoseconds.
    modified: (i64, i64),
}

impl Version {
    fn of(metadata: &Metadata) -> Self {
        Self {
            size: metadata.len(),
            inode: metadata.ino(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        }
    }
}

impl Artifacts {
    pub fn new(paths: BTreeMap<String, PathBuf>, folder: Dir) -> Self {
        let stored = (!paths.is_empty())
            .then(|| read_cache(&folder, NAME))
            .flatten();
        let digests = Digests {
            known: stored.unwrap_or_default(),
            is_stored: true,
        };
        Self {
            paths,
            built_in: &[],
            bundle: None,
            published: Mutex::default(),
            folder,
            digests: Mutex::new(digests),
        }
    }

    /// Also has these, unless the operator gave a file with the same name.
    pub fn with(self, built_in: &'static [BuiltIn]) -> Self {
        Self { built_in, ..self }
    }

    /// Also has the parts of this bundle, in the same way.
    pub fn with_bundle(self, bundle: Option<Arc<Bundle>>) -> Self {
        Self { bundle, ..self }
    }

    /// Adds one that was missing.
    pub fn add(&self, name: &str, content: Vec<u8>) {
        let found = (arcus_plan::file_match::digest(&content), content.into());
        let mut all = self.published.lock().expect("no panic while held");
        all.insert(name.to_owned(), found);
    }

    fn published(&self, name: &str) -> Option<InMemory> {
        let all = self.published.lock().expect("no panic while held");
        all.get(name).cloned()
    }

    fn part(&self, name: &str) -> Option<(Arc<Bundle>, Part)> {
        let bundle = self
            .bundle
            .as_ref()
            .filter(|_| !self.paths.contains_key(name))?;
        Some((
            bundle.clone(),
            bundle.parts().find(|it| it.name == name)?.clone(),
        ))
    }

    fn built_in(&self, name: &str) -> Option<BuiltIn> {
        let found = self.built_in.iter().find(|(own, ..)| *own == name);
        found.copied().filter(|_| !self.paths.contains_key(name))
    }

    /// The time since the operator's file has changed.
    pub fn age(&self, name: &str) -> Option<std::time::Duration> {
        self.paths
            .get(name)?
            .metadata()
            .ok()?
            .modified()
            .ok()?
            .elapsed()
            .ok()
    }

    /// The whole content.
    pub fn content(&self, name: &str) -> Option<Vec<u8>> {
        if let Some((bundle, part)) = self.part(name) {
            let mut content = Vec::new();
            return bundle
                .read(&part)
                .ok()?
                .read_to_end(&mut content)
                .ok()
                .map(|_| content);
        }
        let own = self.built_in(name).map(|(.., content)| content.to_vec());
        let own = own.or_else(|| Some(self.published(name)?.1.to_vec()));
        own.or_else(|| std::fs::read(self.paths.get(name)?).ok())
    }

    /// SHA-256 in lower-case hex. Reads the file if it has changed since the last time, which can take a minute: call this
    /// first from a thread that may block. `None`: it was not provided, or cannot be read.
    pub fn digest(&self, name: &str) -> Option<String> {
        let own = self.built_in(name).map(|(_, sha256, _)| sha256.to_owned());
        let own = self.part(name).map(|(_, part)| part.sha256).or(own);
        let own = own.or_else(|| Some(self.published(name)?.0));
        own.or_else(|| self.known(name).map(|known| known.sha256))
    }

    /// The content as a stream.
    pub fn stream(&self, name: &str) -> Option<Source> {
        if let Some((bundle, part)) = self.part(name) {
            return Some(Source::Stream {
                size: part.size,
                sha256: part.sha256.clone(),
                open: Arc::new(move || Ok(Box::new(bundle.read(&part)?) as Box<dyn Read + Send>)),
            });
        }
        if let Some((_, sha256, content)) = self.built_in(name) {
            return Some(Source::Stream {
                size: content.len() as u64,
                sha256: sha256.to_owned(),
                open: Arc::new(move || Ok(Box::new(content) as Box<dyn Read + Send>)),
            });
        }
        if let Some((sha256, content)) = self.published(name) {
            return Some(Source::Stream {
                size: content.len() as u64,
                sha256,
                open: Arc::new(move || Ok(Box::new(io::Cursor::new(content.clone())))),
            });
        }
        let (path, known) = (self.paths.get(name)?.clone(), self.known(name)?);
        let open = move || {
            let file = File::open(&path)?;
            if Version::of(&file.metadata()?) != known.version {
                return Err(io::Error::other(format!(
                    "{} changed during the run",
                    path.display()
                )));
            }
            Ok(Box::new(file) as Box<dyn Read + Send>)
        };
        Some(Source::Stream {
            size: known.version.size,
            sha256: known.sha256,
            open: Arc::new(open),
        })
    }

    fn known(&self, name: &str) -> Option<Known> {
        let file = File::open(self.paths.get(name)?).ok()?;
        let version = Version::of(&file.metadata().ok()?);
        let mut digests = self.digests.lock().expect("no panic while held");
        let known = match digests.known.get(name) {
            Some(known) if known.version == version => known.clone(),
            _ => {
                let sha256 = hash(file).ok()?;
                let known = Known { version, sha256 };
                digests.known.insert(name.to_owned(), known.clone());
                digests.is_stored = false;
                known
            }
        };
        // A plan does not create `.arcus`. Then the next apply stores the digests.
        if !digests.is_stored {
            digests.is_stored = write_cache(&self.folder, NAME, &digests.known).is_some();
        }
        Some(known)
    }
}

fn hash(mut file: File) -> io::Result<String> {
    let (mut digest, mut piece) = (Sha256::new(), vec![0; 1 << 20]);
    loop {
        match file.read(&mut piece)? {
            0 => return Ok(hex::encode(digest.finalize())),
            length => digest.update(&piece[..length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::folder::state_folder;
    use crate::testing::released;

    #[test]
    fn the_digests_of_the_releases_are_read() {
        for stored in released("migration/dot-arcus/artifacts.json") {
            let known: BTreeMap<String, Known> = serde_json::from_str(&stored).unwrap();
            assert_eq!(known["grctl"].sha256.len(), 64);
            assert_eq!(serde_json::to_string(&known).unwrap(), stored);
        }
    }

    #[test]
    fn a_file_of_the_operator_replaces_a_built_in_artifact() {
        let own = std::env::current_exe().unwrap();
        let dir = Dir::open_ambient_dir("/", cap_std::ambient_authority()).unwrap();
        let artifacts = Artifacts::new(BTreeMap::from([("one".into(), own)]), dir)
            .with(&[("one", "1", b"first"), ("two", "2", b"second")]);
        assert_eq!(artifacts.digest("two").as_deref(), Some("2"));
        assert_eq!(artifacts.content("two").unwrap(), b"second");
        assert_ne!(artifacts.content("one").unwrap(), b"first");
    }

    #[test]
    fn an_artifact_is_read_again_only_after_a_change() {
        let folder = std::env::temp_dir().join(format!("arcus-{}", uuid::Uuid::new_v4().simple()));
        std::fs::create_dir(&folder).unwrap();
        let path = folder.join("bundle.tgz");
        std::fs::write(&path, "one").unwrap();
        let open = || {
            let dir = Dir::open_ambient_dir(&folder, cap_std::ambient_authority()).unwrap();
            Artifacts::new(BTreeMap::from([("bundle".into(), path.clone())]), dir)
        };
        let digest = |text: &str| Some(arcus_plan::file_match::digest(text.as_bytes()));

        let artifacts = open();
        assert_eq!(artifacts.digest("bundle"), digest("one"));
        assert_eq!(artifacts.digest("other"), None);
        assert!(!folder.join(".arcus").exists(), "a plan does not create it");
        state_folder(&artifacts.folder).unwrap();
        assert_eq!(artifacts.digest("bundle"), digest("one"));

        // The next process uses the stored digest.
        let stored = folder.join(".arcus").join(NAME);
        let text = std::fs::read_to_string(&stored).unwrap();
        let made_up = text.replace(&digest("one").unwrap(), "made up");
        std::fs::write(&stored, made_up).unwrap();
        let artifacts = open();
        assert_eq!(artifacts.digest("bundle").as_deref(), Some("made up"));

        let Some(Source::Stream { open, .. }) = artifacts.stream("bundle") else {
            panic!("artifacts are streams")
        };
        std::fs::write(&path, "two, and longer").unwrap();
        let changed = open().err().unwrap().to_string();
        assert!(changed.ends_with("changed during the run"), "{changed}");
        let Some(Source::Stream { size, sha256, open }) = artifacts.stream("bundle") else {
            panic!("artifacts are streams")
        };
        let mut content = String::new();
        open().unwrap().read_to_string(&mut content).unwrap();
        assert_eq!(
            (size, Some(sha256), content.as_str()),
            (15, digest("two, and longer"), "two, and longer")
        );
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
