//! What the controller and the nodes tell each other through Kubernetes. The controller writes the ConfigMap `state`.
//! Each node writes a report to its own Lease.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub const NAMESPACE: &str = "arcus-system";
/// Name of the ConfigMap.
pub const STATE: &str = "state";
/// Name of the CSI driver, and provisioner of its storage classes.
pub const DRIVER: &str = "volumes.arcus";
/// Annotation with a node's report.
pub const REPORT: &str = "arcus/report";
/// In the metadata of an attachment: the node may only read. The value is [`ALL_PODS`], or the ids of the pods that have
/// asked for no more, with commas. Other pods then wait. Empty: the node may write.
pub const READERS: &str = "readers";
pub const ALL_PODS: &str = "all";
/// In the attributes of a volume: it is a disk. In the metadata of its attachment: its size in bytes.
pub const DISK: &str = "disk";
/// Version of all data here. Fields can be added without raising it.
pub const FORMAT: u32 = 1;

/// Decisions of the controller.
#[derive(Debug, Clone, Default)]
pub struct State {
    /// By the name of the node.
    pub lost: BTreeMap<String, Lost>,
    /// The time of each node's last fence, also after its end: [`Lost::since`].
    pub last_fences: BTreeMap<String, String>,
    /// Folders of deleted volumes, each with the node that moves it away.
    pub deleted: BTreeMap<String, String>,
    /// Folders of new volumes, each with the node that creates it.
    pub new: BTreeMap<String, String>,
}

/// A lost node, until it has returned.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Lost {
    /// When it was declared lost. Nodes name a fence by this time and the node.
    pub since: String,
    pub phase: Phase,
    /// What was observed.
    pub reason: String,
    /// What must happen next, for people.
    pub waits: String,
    /// Pods with state cannot move yet.
    pub blocks_pods: bool,
    /// Addresses from which it connects to the storage.
    pub addresses: BTreeSet<IpAddr>,
    /// It is a server of the storage, and does not know of its fence. Its old pods can hold locks there.
    pub avoid: bool,
    /// It has the operator's taint, which says that it is off.
    pub declared: bool,
    /// It is no longer in the cluster file, so it never rejoins.
    pub removed: bool,
    /// A new machine has its place, and has not joined yet.
    pub replaced: bool,
    /// Its fence is from before a restore of etcd. Kubernetes no longer knows that its pods were replaced.
    pub recovered: bool,
    /// Only on a server of the storage: [`State::last_fences`] has had this fence. Earlier releases note none.
    pub noted: bool,
    /// Ids of the pods that were deleted after the fence.
    pub pods: BTreeSet<String>,
    /// It gives no sign at all. A node that has only lost the API is not silent.
    pub silent: bool,
    /// It runs, and is lost because it does not reach the storage.
    pub without_storage: bool,
    /// The addresses that its pods had when it became silent.
    pub pod_addresses: BTreeSet<IpAddr>,
}

/// How far the failover of a node is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Pods without state move. The storage is still open.
    #[default]
    Lost,
    /// The servers of the storage are asked to refuse it.
    Fencing,
    /// It cannot write, so all pods move.
    Fenced,
    /// Its old pods and its old mount have ended. It may mount again.
    Rejoining,
}

impl Lost {
    /// Whether the servers of the storage must refuse the node.
    pub fn is_blocked(&self) -> bool {
        matches!(self.phase, Phase::Fencing | Phase::Fenced)
    }

    /// Names this fence in reports.
    pub fn id(&self, node: &str) -> String {
        format!("{node} {}", self.since)
    }

    /// Names this fence and its pods in the report of the fenced node. Pods are only added.
    pub fn cleanup_id(&self) -> String {
        format!("{} {}", self.since, self.pods.len())
    }
}

impl State {
    pub fn of(map: &ConfigMap) -> Result<Self> {
        let format: u32 = field(map, "format")?;
        ensure!(
            format <= FORMAT,
            "the state has format {format}, and this agent reads {FORMAT}; run `arcus apply` with the newer Arcus"
        );
        Ok(Self {
            lost: field(map, "lost")?,
            last_fences: field(map, "last-fences")?,
            deleted: field(map, "deleted")?,
            new: field(map, "new")?,
        })
    }

