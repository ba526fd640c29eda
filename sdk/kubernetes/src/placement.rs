//! What ties the pods of a node to it: their owners, and their volumes.

use arcus_sdk::DISK_DIRECTORY;
use arcus_sdk::contract::pods::{NodePath, Stays};
use arcus_sdk::prelude::*;
use serde::Deserialize;
use std::path::Path;

/// Label of a pod that no drain evicts.
pub(crate) const STAYS: &str = "arcus/stays";
/// A link into the shared directory, for the volumes of a platform.
const VOLUME_LINK: &str = "/var/lib/arcus-volumes";

object! {
    pub(crate) struct Pod in "v1/pods" {
        pub namespace: String = "metadata.namespace",
        pub name: String = "metadata.name",
        pub node: String = "spec.nodeName",
        pub label: Option<String> = "metadata.labels[arcus/stays]",
        pub tolerations: Vec<Toleration> = "spec.tolerations",
        deleted: Option<String> = "metadata.deletionTimestamp",
        phase: String = "status.phase",
        owners: Vec<Owner> = "metadata.ownerReferences",
        sources: Vec<Source> = "spec.volumes",
        mounts: Vec<Mount> = "spec.containers[*].volumeMounts[*]",
        first_mounts: Vec<Mount> = "spec.initContainers[*].volumeMounts[*]",
    }

    pub(crate) struct Volume in "v1/persistentvolumes" {
        pub namespace: String = "spec.claimRef.namespace",
        pub claim: String = "spec.claimRef.name",
        pub driver: String = "spec.csi.driver",
        pub handle: String = "spec.csi.volumeHandle",
        phase: String = "status.phase",
        local_path: Option<String> = "spec.local.path",
        host_path: Option<String> = "spec.hostPath.path",
        affinity: Option<serde_json::Value> = "spec.nodeAffinity.required",
    }
}

/// An empty field matches every taint.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub(crate) struct Toleration {
    pub key: String,
    pub effect: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Owner {
    kind: String,
    controller: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Source {
    name: String,
    host_path: Option<HostPath>,
    persistent_volume_claim: Option<Claim>,
    ephemeral: Option<serde_json::Value>,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct HostPath {
    path: String,
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Claim {
    claim_name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Mount {
    name: String,
    read_only: bool,
}

impl Pod {
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    pub fn is_active(&self) -> bool {
        self.deleted.is_none() && !["Succeeded", "Failed"].contains(&self.phase.as_str())
    }

    fn controller(&self) -> Option<&str> {
        let owner = self.owners.iter().find(|it| it.controller);
        owner.map(|it| it.kind.as_str())
    }

    /// Whether every drain leaves it alone.
    pub fn belongs_to_node(&self) -> bool {
        matches!(self.controller(), Some("DaemonSet" | "Node"))
    }

    pub fn ignores_cordon(&self) -> bool {
        let mut all = self.tolerations.iter();
        all.any(|it| it.key.is_empty() && ["", "NoSchedule"].contains(&it.effect.as_str()))
    }

    pub fn uses(&self, volume: &Volume) -> bool {
        let is_it = |source: &Source| match &source.persistent_volume_claim {
            Some(claim) => claim.claim_name == volume.claim,
            None => {
                source.ephemeral.is_some()
                    && volume.claim == format!("{}-{}", self.name, source.name)
            }
        };
        self.namespace == volume.namespace
            && volume.phase == "Bound"
            && self.sources.iter().any(is_it)
    }

    /// The paths of its node that it uses. `shared`: the shared directory.
    pub fn paths<'a>(&'a self, volumes: &'a [Volume], shared: Option<&str>) -> Vec<NodePath<'a>> {
        let is_own = |path: &str| {
            let mut others = [DISK_DIRECTORY, VOLUME_LINK].into_iter().chain(shared);
            !others.any(|it| Path::new(path).starts_with(it))
        };
        let inline = self.sources.iter().filter_map(|source| {
            let HostPath { path, kind } = source.host_path.as_ref()?;
            let mut mounts = self.mounts.iter().chain(&self.first_mounts);
            let is_writable = mounts.any(|it| it.name == source.name && !it.read_only);
            is_own(path).then_some(NodePath::Inline {
                path,
                kind,
                is_writable,
            })
        });
        let claimed = volumes.iter().filter_map(|volume| {
            let path = volume.local_path.as_ref().or(volume.host_path.as_ref())?;
            let has_affinity = volume.affinity.is_some();
            (self.uses(volume) && is_own(path)).then_some(NodePath::Volume { path, has_affinity })
        });
        inline.chain(claimed).collect()
    }

    /// Why it must not be evicted.
    pub fn stays<'a>(&'a self, volumes: &'a [Volume], shared: Option<&str>) -> Option<Stays<'a>> {
        Stays::of(self.controller(), self.paths(volumes, shared)).filter(|_| self.is_active())
    }
}

/// Where the nodes mount the shared directory.
pub(crate) fn shared<C>(cluster: &Cluster<C>) -> Option<&str> {
    let shared = cluster.requirements.shared.as_ref();
    shared.map(|it| it.path.as_str())
}
