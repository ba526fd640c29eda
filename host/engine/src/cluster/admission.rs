//! Admits third-party plugins only if the lock file pins them and the operator approved them.
//! Plugins that are part of the binary need neither.

use std::sync::Arc;

use arcus_cluster::Cluster;
use arcus_plugin::{Approval, Approvals, Inspection, Lock, Refusal, admit};
use cap_std::fs::Dir;

use crate::model::error::{Error, ErrorDetail, Kind};

/// Pinned plugins and approvals.
pub struct Admission {
    pub lock: Lock,
    /// The operator's approvals. Without it, no third-party plugin is approved.
    pub approvals: Option<Arc<Approvals>>,
}

impl Admission {
    /// Reads the lock file in this folder.
    ///
    /// # Errors
    /// If the file exists but cannot be read.
    pub fn open(folder: &Dir, approvals: Option<Arc<Approvals>>) -> Result<Self, Error> {
        let lock = Lock::read(folder)?;
        Ok(Self { lock, approvals })
    }

    /// Path of a third-party plugin: from the cluster file, otherwise where `arcus plugin add` puts pinned plugins.
    pub fn path(&self, cluster: &Cluster, name: &str) -> Option<String> {
        let named = cluster.plugins.get(name).cloned();
        named.or_else(|| self.lock.pins.contains_key(name).then(|| Self::usual(name)))
    }

    /// Where `arcus plugin add` puts a plugin that has no path in the cluster file.
    pub fn usual(name: &str) -> String {
        format!("plugins/{name}.wasm")
    }

    /// Returns the approval if this plugin may be used in this cluster. Does not run the plugin.
    ///
    /// # Errors
    /// Why the plugin is refused.
    pub fn admit(&self, cluster: &Cluster, inspection: &Inspection) -> Result<Approval, Refusal> {
        admit(
            &self.lock,
            self.approvals.as_deref(),
            &cluster.id.to_string(),
            inspection,
        )
    }
}

/// Converts a refusal into an error for the operator.
pub fn refused(inspection: &Inspection, refusal: &Refusal) -> Error {
    let name = &inspection.manifest.name;
    Error::one(
        Kind::Denied,
        ErrorDetail {
            code: refusal.code(),
            message: refusal.message(inspection),
            help: Some(refusal.help(name)),
            plugin: Some(name.clone()),
            ..ErrorDetail::default()
        },
    )
}
