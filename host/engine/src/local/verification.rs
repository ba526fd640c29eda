//! Stores the result of the last verification in `.arcus/`, for `arcus report`.

use arcus_plugin::replace_file;
use cap_std::fs::Dir;
use serde::{Deserialize, Serialize};

use crate::local::folder::{existing_state_folder, state_folder};
use crate::local::stored;
use crate::model::error::Error;
use crate::model::operator::Operator;
use crate::model::time::now;
use crate::model::verified::Verified;

const NAME: &str = "verified.json";
/// Version of the file format.
const FORMAT: u32 = 1;

/// The last verification.
#[derive(Serialize, Deserialize)]
pub struct LastVerification {
    #[serde(default = "stored::oldest")]
    format: u32,
    /// Time, RFC 3339.
    pub at: String,
    /// User and machine.
    pub operator: String,
    /// SHA-256 of the cluster file.
    pub file_sha256: String,
    pub result: Verified,
}

/// The stored result. None: there is none.
pub fn read(state: &Dir) -> Result<Option<LastVerification>, Error> {
    let read = || {
        let bytes = stored::content(state, NAME)?;
        bytes.map(|bytes| stored::parse(&bytes, FORMAT)).transpose()
    };
    read().map_err(|why| why.error(NAME, "run `arcus verify`, which writes a new one"))
}

/// Replaces the stored result.
pub fn write(
    folder: &Dir,
    operator: &Operator,
    file_sha256: String,
    verified: &Verified,
) -> std::io::Result<()> {
    let saved = LastVerification {
        format: FORMAT,
        at: now(),
        operator: operator.name(),
        file_sha256,
        result: verified.clone(),
    };
    replace_file(
        &state_folder(folder)?,
        NAME,
        0o600,
        &serde_json::to_vec(&saved)?,
    )
}

/// The stored result. `check_stored` reports one that cannot be read.
pub fn last_verification(folder: &Dir) -> Option<LastVerification> {
    read(&existing_state_folder(folder)?).ok()?
}
