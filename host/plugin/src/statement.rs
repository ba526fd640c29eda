//! Signed approvals. They are stored in the folder of the cluster file and count if an approver of the operator's
//! policy signed them. The signed text names the cluster, the plugin's digest and its permissions.

use std::io::Read as _;

use arcus_component::Inspection;
use cap_std::fs::Dir;
use rustix::fs::OFlags;

use crate::approval::{Approval, ApprovalError};
use crate::format::Unreadable;
use crate::private::open_file;
use crate::signature::Policy;

/// Folder of the signed approvals, in the folder of the cluster file.
const FOLDER: &str = "approvals";
/// Maximum size that is read, in bytes.
const MAX_SIZE: u64 = 1 << 20;

/// Path of the approval of a plugin. Its signature has the same name with `.minisig` appended.
pub fn place(plugin: &str) -> String {
    format!("{FOLDER}/{plugin}.json")
}

/// The text to sign.
pub fn text(approval: &Approval) -> String {
    approval.to_text()
}

/// Parses the text of a signed approval. Does not check its signature.
///
/// # Errors
/// If it is invalid, or has a newer format.
pub fn parse(place: &str, text: &[u8]) -> Result<Approval, ApprovalError> {
    Approval::parse(text).map_err(|error| {
        let (place, reason) = (place.to_owned(), error.to_string());
        match error {
            Unreadable::Newer(_) => ApprovalError::Newer { place, reason },
            Unreadable::Invalid(_) => ApprovalError::Statement { place, reason },
        }
    })
}

/// The signed approvals of a folder, and the keys that may sign them.
#[derive(Debug)]
pub(crate) struct Statements {
    pub folder: Dir,
    pub policy: Policy,
}

impl Statements {
    /// The approval of exactly this file with exactly these permissions in this cluster. Ignores approvals of anything
    /// else and signatures of unknown keys.
    pub(crate) fn find(
        &self,
        cluster: &str,
        inspection: &Inspection,
    ) -> Result<Option<Approval>, ApprovalError> {
        let place = place(&inspection.manifest.name);
        let (Some(text), Some(signature)) =
            (self.read(&place)?, self.read(&format!("{place}.minisig"))?)
        else {
            return Ok(None);
        };
        let signature = arcus_plan::text::decode(signature);
        let wrong = |reason: String| ApprovalError::Statement {
            place: place.clone(),
            reason,
        };
        let signer = self.policy.approver(&text, &signature);
        let Some(signer) = signer.map_err(|error| wrong(error.to_string()))? else {
            return Ok(None);
        };
        let found = parse(&place, &text)?;
        Ok(found.is_for(inspection, cluster).then(|| Approval {
            by: format!("{}, by signature", signer.name),
            ..found
        }))
    }

    fn read(&self, path: &str) -> Result<Option<Vec<u8>>, ApprovalError> {
        let failed = |error: std::io::Error| ApprovalError::Statement {
            place: path.to_owned(),
            reason: error.to_string(),
        };
        let file = open_file(&self.folder, path, OFlags::empty()).map_err(failed)?;
        let Some(file) = file else {
            return Ok(None);
        };
        if !file.metadata().map_err(failed)?.is_file() {
            return Err(failed(std::io::Error::other("it is not a regular file")));
        }
        let mut bytes = Vec::new();
        file.take(MAX_SIZE)
            .read_to_end(&mut bytes)
            .map_err(failed)?;
        Ok(Some(bytes))
    }
}
