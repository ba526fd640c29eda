//! What the agent stores in Kubernetes, as JSON. Its plugin reads the same types. Fields can be added.

pub mod clones;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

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
    /// Only on a server of the storage: the state has had this fence. Earlier releases note none.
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
    pub fn is_fenced(&self) -> bool {
        self.phase == Phase::Fenced
    }

    /// It has left the cluster, and stays fenced. Nothing waits for it.
    pub fn is_over(&self) -> bool {
        self.removed && self.is_fenced()
    }

    pub fn has_address(&self, address: &str) -> bool {
        address.parse().is_ok_and(|it| self.addresses.contains(&it))
    }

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

/// An address at a storage outside the cluster, until it is unblocked and has no open order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Block {
    /// The fences that need it: [`Lost::id`]. Without any, it must be unblocked.
    pub fences: BTreeSet<String>,
    /// The storage has done what these need.
    pub is_done: bool,
    /// Those that may still reach the storage.
    pub orders: Vec<Order>,
    /// When the last order was given, in milliseconds since 1970, and to which node.
    pub tried: i64,
    pub last: String,
    /// The last error, for people.
    pub failure: String,
}

impl Block {
    pub fn is_wanted(&self) -> bool {
        !self.fences.is_empty()
    }
}

/// Tells one node to run the program of the fence once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Order {
    pub id: String,
    /// The node, and its [`Report::run`].
    pub by: String,
    pub run: String,
    /// Otherwise it unblocks.
    pub blocks: bool,
    /// No opposite order has ended since it was given, so its success shows what the storage has.
    pub counts: bool,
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
    /// With a storage outside the cluster: when its agent has started.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub run: String,
    /// Its orders that have ended, by id, each with its error or an empty text.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub ended: BTreeMap<String, String>,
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
    /// The disks of its pods that are [almost full](FULL), by the name of their folder.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub full: BTreeMap<String, Fill>,
    /// Ports at the virtual address on which programs listen, such as `22/TCP`.
    pub ports: BTreeSet<String>,
    /// kube-proxy runs in the mode IPVS.
    pub ipvs: bool,
}

/// The share of a disk or of the storage, in percent, from which `verify` warns. The alerts have the same limit.
pub const FULL: u64 = 85;

/// The use of what a disk has less of: bytes or inodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    pub percent: u64,
    pub inodes: bool,
}

impl Fill {
    pub fn unit(self) -> &'static str {
        if self.inodes { "inodes" } else { "bytes" }
    }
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