    /// Replaces the lost nodes, and notes their fences.
    pub fn write_lost(map: &mut ConfigMap, lost: &BTreeMap<String, Lost>) -> Result<()> {
        let mut last: BTreeMap<String, String> = field(map, "last-fences")?;
        let fences = lost.iter().filter(|(_, it)| it.is_blocked());
        last.extend(fences.map(|(node, it)| (node.clone(), it.since.clone())));
        let data = map.data.get_or_insert_default();
        data.insert("format".into(), FORMAT.to_string());
        data.insert("lost".into(), serde_json::to_string(lost)?);
        data.insert("last-fences".into(), serde_json::to_string(&last)?);
        Ok(())
    }

    /// Whether this state has, or has had, this fence. One from an older snapshot of etcd has not, and cannot lift it.
    pub fn knows(&self, node: &str, fence: &Lost) -> bool {
        self.last_fences
            .get(node)
            .is_some_and(|last| *last >= fence.since)
    }
}

pub fn field<T: DeserializeOwned + Default>(map: &ConfigMap, key: &str) -> Result<T> {
    let text = map.data.as_ref().and_then(|data| data.get(key));
    let value = text.map(|text| serde_json::from_str(text)).transpose();
    let value = value.with_context(|| format!("`{key}` in the ConfigMap {STATE} is damaged"))?;
    Ok(value.unwrap_or_default())
}

/// What a node has done, and what it sees.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Report {
    /// Addresses from which it connects to the storage.
    pub addresses: BTreeSet<IpAddr>,
    /// Fences that it enforces, also after a reboot: [`Lost::id`].
    pub fences: BTreeSet<String>,
    /// Those of them that a restore of etcd has removed from the state, by node.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub forgotten: BTreeMap<String, Lost>,
    /// It has ended these pods and its mount: [`Lost::cleanup_id`].
    pub cleaned: Option<String>,
    /// The shared directory and the place for disks work.
    pub mounted: bool,
    /// One of them cannot be mounted, or its client says that it lacks its servers.
    pub disconnected: bool,
    /// Size of the shared directory. 0: unknown.
    pub storage_bytes: u64,
    /// The kubelet has accepted the driver for volumes.
    pub registered: bool,
    /// A migration needs its pods with volumes to stop.
    pub paused: bool,
    /// A migration has changed its storage, and the settings still have the fence of the old one.
    pub migrated: bool,
    /// Folders of deleted volumes that it has moved away.
    pub archived: BTreeSet<String>,
    /// Folders of new volumes that it has created.
    pub created: BTreeSet<String>,
    /// Volumes that its pods wait for, by the name of their folder.
    pub failed: BTreeMap<String, Failure>,
    /// Ports at the virtual address on which programs listen, such as `22/TCP`.
    pub ports: BTreeSet<String>,
    /// kube-proxy runs in the mode IPVS.
    pub ipvs: bool,
}

/// Why a node cannot mount a volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Failure {
    /// With the next step, for people.
    pub cause: String,
    /// It is a disk that only a restore or `arcus repair` brings back.
    pub damaged: bool,
}

impl Report {
    /// `None`: the node has never reported.
    pub fn of(lease: &Lease) -> Option<Self> {
        serde_json::from_str(lease.annotations().get(REPORT)?).ok()
    }
}

/// Name of a node's Lease.
pub fn lease_name(node: &str) -> String {
    format!("node-{node}")
}

/// Replaces a file that only root can read. It survives a power loss once this returns.
pub fn store(path: &Path, content: &[u8]) -> Result<()> {
    let write = || {
        let new = path.with_extension("new");
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(true).mode(0o600);
        let mut file = options.open(&new)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(new, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(data: serde_json::Value) -> Result<State> {
        State::of(&serde_json::from_value(json!({ "data": data })).unwrap())
    }

    #[test]
    fn a_newer_or_damaged_state_is_not_taken_for_an_empty_one() {
        assert!(read(json!({})).unwrap().lost.is_empty());
        let lost = r#"{"k1":{"since":"now","phase":"fenced","later":1}}"#;
        assert!(read(json!({ "lost": lost })).unwrap().lost["k1"].is_blocked());
        let newer = read(json!({ "format": "2" })).unwrap_err();
        assert!(newer.to_string().contains("has format 2"), "{newer}");
        assert!(read(json!({ "lost": "{" })).is_err());
    }
}
