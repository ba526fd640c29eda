//! Artifacts from their publishers, in `.arcus/downloads/`. Beside each file, a record has its URL and digest.

use arcus_plan::file_match::digest;
use cap_std::fs::Dir;
use serde::{Deserialize, Serialize};

use crate::local::folder::{existing_state_folder, open_state};
use crate::local::stored;
use crate::model::error::{Error, Kind};

const FOLDER: &str = "downloads";
/// Version of the format of a record.
const FORMAT: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
struct Record {
    format: u32,
    url: String,
    /// Of the stored file. It can be a part of the archive at `url`.
    sha256: String,
}

fn record(state: &Dir, name: &str) -> Result<Option<Record>, Error> {
    let path = format!("{FOLDER}/{name}.json");
    let read = || {
        let bytes = stored::content(state, &path)?;
        bytes.map(|it| stored::parse(&it, FORMAT)).transpose()
    };
    read().map_err(|why| why.error(&path, "Arcus downloads the artifact again"))
}

/// The stored file. None: it is missing or damaged.
pub fn read(folder: &Dir, name: &str) -> Result<Option<Vec<u8>>, Error> {
    let Some(state) = existing_state_folder(folder) else {
        return Ok(None);
    };
    let Some(record) = record(&state, name)? else {
        return Ok(None);
    };
    let content = state.read(format!("{FOLDER}/{name}")).ok();
    Ok(content.filter(|it| digest(it) == record.sha256))
}

/// Stores a file, and returns its digest. Refuses other content than an earlier download had.
pub fn write(folder: &Dir, name: &str, url: &str, content: &[u8]) -> Result<String, Error> {
    let (state, path) = (open_state(folder)?, format!("{FOLDER}/{name}"));
    let sha256 = digest(content);
    if let Some(old) = record(&state, name)?.filter(|old| old.sha256 != sha256) {
        let message = format!(
            "{url} has changed since its first download: the SHA-256 is {sha256}, and was {}",
            old.sha256
        );
        let help =
            format!("ask the publisher why; to accept the new file, delete .arcus/{path}.json");
        return Err(Error::new(Kind::Input, "artifact.changed", message).help(help));
    }
    let record = Record {
        format: FORMAT,
        url: url.to_owned(),
        sha256,
    };
    let replace = |path: &str, content: &[u8]| {
        let new = format!("{path}.{}.new", std::process::id());
        state.write(&new, content)?;
        state.rename(&new, &state, path)
    };
    let store = || {
        state.create_dir_all(FOLDER)?;
        replace(&path, content)?;
        replace(&format!("{path}.json"), &serde_json::to_vec(&record)?)
    };
    store().map_err(|error| {
        let message = format!("cannot write .arcus/{path}: {error}");
        Error::new(Kind::Input, "state.unusable", message).help("free some space on this disk")
    })?;
    Ok(record.sha256)
}
