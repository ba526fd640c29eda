//! Stores the result of the last verification in `.arcus/`, for `arcus report`.

use arcus_plan::file_match::digest;
use arcus_plugin::replace_file;
use cap_std::fs::Dir;
use serde::{Deserialize, Serialize};

use crate::engine::Engine;
use crate::error::Fault;
use crate::event::Event;
use crate::state::journal::{existing_state_folder, now, state_folder};
use crate::state::stored;
use crate::verify::Verified;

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
pub fn read(state: &Dir) -> Result<Option<LastVerification>, Fault> {
    let read = || {
        let bytes = stored::content(state, NAME)?;
        bytes.map(|bytes| stored::parse(&bytes, FORMAT)).transpose()
    };
    read().map_err(|why| why.fault(NAME, "run `arcus verify`, which writes a new one"))
}

impl Engine {
    /// Replaces the stored result. An error only costs the report its content, so it is a note.
    pub(crate) fn save_verification(&self, verified: &Verified) {
        // A report needs the checks of all plugins.
        if !self.only.is_empty() {
            return;
        }
        let saved = LastVerification {
            format: FORMAT,
            at: now(),
            operator: self.operator_name(),
            file_sha256: self.file_digest(),
            result: verified.clone(),
        };
        let write = || -> std::io::Result<()> {
            let state = state_folder(&self.folder)?;
            replace_file(&state, NAME, 0o600, &serde_json::to_vec(&saved)?)
        };
        if let Err(error) = write() {
            let note = format!("cannot store the result for `arcus report` in .arcus: {error}");
            self.emit(Event::Note(note));
        }
    }

    /// The stored result. [`Engine::check_stored`] reports one that cannot be read.
    pub(crate) fn last_verification(&self) -> Option<LastVerification> {
        read(&existing_state_folder(&self.folder)?).ok()?
    }

    /// SHA-256 of the cluster file.
    pub(crate) fn file_digest(&self) -> String {
        digest(self.file.source().text().as_bytes())
    }

    /// The operator, as journals and reports show them.
    pub(crate) fn operator_name(&self) -> String {
        format!("{}@{}", self.operator.user, self.operator.host)
    }
}
