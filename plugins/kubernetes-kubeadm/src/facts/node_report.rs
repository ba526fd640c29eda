//! What can be wrong on any node, from the query `node-report`.

use crate::facts::expiry::Certificate;
use crate::facts::parts::PARTS;
use crate::facts::report::report;
use arcus_sdk::prelude::*;

/// How far a node is in a rebuild.
#[derive(Default)]
pub struct Rebuild {
    /// Some machine has a new address.
    pub moves: bool,
    /// Of its etcd, once that has stopped. 0: it has no readable data.
    pub revision: Option<u64>,
    pub has_joined: bool,
}

report! {
    pub struct NodeReport {
        /// The time, since 1970.
        pub seconds = "seconds",
        /// The lines of the key of the package repository.
        pub key = "key",
        pub restoring = "restoring",
        /// The version of Kubernetes in the backup that is restored.
        pub saved = "saved",
        pub saved_nodes = "saved-node",
        pub no_authorities = "no-authorities",
        /// The kubelet's client certificate.
        pub certificate = "certificate",
        /// Of each authority: its name, `key` or `copy`, and its certificate.
        pub authorities = "authority",
        /// The authority in the kubelet's kubeconfig.
        pub trusted = "trusted",
        /// The file with which the API server encrypts.
        pub encryption = "encryption",
        /// Exists until all Secrets of a running cluster are encrypted.
        pub reading_key = "reading-key",
        /// `FILE:nameserver ADDRESS` for each one that pods get, or only the file if it has none.
        name_servers = "name-server",
        old_name_server = "old-name-server",
        /// The search domains that pods must not get, and then the lines of the node's `resolv.conf`.
        pub wildcards = "wildcard",
        pub resolver = "resolver",
        /// With such a domain: the line `ExecStart` of the kubelet's unit.
        pub kubelet_command = "kubelet-command",
        /// What the next boot turns on.
        pub swap = "swap",
        manifests = "manifest",
        /// The files of the mirrors that Arcus has written.
        pub mirrors = "mirror",
        /// The state of the unit that serves the images of a bundle.
        pub bundle = "bundle",
        pub proxy = "proxy",
        pub etcd_files = "etcd-file",
        kube_proxy = "kube-proxy",
        /// A chain of kube-proxy that somebody has emptied.
        pub flushed = "flushed",
        /// The host name, if the kubelet takes its name from there.
        pub named_after = "named-after",
        /// The address that Kubernetes has for this machine.
        pub own_address = "own-address",
        /// What containerd says about its database.
        pub damaged_runtime = "damaged-runtime",
        rebuild_moves = "rebuild-moves",
        pub rebuild_stays = "rebuild-stays",
        rebuild_revision = "rebuild-revision",
        rebuild_joined = "rebuild-joined",
    }
}

impl NodeReport {
    /// Whether kube-proxy runs, and somebody has emptied its chains. It notices only chains that were deleted.
    pub fn lacks_rules(&self) -> Result<bool, String> {
        Ok(self.kube_proxy.first()?.is_some() && self.flushed.first()?.is_some())
    }

    /// A copy of a manifest. The kubelet reads it too, and may run it instead of the original.
    pub fn second_manifest(&self) -> Option<&str> {
        let is_own = |path: &str| {
            PARTS
                .iter()
                .any(|name| path.ends_with(&format!("/{name}.yaml")))
        };
        self.manifests.all().find(|path| !is_own(path))
    }

    /// The day on which the kubelet's client certificate expires, and whether that has passed.
    pub fn expiry(&self) -> Option<(String, bool)> {
        let certificate = Certificate::from_der(self.certificate.evidence()?)?;
        Some((
            certificate.last_day(),
            certificate.end_s() < self.seconds.number()?,
        ))
    }

    pub fn has_expired(&self) -> bool {
        self.expiry().is_some_and(|(_, has_expired)| has_expired)
    }

    /// The name of this machine in Kubernetes, from the kubelet's certificate.
    pub fn node_name(&self) -> Option<String> {
        let name = Certificate::from_der(self.certificate.evidence()?)?.common_name?;
        name.strip_prefix("system:node:").map(String::from)
    }

    /// Why CoreDNS cannot start on this node. It passes questions on to the name servers of the node.
    pub fn resolver_fault(&self) -> Result<Option<String>, String> {
        self.name_servers.first()?;
        let is_loopback = |it: &str| it.starts_with("127.") || it.starts_with("::1");
        let fault = |line: &str| match line.split_once(":nameserver") {
            Some((_, address)) => is_loopback(address.trim()).then(|| {
                format!("{line} is a loopback address, so CoreDNS would ask itself, and end")
            }),
            None => Some(format!(
                "{line} has no line `nameserver`, so CoreDNS would not start"
            )),
        };
        Ok(self.name_servers.all().find_map(fault))
    }

    /// A name server that CoreDNS on this node still asks, although the node has others that a new CoreDNS can use.
    pub fn old_name_server(&self) -> Result<Option<&str>, String> {
        let is_usable = self.resolver_fault()?.is_none();
        Ok(self.old_name_server.first()?.filter(|_| is_usable))
    }

    /// `None`: nothing shows that the node takes part in a rebuild.
    pub fn rebuild(&self) -> Option<Rebuild> {
        let moves = self.rebuild_moves.evidence().is_some();
        (moves || self.rebuild_stays.evidence().is_some()).then(|| Rebuild {
            moves,
            revision: self.rebuild_revision.number(),
            has_joined: self.rebuild_joined.evidence().is_some(),
        })
    }
}
