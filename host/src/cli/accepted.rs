//! Host keys that the operator has accepted, stored in the operator's home.
//!
//! The `known_hosts` next to the cluster file also pins keys. But a pull request can add a key there, together with the
//! address of another machine. So Arcus connects only if the operator has accepted the key too.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;

use arcus_engine::stored::{self, Unreadable};
use arcus_engine::{Error, ErrorDetail, Kind};
use arcus_node::{Endpoint, KnownHosts};
use arcus_plugin::{exposed, replace_file};
use cap_std::ambient_authority;
use cap_std::fs::{Dir, MetadataExt as _, OpenOptions, OpenOptionsExt as _};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::cli::environment::Environment;
use crate::cli::folder::{Folder, KNOWN_HOSTS};

/// Version of the file format.
const FORMAT: u32 = 1;
/// Largest file that is read, in bytes.
const LARGEST: u64 = 4 << 20;

/// The accepted keys for one cluster folder.
pub struct AcceptedHostKeys {
    dir: Dir,
    name: String,
    path: String,
    record: Option<Record>,
}

/// Content of the file, as JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Record {
    #[serde(default = "stored::oldest")]
    format: u32,
    /// Path of the cluster's folder, only for people who read the file.
    folder: String,
    keys: BTreeSet<String>,
}

/// A pinned key that the operator has not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnacceptedKey {
    pub name: String,
    /// `user@address:port`.
    pub target: String,
    /// Line in `known_hosts` that pins the key, from 1.
    pub line: usize,
    pub fingerprint: String,
}

impl AcceptedHostKeys {
    /// Reads the accepted keys for a cluster's folder. None if the operator's state folder is unknown, or is in the
    /// cluster's folder.
    pub fn open(environment: &Environment, folder: &Folder) -> Result<Option<Self>, Error> {
        let (Some(store), Ok(project)) = (environment.accepted_keys(), folder.path.canonicalize())
        else {
            return Ok(None);
        };
        let unusable =
            |error: std::io::Error| unusable(&store.display().to_string(), &error.to_string());
        // Everybody who can change the cluster's folder could change the accepted keys in it.
        if store.starts_with(&project) {
            return Ok(None);
        }
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&store)
            .map_err(unusable)?;
        if store
            .canonicalize()
            .map_err(unusable)?
            .starts_with(&project)
        {
            return Ok(None);
        }
        let dir = Dir::open_ambient_dir(&store, ambient_authority()).map_err(unusable)?;
        check_private(&dir.dir_metadata().map_err(unusable)?).map_err(unusable)?;
        let path = project.display().to_string();
        let name = format!("{}.json", hex::encode(Sha256::digest(&path)));
        migrate(&store, &project, &dir, &name).map_err(unusable)?;
        let text = read(&dir, &name).map_err(unusable)?;
        let record = text.map(|text| parse(&store.join(&name), &text));
        Ok(Some(Self {
            dir,
            name,
            path,
            record: record.transpose()?,
        }))
    }

    /// Pinned keys that are not accepted. On first use, all pins count as accepted.
    pub fn unaccepted(&self, pins: &KnownHosts, endpoints: &[Arc<Endpoint>]) -> Vec<UnacceptedKey> {
        let Some(record) = &self.record else {
            return Vec::new();
        };
        let mut all = Vec::new();
        for endpoint in endpoints {
            // A connection needs only one of the pinned keys, so each of them must be accepted.
            let (host, port) = endpoint.known_as();
            let new = pins
                .pinned(host, port)
                .into_iter()
                .find(|(_, fingerprint)| !record.keys.contains(fingerprint));
            let Some((line, fingerprint)) = new else {
                continue;
            };
            all.push(UnacceptedKey {
                name: endpoint.name.clone(),
                target: endpoint.to_string(),
                line,
                fingerprint,
            });
        }
        all
    }

    /// On first use, accepts all pinned keys.
    pub fn begin(&mut self, pins: &KnownHosts) -> Result<(), Error> {
        if self.record.is_some() || pins.fingerprints().next().is_none() {
            return Ok(());
        }
        self.add(pins.fingerprints())
    }

    /// Accepts keys, given by their fingerprints, and saves the file.
    pub fn add(&mut self, keys: impl Iterator<Item = String>) -> Result<(), Error> {
        let mut record = self.record.take().unwrap_or_else(|| Record {
            format: FORMAT,
            folder: self.path.clone(),
            keys: BTreeSet::new(),
        });
        record.keys.extend(keys);
        let written = serde_json::to_vec_pretty(&record)
            .map_err(std::io::Error::from)
            .and_then(|text| replace_file(&self.dir, &self.name, 0o600, &text));
        self.record = Some(record);
        written.map_err(|error| unusable(&self.name, &error.to_string()))
    }
}

