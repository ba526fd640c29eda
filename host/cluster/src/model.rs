//! The content of a valid cluster file, with defaults filled in and names resolved.

use std::collections::BTreeMap;
use std::net::IpAddr;

use arcus_contract::types::Node;
pub use arcus_plan::manifest::Concern;
use serde_json::Value;
use uuid::Uuid;

use crate::diagnostic::Diagnostic;

/// The cluster that the operator wants.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    pub name: String,
    /// Identifies the cluster's state on the nodes.
    pub id: Uuid,
    /// The file has `defaults: 2027`, with which earlier releases applied the defaults, too.
    pub has_defaults_line: bool,
    /// In the order of the file. [`crate::File::assign_roles`] adds roles that no node has in the file.
    pub nodes: Vec<Member>,
    /// Names of the nodes that store Arcus's lock. Set by [`crate::File::assign_roles`].
    pub lock_nodes: Vec<String>,
    /// Each with its JSON Pointer. Set by [`crate::File::check_marks`].
    pub virtual_addresses: Vec<(String, IpAddr)>,
    /// Plugin that prepares the machines.
    pub machines: Option<Use>,
    /// Plugin for the shared storage.
    pub storage: Option<Use>,
    /// The migration from another storage, if the file has one.
    pub migrating: Option<Migrating>,
    /// Plugin for the virtual address.
    pub gateway: Option<Use>,
    /// Plugin for Kubernetes.
    pub kubernetes: Option<Use>,
    /// Plugin for the container network.
    pub network: Option<Use>,
    /// Plugin for HTTP requests to applications.
    pub ingress: Option<Use>,
    /// Plugin that installs the agent. Fast failover needs it, too.
    pub agent: Option<Use>,
    /// The file has `failover: fast`.
    pub fast_failover: bool,
    /// Plugin for the platform.
    pub platform: Option<Use>,
    /// Plugin that installs the operator's charts and manifests.
    pub addons: Option<Use>,
    /// Plugin for backups.
    pub backup: Option<Use>,
    /// Requirements that are not enforced. Every plan lists them.
    pub relax: Vec<Relaxation>,
    /// Paths of plugins that are not built in, by name. They are relative to the folder of the file, and inside it.
    pub plugins: BTreeMap<String, String>,
    /// Warnings, and notes about defaults.
    pub notes: Vec<Diagnostic>,
    /// Unmet requirements that `preflight.relax` allows. Set by [`crate::File::check_requirements`].
    pub relaxed: Vec<Diagnostic>,
}

impl Cluster {
    /// The plugins that the file uses. During a migration, the old storage and the migration plugin follow the new
    /// storage.
    pub fn uses(&self) -> impl Iterator<Item = &Use> {
        let moving = self
            .migrating
            .iter()
            .flat_map(|migrating| [&migrating.from, &migrating.by]);
        let others = [
            &self.gateway,
            &self.kubernetes,
            &self.network,
            &self.agent,
            &self.ingress,
            &self.platform,
            &self.addons,
            &self.backup,
        ];
        self.machines
            .iter()
            .chain(&self.storage)
            .chain(moving)
            .chain(others.into_iter().flatten())
    }

    pub fn node(&self, name: &str) -> Option<&Member> {
        self.nodes.iter().find(|member| member.node.name == name)
    }

    /// The nodes with a role, in the order of the file.
    pub fn with<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Member> {
        self.nodes
            .iter()
            .filter(move |member| member.node.has_role(role))
    }
}

/// A node, with its SSH settings.
#[derive(Clone, Debug)]
pub struct Member {
    /// The node as plugins see it.
    pub node: Node,
    pub ssh: Ssh,
    /// JSON Pointer to the node in the file.
    pub pointer: String,
}

impl Member {
    /// Its name in the file.
    pub fn name(&self) -> &str {
        &self.node.name
    }
}

/// SSH settings of a node. What the cluster file does not set comes from the operator's SSH configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ssh {
    /// IP address or host name.
    pub address: String,
    /// Port of the SSH server.
    pub port: Option<u16>,
    /// Login name.
    pub user: Option<String>,
    /// Jump host, if any.
    pub bastion: Option<Jump>,
}

/// A jump host.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Jump {
    /// Name in the file.
    pub name: String,
    /// IP address or host name.
    pub address: String,
    /// Port of the SSH server.
    pub port: Option<u16>,
    /// Login name.
    pub user: Option<String>,
}

/// A plugin that the file uses, with its settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Use {
    pub concern: Concern,
    /// Short name: `glusterfs`.
    pub name: String,
    /// Full name: `storage-glusterfs`.
    pub plugin: String,
    /// Settings from the file, not yet checked; see [`crate::File::config`]. `{}` if there are none.
    pub config: Value,
    /// JSON Pointer to the settings, even if the file has none: `/storage/glusterfs`.
    pub pointer: String,
}

impl Use {
    /// The built-in plugin of a section that has only settings.
    pub fn built_in(concern: Concern, settings: BTreeMap<String, Value>) -> Self {
        Self {
            concern,
            name: concern.to_string(),
            plugin: concern.to_string(),
            config: Value::from_iter(settings),
            pointer: format!("/{concern}"),
        }
    }
}

/// A migration of the shared directory to another storage.
#[derive(Clone, Debug, PartialEq)]
pub struct Migrating {
    /// The old storage.
    pub from: Use,
    /// The migration plugin.
    pub by: Use,
}

/// A requirement that is not enforced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relaxation {
    /// Id of a check of the preflight plugin, or of a rule for the cluster file.
    pub name: String,
    /// JSON Pointer to the name in the file.
    pub pointer: String,
}
