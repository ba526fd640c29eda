//! Reads the queries `node-report` and `parts`: each line has a word, and what the node found for it.

use crate::facts::expiry;
use arcus_sdk::prelude::*;

/// The programs of a control plane.
pub const PARTS: [&str; 4] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "etcd",
];

#[derive(Debug, Clone, Default)]
pub struct NodeReport(String);

impl NodeReport {
    pub fn of(output: &Output) -> Self {
        Self(output.text())
    }

    /// None, if the node did not answer.
    pub fn seen(output: &Observed<Output>) -> Self {
        output.known().map(Self::of).unwrap_or_default()
    }

    pub fn all<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .lines()
            .filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
    }

    pub fn first<'a>(&'a self, word: &'a str) -> Option<&'a str> {
        self.all(word).next()
    }

    /// Whether the folder of etcd has this entry.
    pub fn has_etcd_file(&self, name: &str) -> bool {
        self.all("etcd-file").any(|found| found == name)
    }

    /// Whether kube-proxy runs, and somebody has emptied its chains. It notices only chains that were deleted.
    pub fn lacks_rules(&self) -> bool {
        self.first("flushed").is_some() && self.first("kube-proxy").is_some()
    }

    /// A copy of a manifest. The kubelet reads it too, and may run it instead of the original.
    pub fn second_manifest(&self) -> Option<&str> {
        let is_own = |path: &str| {
            PARTS
                .iter()
                .any(|name| path.ends_with(&format!("/{name}.yaml")))
        };
        self.all("manifest").find(|path| !is_own(path))
    }

    /// The day on which the kubelet's client certificate expires, and whether that has passed.
    pub fn expiry(&self) -> Option<(String, bool)> {
        let end = expiry::end(self.first("certificate")?)?;
        let day = format!("{}-{}-{}", &end[..4], &end[4..6], &end[6..8]);
        Some((day, *end < *self.first("now")?))
    }

    /// How much of its limit the database of etcd takes, in percent.
    pub fn etcd_use(&self) -> Option<f64> {
        let number = |name| {
            self.first(name)?
                .parse::<f64>()
                .ok()
                .filter(|bytes| *bytes > 0.0)
        };
        Some(
            100.0 * number("etcd_mvcc_db_total_size_in_bytes")?
                / number("etcd_server_quota_backend_bytes")?,
        )
    }
}