pub fn refused(unaccepted: &[UnacceptedKey]) -> Error {
    let trouble = |key: &UnacceptedKey| ErrorDetail {
        code: "trust.not-accepted".into(),
        message: format!(
            "{KNOWN_HOSTS}:{} pins the host key {} for {} at {}, which you have not accepted; no connection was made",
            key.line, key.fingerprint, key.name, key.target
        ),
        help: Some(format!(
            "if the machine is yours, accept its key: arcus trust {}; otherwise delete the line",
            key.name
        )),
        node: Some(key.name.clone()),
        ..ErrorDetail::default()
    };
    Error::many(Kind::Input, unaccepted.iter().map(trouble).collect())
}

fn unusable(path: &str, reason: &str) -> Error {
    Error::new(Kind::Input, "trust.unusable-record", format!("cannot use the accepted host keys in {path}: {reason}"))
        .help("run `chown` and `chmod 700` on the folder, or set XDG_STATE_HOME to another folder; a new folder accepts all keys that known_hosts pins")
}

/// Fails if another user owns the file or folder, or can write to it.
fn check_private(meta: &cap_std::fs::Metadata) -> std::io::Result<()> {
    exposed(meta.uid(), meta.mode()).map_or(Ok(()), |why| Err(std::io::Error::other(why)))
}

/// Moves the record from the folder in which release 1 kept it. One that others could have written is an error.
fn migrate(store: &Path, project: &Path, dir: &Dir, name: &str) -> std::io::Result<()> {
    let old = store.with_file_name("met");
    if dir.exists(name) || !old.join(name).try_exists()? || old.canonicalize()?.starts_with(project)
    {
        return Ok(());
    }
    let from = Dir::open_ambient_dir(&old, ambient_authority())?;
    check_private(&from.dir_metadata()?)
        .map_err(|why| std::io::Error::other(format!("{}: {why}", old.display())))?;
    from.rename(name, dir, name)
}

fn read(dir: &Dir, name: &str) -> std::io::Result<Option<Vec<u8>>> {
    let mut options = OpenOptions::new();
    // NONBLOCK: opening a named pipe must not wait for a writer.
    options.read(true).custom_flags(
        (rustix::fs::OFlags::NONBLOCK | rustix::fs::OFlags::NOFOLLOW)
            .bits()
            .cast_signed(),
    );
    let file = match dir.open_with(name, &options) {
        Ok(file) => file,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    check_private(&file.metadata()?)?;
    let mut text = Vec::new();
    file.take(LARGEST).read_to_end(&mut text)?;
    Ok(Some(text))
}

fn parse(path: &Path, text: &[u8]) -> Result<Record, Error> {
    stored::parse(text, FORMAT).map_err(|why| {
        unusable(&path.display().to_string(), &why.to_string()).help(match why {
            Unreadable::Newer { .. } => stored::NEWER_HELP,
            Unreadable::Damaged(_) => "restore the file from a backup; or check known_hosts and delete the file, which accepts all keys that known_hosts pins",
        })
    })
}
