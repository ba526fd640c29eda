//! `arcus.lock`: pins third-party plugins. It is stored next to the cluster file and committed with it. It detects
//! changes, but approves nothing: whoever can change the folder can change this file too.

use std::collections::BTreeMap;
use std::io::Read as _;

use arcus_component::Inspection;
use arcus_plan::manifest::Permissions;
use cap_std::fs::Dir;
use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};

use crate::format::{self, FORMAT, Unreadable};
use crate::migrations;
use crate::permissions::without_empty_fields;
use crate::private::{open_file, replace_file};

/// File name, in the folder of the cluster file.
pub const LOCK: &str = "arcus.lock";

/// Maximum size that is read, in bytes.
const MAX_SIZE: u64 = 4 << 20;

const HEAD: &str = "\
# Third-party plugins of this cluster. Written by `arcus plugin`; commit this file.
# Pinning a plugin does not approve it: each operator runs `arcus plugin approve NAME`.
";

/// All pinned plugins.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Lock {
    /// By name of the plugin.
    pub pins: BTreeMap<String, Pin>,
}

/// A pinned plugin, as it was when it was added or updated.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Pin {
    pub version: String,
    /// Where it came from, as given by the operator.
    pub source: String,
    /// SHA-256 of its file, lower-case hex.
    pub digest: String,
    /// The key that signed it. None: it is not signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Its permissions.
    #[serde(default)]
    pub permissions: Permissions,
}

/// Why a lock file cannot be used.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum LockError {
    /// The file cannot be read or written.
    #[error("cannot read or write arcus.lock: {0}")]
    #[diagnostic(
        code("lock-file.unusable"),
        help("check its permissions; it is in the folder of the cluster file")
    )]
    Io(#[from] std::io::Error),
    /// A newer version of Arcus wrote the file.
    #[error("cannot use arcus.lock: {0}")]
    #[diagnostic(
        code("lock-file.newer"),
        help("install the version of Arcus that wrote it, or a later one")
    )]
    Newer(String),
    /// The file is damaged, or was edited by hand.
    #[error("invalid arcus.lock: {0}")]
    #[diagnostic(
        code("lock-file.damaged"),
        help(
            "restore it from version control; if you delete it, `arcus plugin approve NAME` pins the current files"
        )
    )]
    Shape(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(default)]
    plugin: BTreeMap<String, Pin>,
}

impl Pin {
    /// Pins this plugin.
    pub fn of(inspection: &Inspection, source: &str, key: Option<String>) -> Self {
        Self {
            version: inspection.manifest.version.clone(),
            source: source.to_owned(),
            digest: inspection.digest.clone(),
            key,
            permissions: inspection.manifest.permissions.clone(),
        }
    }
}

impl Lock {
    /// Reads the lock file of a folder. Returns an empty one if there is none.
    ///
    /// # Errors
    /// If the file exists but cannot be read.
    pub fn read(folder: &Dir) -> Result<Self, LockError> {
        let Some(file) = open_file(folder, LOCK, OFlags::empty())? else {
            return Ok(Self::default());
        };
        if !file.metadata()?.is_file() {
            return Err(std::io::Error::other("it is not a regular file").into());
        }
        // The start of a longer file can be valid, and the next write would lose the rest.
        if file.metadata()?.len() > MAX_SIZE {
            return Err(LockError::Shape(format!(
                "it has more than {MAX_SIZE} bytes"
            )));
        }
        let mut bytes = Vec::new();
        file.take(MAX_SIZE).read_to_end(&mut bytes)?;
        Self::parse(&arcus_plan::text::decode(bytes))
    }

    /// Parses the text of a lock file.
    ///
    /// # Errors
    /// If it is invalid or has a newer format.
    pub fn parse(text: &str) -> Result<Self, LockError> {
        // No release wrote an empty file.
        if text.is_empty() {
            return Err(LockError::Shape("it is empty".into()));
        }
        let document: Document =
            format::from_toml(text, migrations::lock).map_err(|error| match error {
                Unreadable::Newer(_) => LockError::Newer(error.to_string()),
                Unreadable::Invalid(reason) => LockError::Shape(reason),
            })?;
        Ok(Self {
            pins: document.plugin,
        })
    }

