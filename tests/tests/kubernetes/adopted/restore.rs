//! The majority of the control planes loses its data. Arcus names the cause, restores a snapshot of etcd, and adds the
//! other control planes again.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

use super::{APPLY, Cluster};

/// From the README of the plugin.
const SAVE: &str = "-n kube-system exec etcd-k1 -- etcdctl \
  --endpoints=https://127.0.0.1:2379 --cacert=/etc/kubernetes/pki/etcd/ca.crt \
  --cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt --key=/etc/kubernetes/pki/etcd/healthcheck-client.key \
  snapshot save /var/lib/etcd/snapshot.db";
/// Etcd would copy missing files from the control plane that is left, so this damages them.
const DESTROY: &str =
    "pkill -KILL etcd; for file in /var/lib/etcd/member/*/*; do echo damaged > $file; done";

impl Cluster<'_> {
    pub fn kubectl(&self, line: &str) -> Result<String> {
        self.world.node("k1")?.kubectl(line)
    }

    /// The operator's copy of the snapshot.
    fn snapshot(&self) -> PathBuf {
        self.checkout.folder().join("snapshot.db")
    }

    pub fn is_saved(&self) -> Result<()> {
        self.kubectl("delete configmap before --ignore-not-found")?;
        self.kubectl("create configmap before")?;
        self.kubectl(SAVE)?;
        let saved = self.world.node("k1")?.upper();
        let saved = saved.join("var/lib/etcd/snapshot.db");
        fs::copy(self.world.outside(&saved), self.snapshot()).context("copying the snapshot")?;
        self.kubectl("create configmap after").map(drop)
    }

    pub fn breaks(&self, nodes: &[&str]) -> Result<()> {
        for name in nodes {
            self.world.node(name)?.sh(DESTROY)?;
        }
        self.checkout
            .run(&["plan", "-v"], APPLY)?
            .says(&format!("etcd does not answer on {}", nodes.join(", ")))?
            .says("arcus repair --artifact etcd-snapshot=FILE")
            .map(drop)
    }

    pub fn is_restored(&self) -> Result<()> {
        let artifact = format!("etcd-snapshot={}", self.snapshot().display());
        let words = [
            "repair",
            "--artifact",
            &artifact,
            "--accept",
            "data-loss:etcd",
            "--yes",
        ];
        self.checkout.run(&words, APPLY)?.code(0).map(drop)
    }

    /// Verification includes that all nodes are Ready, and all members of etcd healthy.
    pub fn has_the_old_data(&self) -> Result<()> {
        // A node that joins again loses its pods, and Rainbond's have their data on a node.
        self.apply_with_consent(&[])?;
        self.is_verified()?;
        self.checkout.nothing_is_left("restored", APPLY)?;
        let found = self.kubectl("get configmaps -o name")?;
        ensure!(
            found.contains("configmap/before") && !found.contains("configmap/after"),
            "{found}"
        );
        Ok(())
    }
}
