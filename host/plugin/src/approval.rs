//! An approval of a plugin in a cluster. It contains what it is for, so a copy does not approve another plugin or
//! cluster.

use std::path::PathBuf;

use arcus_component::Inspection;
use arcus_plan::manifest::Permissions;
use serde::{Deserialize, Serialize};

use crate::format::{self, FORMAT, Unreadable};
use crate::migrations;
use crate::permissions::permissions_digest;

/// The approval of a plugin in a cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Approval {
    /// Id of the cluster.
    pub cluster: String,
    pub plugin: String,
    pub version: String,
    /// SHA-256 of its file.
    pub digest: String,
    /// SHA-256 of its permissions.
    pub permissions_digest: String,
    /// Its permissions, to show what a later version adds.
    pub permissions: Permissions,
    /// The operator's name of the key that signed the plugin, at the time of the approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signed_by: Option<String>,
    /// Who approved it.
    pub by: String,
    /// Time, RFC 3339.
    pub at: String,
}

impl Approval {
    /// Approves this plugin in this cluster.
    pub fn of(inspection: &Inspection, cluster: &str, by: &str, at: &str) -> Self {
        let manifest = &inspection.manifest;
        Self {
            cluster: cluster.to_owned(),
            plugin: manifest.name.clone(),
            version: manifest.version.clone(),
            digest: inspection.digest.clone(),
            permissions_digest: permissions_digest(&manifest.permissions),
            permissions: manifest.permissions.clone(),
            signed_by: None,
            by: by.to_owned(),
            at: at.to_owned(),
        }
    }

    /// Parses a stored or signed approval.
    pub(crate) fn parse(text: &[u8]) -> Result<Self, Unreadable> {
        let invalid = |error: serde_json::Error| Unreadable::Invalid(error.to_string());
        let mut document: serde_json::Map<_, _> = serde_json::from_slice(text).map_err(invalid)?;
        format::check(document.remove(format::KEY).map(|format| format.as_i64()))?;
        migrations::approval(&mut document);
        serde_json::from_value(document.into()).map_err(invalid)
    }

    /// The text of its file.
    pub(crate) fn to_text(&self) -> String {
        #[derive(Serialize)]
        struct Document<'a> {
            format: i64,
            #[serde(flatten)]
            approval: &'a Approval,
        }
        let document = Document {
            format: FORMAT,
            approval: self,
        };
        serde_json::to_string_pretty(&document)
            .expect("an approval is plain data with text as keys")
            + "\n"
    }

    /// Whether it is for exactly this file with exactly these permissions in this cluster.
    pub(crate) fn is_for(&self, inspection: &Inspection, cluster: &str) -> bool {
        let wanted = Self {
            signed_by: self.signed_by.clone(),
            ..Self::of(inspection, cluster, &self.by, &self.at)
        };
        *self == wanted
    }
}

/// Why approvals cannot be read or stored.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
pub enum ApprovalError {
    /// The folder cannot be created, opened or read.
    #[error("cannot read or write approvals in {path}: {source}")]
    #[diagnostic(
        code("approvals.unusable"),
        help("fix the folder's permissions, or set XDG_STATE_HOME to another folder")
    )]
    Io {
        path: PathBuf,
        source: std::io::Error,
    },
    /// A newer version of Arcus wrote an approval.
    #[error("cannot use the approval {place}: {reason}")]
    #[diagnostic(
        code("approvals.newer"),
        help("install the version of Arcus that wrote it, or a later one")
    )]
    Newer { place: String, reason: String },
    /// One of the operator's approvals is damaged.
    #[error("the approval {place} is damaged: {reason}")]
    #[diagnostic(
        code("approvals.unusable"),
        help("remove that file, then run `arcus plugin approve NAME`")
    )]
    Damaged { place: String, reason: String },
    /// Another user could add approvals.
    #[error("the folder of your approvals, {path}, is not private: {reason}")]
    #[diagnostic(
        code("approvals.not-private"),
        help(
            "if no other user should have access, remove it and approve again; or set XDG_STATE_HOME to a folder that only you can write to, outside the cluster file's folder"
        )
    )]
    NotPrivate {
        path: PathBuf,
        /// Who else has access.
        reason: String,
    },
    /// A signed approval is invalid.
    #[error("the signed approval {place} is invalid: {reason}")]
    #[diagnostic(
        code("approvals.statement-wrong"),
        help(
            "restore it and its signature from version control, or approve the plugin yourself: `arcus plugin approve NAME`"
        )
    )]
    Statement {
        /// Path in the folder of the cluster file.
        place: String,
        /// Why it is invalid.
        reason: String,
    },
}
