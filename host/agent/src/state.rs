//! What the controller and the nodes tell each other through Kubernetes. The controller writes the ConfigMap `state`.
//! Each node writes a report to its own Lease.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
pub use arcus_agent_types::{Block, Failure, Lost, Order, Phase, Report};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use serde::de::DeserializeOwned;

/// Follows the name of the claim in the folder of an ephemeral volume. No name of Kubernetes has capitals.
pub const EPHEMERAL: &str = ".EPHEMERAL";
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
    /// What a storage outside the cluster must block.
    pub blocks: BTreeMap<IpAddr, Block>,
    /// Folders of deleted volumes, each with the node that moves it away.
    pub deleted: BTreeMap<String, String>,
    /// Folders of new volumes, each with the node that creates it.
    pub new: BTreeMap<String, String>,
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
            blocks: field(map, "blocks")?,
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

/// `None`: the node has never reported.
pub fn report_of(lease: &Lease) -> Option<Report> {
    serde_json::from_str(lease.annotations().get(REPORT)?).ok()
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
