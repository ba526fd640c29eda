//! The agent's settings. `arcus apply` writes the same file to all nodes.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipnet::IpNet;
use serde::Deserialize;
use serde_json::Value;

const PATH: &str = "/etc/arcus-agent/config.json";
/// Seconds in which an apply restarts the agent for new settings. After them, it ends, and systemd starts it again.
const RESTART_S: u32 = 300;
pub const KUBELET_PORT: u16 = 10250;

/// Settings of the cluster.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    /// Name of this node.
    #[serde(skip)]
    pub own: String,
    /// The file without its nodes.
    #[serde(skip)]
    pub fixed: Value,
    /// URL of the API.
    pub api: String,
    /// Notice lost nodes before Kubernetes does, and reject connections to their pods.
    #[serde(default)]
    pub fast_failover: bool,
    pub nodes: Members,
    /// The address ranges of Kubernetes. Release 3 wrote none.
    pub pods: Option<IpNet>,
    pub services: Option<IpNet>,
    /// Mount point of the shared directory.
    pub shared: Option<PathBuf>,
    /// New claims for one node get disks.
    #[serde(default)]
    pub disks: bool,
    /// Mount point of the storage's place for disks. `None`: disks are in the shared directory.
    #[serde(default)]
    pub disk_directory: Option<PathBuf>,
    /// Disks give the space of deleted files back to the storage.
    #[serde(default)]
    pub trim: bool,
    /// A node that reaches the API but not the storage is fenced.
    #[serde(default)]
    pub fence_without_storage: bool,
    pub load_balancer: Option<LoadBalancer>,
    /// `None`: the storage cannot shut a node out.
    pub fence: Option<Fence>,
}

/// All nodes. This is the only setting that changes while the agent runs, so that a new worker restarts nothing.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "Vec<Member>")]
pub struct Members(Mutex<&'static [Member]>);

impl From<Vec<Member>> for Members {
    /// Other threads can still use an earlier list, so none is freed. Each takes about 100 bytes for a node.
    fn from(all: Vec<Member>) -> Self {
        Self(Mutex::new(all.leak()))
    }
}

impl Members {
    pub fn iter(&self) -> std::slice::Iter<'static, Member> {
        self.0.lock().expect("a panic ends the program").iter()
    }

    pub fn replace(&self, new: &Self) {
        *self.0.lock().expect("a panic ends the program") = new.iter().as_slice();
    }
}

/// A node that runs the agent.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Member {
    pub name: String,
    pub address: IpAddr,
    pub runs_pods: bool,
    pub control_plane: bool,
    /// It can hold the virtual address.
    pub gateway: bool,
    /// It has the shared directory on its own disk, and mounts nothing.
    pub stores_directory: bool,
}

/// Where Services of type LoadBalancer answer.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct LoadBalancer {
    pub address: IpAddr,
    /// TCP ports that no Service gets, even while nothing listens there.
    pub reserved: Vec<u16>,
    /// Further addresses, which only Services use.
    #[serde(default)]
    pub further: Vec<IpAddr>,
}

/// How servers of the storage shut a node out. The contract describes it in `wit/inputs.wit`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Fence {
    /// Names the storage that it belongs to.
    pub storage: String,
    /// First and last port of each range.
    pub ports: Vec<(u16, u16)>,
    pub groups: Vec<Group>,
    /// Address and port of each server, if they are no nodes. Then a program blocks addresses there, and no group has any.
    #[serde(default)]
    pub outside: Vec<(IpAddr, u16)>,
}

/// Servers with the same data. A client cannot write once `needed` of them refuse it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    pub nodes: Vec<String>,
    pub needed: usize,
}

fn read_file() -> Result<Vec<u8>> {
    std::fs::read(PATH).with_context(|| format!("cannot read {PATH}"))
}

impl Config {
    /// Reads the settings, without the name of this node.
    pub fn load() -> Result<Self> {
        Self::parse(&read_file()?)
    }

    fn parse(bytes: &[u8]) -> Result<Self> {
        let mut config: Self = serde_json::from_slice(bytes)
            .with_context(|| format!("{PATH} does not fit this program; run `arcus apply`"))?;
        let mut fields: serde_json::Map<String, Value> = serde_json::from_slice(bytes)?;
        fields.remove("nodes");
        config.fixed = fields.into();
        Ok(config)
    }