    /// The text of the file: sorted and without empty fields, so that changes are easy to review.
    pub fn to_text(&self) -> String {
        let mut text = format!("{HEAD}\nformat = {FORMAT}\n");
        for (name, pin) in &self.pins {
            let mut table = toml::Table::new();
            let mut put = |key: &str, value: &str| table.insert(key.to_owned(), value.into());
            put("version", &pin.version);
            put("source", &pin.source);
            put("digest", &pin.digest);
            if let Some(key) = &pin.key {
                put("key", key);
            }
            if let Ok(permissions) = toml::Value::try_from(without_empty_fields(&pin.permissions)) {
                table.insert("permissions".to_owned(), permissions);
            }
            let document = toml::Table::from_iter([(
                "plugin".to_owned(),
                toml::Value::Table(toml::Table::from_iter([(name.clone(), table.into())])),
            )]);
            text.push('\n');
            text += &document.to_string();
        }
        text
    }

    /// Writes the file atomically.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, folder: &Dir) -> Result<(), LockError> {
        replace_file(folder, LOCK, 0o666, self.to_text().as_bytes())?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock() -> Lock {
        let manifest = arcus_plan::manifest::Manifest::from_toml(
            "name = \"storage-x\"\nversion = \"1.2.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions]\nactions = [\"command\"]\n[[permissions.command]]\nargv = [\"x\", \"<uint>\"]\n[permissions.secrets.s]\norigin = \"operator\"\n",
        )
        .unwrap();
        let pin = Pin {
            version: "1.2.0".into(),
            source: "./x.wasm".into(),
            digest: "ab".repeat(32),
            key: None,
            permissions: manifest.permissions,
        };
        Lock {
            pins: BTreeMap::from([
                ("storage-x".to_owned(), pin.clone()),
                (
                    "network-y".to_owned(),
                    Pin {
                        key: Some("k".into()),
                        ..pin
                    },
                ),
            ]),
        }
    }

    #[test]
    fn written_lock_file_reads_back_unchanged() {
        let text = lock().to_text();
        assert_eq!(Lock::parse(&text).unwrap(), lock(), "{text}");
        assert!(
            text.contains("\n[plugin.storage-x]\n") && !text.contains("packages"),
            "{text}"
        );
        assert_eq!(
            Lock::parse(&Lock::default().to_text()).unwrap(),
            Lock::default()
        );
    }

    #[test]
    fn invalid_lock_files_are_refused() {
        for bad in [
            "",
            "format = 0",
            "format = \"1\"",
            "format = 1\nother = 1",
            "format = 1\n[plugin.x]\nversion = \"1\"",
            "\u{0}",
        ] {
            assert!(
                matches!(Lock::parse(bad), Err(LockError::Shape(_))),
                "{bad:?}"
            );
        }
    }

    #[test]
    fn the_format_is_checked_before_the_keys() {
        let newer = Lock::parse("format = 2\nother = 1");
        assert!(matches!(newer, Err(LockError::Newer(_))), "{newer:?}");
        let without = lock().to_text().replace("format = 1", "");
        assert_eq!(Lock::parse(&without).unwrap(), lock());
    }

    #[test]
    fn link_out_of_the_folder_is_not_followed() {
        let (inside, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let folder = Dir::open_ambient_dir(inside.path(), cap_std::ambient_authority()).unwrap();
        assert_eq!(Lock::read(&folder).unwrap(), Lock::default());
        lock().write(&folder).unwrap();
        assert_eq!(Lock::read(&folder).unwrap(), lock());
        std::fs::rename(inside.path().join(LOCK), outside.path().join("x")).unwrap();
        std::os::unix::fs::symlink(outside.path().join("x"), inside.path().join(LOCK)).unwrap();
        assert!(matches!(Lock::read(&folder), Err(LockError::Io(_))));
    }

    #[test]
    fn reading_a_named_pipe_fails_instead_of_waiting() {
        let temp = tempfile::tempdir().unwrap();
        let folder = Dir::open_ambient_dir(temp.path(), cap_std::ambient_authority()).unwrap();
        let mkfifo = std::process::Command::new("mkfifo")
            .arg(temp.path().join(LOCK))
            .status()
            .unwrap();
        assert!(mkfifo.success());
        assert!(matches!(Lock::read(&folder), Err(LockError::Io(_))));
    }
}
