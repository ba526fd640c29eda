//! Reads the queries `node-report` and `parts`: each line has a word, and what the node found for it.

use crate::facts::expiry;
use arcus_sdk::prelude::*;
use base64::prelude::{BASE64_STANDARD, Engine as _};

/// The programs of a control plane.
pub const PARTS: [&str; 4] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "etcd",
];

/// How far a node is in a rebuild.
#[derive(Default)]
pub struct Rebuild {
    /// Some machine has a new address.
    pub moves: bool,
    /// Of its etcd, once that has stopped. 0: it has no readable data.
    pub revision: Option<u64>,
    pub has_joined: bool,
}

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

    pub fn has_expired(&self) -> bool {
        self.expiry().is_some_and(|(_, has_expired)| has_expired)
    }

    /// The name of this machine in Kubernetes, from the kubelet's certificate.
    pub fn node_name(&self) -> Option<String> {
        let (der, prefix) = (
            BASE64_STANDARD.decode(self.first("certificate")?).ok()?,
            b"system:node:",
        );
        // The byte before a text is its length.
        let start = der.windows(prefix.len()).position(|it| it == prefix)?;
        let end = start + usize::from(*der.get(start.checked_sub(1)?)?);
        String::from_utf8(der.get(start + prefix.len()..end)?.to_vec()).ok()
    }

    /// The address that Kubernetes has for this machine, if no interface has it any more.
    pub fn old_address(&self) -> Option<&str> {
        self.first("old-address")
    }

    /// The host name, if the kubelet takes its name from there.
    pub fn named_after(&self) -> Option<&str> {
        self.first("named-after")
    }

    /// A name server that CoreDNS on this node still asks, although the node has others. With a loopback address among
    /// those, a new CoreDNS would ask itself.
    pub fn old_name_server(&self) -> Option<&str> {
        (self.first("old-name-server")).filter(|_| self.first("loopback").is_none())
    }

    /// What containerd says about its database.
    pub fn damaged_runtime(&self) -> Option<&str> {
        self.first("damaged-runtime")
    }

    /// `None`: the node takes part in no rebuild.
    pub fn rebuild(&self) -> Option<Rebuild> {
        let moves = self.first("rebuild-moves").is_some();
        (moves || self.first("rebuild-stays").is_some()).then(|| Rebuild {
            moves,
            revision: self
                .first("rebuild-revision")
                .and_then(|it| it.parse().ok()),
            has_joined: self.first("rebuild-joined").is_some(),
        })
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