    /// Reads the settings for the node with this name. They live as long as the program.
    pub fn read(own: &str) -> Result<&'static Self> {
        let mut config = Self::load()?;
        own.clone_into(&mut config.own);
        config
            .member(own)
            .with_context(|| format!("{PATH} has no node {own}; run `arcus apply`"))?;
        Ok(Box::leak(Box::new(config)))
    }

    /// Takes the nodes from the file whenever it changes. The async tasks see a new list only after an `await`.
    pub async fn follow_nodes(&self) {
        let (mut known, mut is_outdated, mut seconds) = (Vec::new(), false, 0);
        crate::repeat("settings", Duration::from_secs(1), async || {
            let bytes = tokio::task::spawn_blocking(read_file).await??;
            if bytes != known {
                known = bytes;
                is_outdated = self.take_nodes(&known).unwrap_or_else(|error| {
                    eprintln!("the settings stay as they are: {error:#}");
                    false
                });
                seconds = 0;
            }
            seconds += u32::from(is_outdated);
            if seconds > RESTART_S {
                eprintln!("{PATH} has other settings; restarting");
                std::process::exit(0);
            }
            Ok(())
        })
        .await
    }

    /// Returns whether other settings have changed.
    fn take_nodes(&self, file: &[u8]) -> Result<bool> {
        let (new, own) = (Self::parse(file)?, &self.own);
        ensure!(
            new.member(own).is_some(),
            "{PATH} has no node {own}; run `arcus apply`"
        );
        self.nodes.replace(&new.nodes);
        Ok(new.fixed != self.fixed)
    }

    pub fn member(&self, name: &str) -> Option<&Member> {
        self.nodes.iter().find(|member| member.name == name)
    }

    /// This node.
    pub fn me(&self) -> &Member {
        self.member(&self.own).expect("`read` has checked it")
    }

    /// The nodes of Kubernetes.
    pub fn pod_nodes(&self) -> impl Iterator<Item = &Member> {
        self.nodes.iter().filter(|member| member.runs_pods)
    }

    /// The mount points of the storage. Each has a client of its own.
    pub fn directories(&self) -> impl Iterator<Item = &Path> {
        let both = self.shared.iter().chain(&self.disk_directory);
        both.map(PathBuf::as_path)
    }

    /// The servers of a storage with a fence outside the cluster.
    pub fn outside(&self) -> Option<&[(IpAddr, u16)]> {
        Some(&self.fence.as_ref()?.outside[..]).filter(|it| !it.is_empty())
    }

    /// Whether this node keeps fences through a restore of etcd.
    pub fn remembers(&self, name: &str) -> bool {
        self.is_server(name) || self.outside().is_some()
    }

    /// Whether this node is a server of the storage that enforces fences.
    pub fn is_server(&self, name: &str) -> bool {
        let mut groups = self.fence.iter().flat_map(|fence| &fence.groups);
        groups.any(|group| group.nodes.iter().any(|node| node == name))
    }
}

#[test]
fn only_a_valid_file_with_this_node_changes_the_nodes() {
    let (config, file) = (Config::example("k1"), include_str!("../example.json"));
    let change = |old: &str, new: &str| {
        config
            .take_nodes(file.replacen(old, new, 1).as_bytes())
            .ok()
    };
    assert_eq!(change("/srv/shared", "/other"), Some(true));
    assert_eq!(change(r#": "k3""#, r#": "w1""#), Some(false));
    assert_eq!(change(r#": "k1""#, r#": "w2""#), None);
    assert!(config.take_nodes(b"{").is_err());
    assert!(
        config
            .nodes
            .iter()
            .map(|it| &it.name)
            .eq(["k1", "k2", "w1"])
    );
}

#[cfg(test)]
impl Config {
    /// What the plugin writes for three nodes with every role. Its tests compare with the same file.
    pub fn example(own: &str) -> Self {
        let config = Self::parse(include_bytes!("../example.json")).unwrap();
        Self {
            own: own.into(),
            ..config
        }
    }
}
