//! Input of a plugin: the cluster, its configuration, requirements and offers. No functions.
//!
//! Requirements and offers come from the cluster file alone, before the host reads any node. So all plans can be made at the same
//! time and shown completely.
//!
//! Milestones order steps of different plugins. Storage provides `storage.ready` (the directory can be mounted), `storage.client`
//! (the node can mount it) and `storage.mounted`; gateway `vip.answering`; Kubernetes `kubernetes.initialised` (its API answers)
//! and `kubernetes.joined` (the node is Ready); network `network.ready`; the platform `platform.initialised` and
//! `platform.joined`. A plugin's own milestones are named `<plugin>.<name>`.
//!
//! Generated from `wit/inputs.wit` by `cargo xtask contract`.

/// How many nodes have a role.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct NodeCount {
    /// The role that is counted.
    #[cfg_attr(feature = "host", component(name = "role"))]
    pub role: crate::types::Role,
    /// Fewer are an error.
    #[cfg_attr(feature = "host", component(name = "minimum"))]
    pub minimum: u32,
    /// Fewer are a warning.
    #[cfg_attr(feature = "host", component(name = "recommended"))]
    pub recommended: u32,
    /// More are an error. None: no limit.
    #[cfg_attr(feature = "host", component(name = "maximum"))]
    pub maximum: Option<u32>,
    /// An even number is an error, because members vote.
    #[cfg_attr(feature = "host", component(name = "odd"))]
    pub odd: bool,
    /// What happens with too few nodes, in plain words.
    #[cfg_attr(feature = "host", component(name = "reason"))]
    pub reason: String,
}

/// What a path needs.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum DiskKind {
    /// Any disk of the machine, or a network file system.
    #[cfg_attr(feature = "host", component(name = "any"))]
    Any,
    /// A disk of the machine, because of databases or container layers.
    #[cfg_attr(feature = "host", component(name = "local"))]
    Local,
    /// Another file system than the system's, so that data cannot fill that.
    #[cfg_attr(feature = "host", component(name = "separate"))]
    Separate,
}

impl DiskKind {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::Local => "local",
            Self::Separate => "separate",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Any,
            1 => Self::Local,
            2 => Self::Separate,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// Disk space for a path. The host adds the sizes of all paths on one file system.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Disk {
    /// Absolute path. It need not exist yet.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// Size of the file system in GB (1,000,000,000 bytes).
    #[cfg_attr(feature = "host", component(name = "gb"))]
    pub gb: u32,
    /// What the path needs.
    #[cfg_attr(feature = "host", component(name = "kind"))]
    pub kind: crate::inputs::DiskKind,
    /// Nodes that need it. Empty: all nodes with the role.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
}

/// A port of other nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Connection {
    /// Role of the other nodes.
    #[cfg_attr(feature = "host", component(name = "to"))]
    pub to: crate::types::Role,
    /// TCP port.
    #[cfg_attr(feature = "host", component(name = "port"))]
    pub port: u16,
    /// Name of the service, for example `etcd`.
    #[cfg_attr(feature = "host", component(name = "service"))]
    pub service: String,
    /// The service runs already. False: a refused connection also proves that packets arrive.
    #[cfg_attr(feature = "host", component(name = "running"))]
    pub running: bool,
}

/// What the machines with a role must have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Machine {
    /// Role of the nodes.
    #[cfg_attr(feature = "host", component(name = "role"))]
    pub role: crate::types::Role,
    /// Unit that exists on a node once this software is installed. Then used ports and address ranges are its own.
    #[cfg_attr(feature = "host", component(name = "installed-unit"))]
    pub installed_unit: Option<String>,
    /// Number of processors.
    #[cfg_attr(feature = "host", component(name = "cpus"))]
    pub cpus: u32,
    /// Memory in GiB.
    #[cfg_attr(feature = "host", component(name = "memory-gib"))]
    pub memory_gib: u32,
    /// Architectures as in `uname -m`. Empty: any.
    #[cfg_attr(feature = "host", component(name = "architectures"))]
    pub architectures: Vec<String>,
    /// Systems by the `ID` in os-release. Empty: any that Arcus knows the packages of.
    #[cfg_attr(feature = "host", component(name = "systems"))]
    pub systems: Vec<String>,
    /// Disk space.
    #[cfg_attr(feature = "host", component(name = "disks"))]
    pub disks: Vec<crate::inputs::Disk>,
    /// Ports on which nothing may listen before the installation.
    #[cfg_attr(feature = "host", component(name = "ports"))]
    pub ports: Vec<u16>,
    /// Ports of other nodes that must be reachable.
    #[cfg_attr(feature = "host", component(name = "connections"))]
    pub connections: Vec<crate::inputs::Connection>,
}

/// An address range in use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct AddressRange {
    /// In CIDR notation.
    #[cfg_attr(feature = "host", component(name = "range"))]
    pub range: String,
    /// What uses it, for example `services`.
    #[cfg_attr(feature = "host", component(name = "purpose"))]
    pub purpose: String,
    /// JSON Pointer to the setting in the plugin's configuration. None: it cannot be changed.
    #[cfg_attr(feature = "host", component(name = "pointer"))]
    pub pointer: Option<String>,
}

/// A directory that several nodes share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct SharedDirectory {
    /// Absolute path, the same on all nodes.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// Nodes that mount it.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// False during a migration: prepare these nodes, but do not mount.
    #[cfg_attr(feature = "host", component(name = "attach"))]
    pub attach: bool,
    /// Units that use it, by role. A migration stops them and starts them again, in this order.
    #[cfg_attr(feature = "host", component(name = "users"))]
    pub users: Vec<(crate::types::Role, String)>,
}

/// Nodes whose pods must reach each other.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct PodNodes {
    /// All nodes that run pods.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// Directory with the CNI configuration, the same on all nodes.
    #[cfg_attr(feature = "host", component(name = "cni-directory"))]
    pub cni_directory: String,
    /// Directory with the CNI programs, the same on all nodes.
    #[cfg_attr(feature = "host", component(name = "cni-programs"))]
    pub cni_programs: String,
}

/// What a virtual address is for.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum AddressPurpose {
    /// Traffic of users to applications.
    #[cfg_attr(feature = "host", component(name = "users"))]
    Users,
    /// Requests to the cluster's API.
    #[cfg_attr(feature = "host", component(name = "control-plane"))]
    ControlPlane,
    /// Not another address: a further check for that of users. Among nodes that are equal in the first check for `users`, one
    /// that passes all of these gets the address. So a fault of the ingress never takes the address from a working API.
    #[cfg_attr(feature = "host", component(name = "applications"))]
    Applications,
}

impl AddressPurpose {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::ControlPlane => "control-plane",
            Self::Applications => "applications",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Users,
            1 => Self::ControlPlane,
            2 => Self::Applications,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// How to find out whether a node can serve an address.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct HealthCheck {
    /// Nodes that can hold the address.
    #[cfg_attr(feature = "host", component(name = "role"))]
    pub role: crate::types::Role,
    /// What the address is for.
    #[cfg_attr(feature = "host", component(name = "purpose"))]
    pub purpose: crate::inputs::AddressPurpose,
    /// URL on the node itself that answers with 2xx while the node can serve traffic. For `applications`, it can also be
    /// `tcp://HOST:PORT/`, which only has to accept a connection.
    #[cfg_attr(feature = "host", component(name = "url"))]
    pub url: String,
    /// Unit that serves the traffic. Until it is installed, a failed check does not move the address.
    #[cfg_attr(feature = "host", component(name = "unit"))]
    pub unit: Option<String>,
}

/// A registry of container images.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Registry {
    /// Its name in references to images, for example `registry.example.com`. The nodes must resolve it.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// URLs to download from, the preferred first, for example `https://registry.example.com`.
    #[cfg_attr(feature = "host", component(name = "urls"))]
    pub urls: Vec<String>,
    /// User name and password, if the registry asks for them. They are stored on every node. The password `<secret:NAME>`
    /// refers to a secret of the requiring plugin. Other plugins get it as `<secret:PLUGIN/NAME>`. A Kubernetes plugin with
    /// the permission `registry-passwords` writes it as the secret `PLUGIN/NAME`. Any other password is plain text.
    #[cfg_attr(feature = "host", component(name = "login"))]
    pub login: Option<(String, String)>,
    /// False: accept any certificate, because the registry made its own.
    #[cfg_attr(feature = "host", component(name = "verify-certificate"))]
    pub verify_certificate: bool,
}

/// What plugins need from machines and from other plugins. `preflight` checks the machines, other plugins provide the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct RequirementSet {
    /// How many nodes have a role. The host compares it with the cluster file.
    #[cfg_attr(feature = "host", component(name = "counts"))]
    pub counts: Vec<crate::inputs::NodeCount>,
    /// What machines must have.
    #[cfg_attr(feature = "host", component(name = "machines"))]
    pub machines: Vec<crate::inputs::Machine>,
    /// Address ranges that nothing else may use.
    #[cfg_attr(feature = "host", component(name = "ranges"))]
    pub ranges: Vec<crate::inputs::AddressRange>,
    /// None: no shared directory.
    #[cfg_attr(feature = "host", component(name = "shared"))]
    pub shared: Option<crate::inputs::SharedDirectory>,
    /// Pods that must reach each other. None: no pods.
    #[cfg_attr(feature = "host", component(name = "pods"))]
    pub pods: Option<crate::inputs::PodNodes>,
    /// How to find out whether a node can serve an address.
    #[cfg_attr(feature = "host", component(name = "health"))]
    pub health: Vec<crate::inputs::HealthCheck>,
    /// Registries that the platform brings. The Kubernetes plugin lets every node download images from them.
    #[cfg_attr(feature = "host", component(name = "registries"))]
    pub registries: Vec<crate::inputs::Registry>,
}

/// Offer of a storage plugin: how a node mounts the shared directory. Fields as in fstab.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct StorageOffer {
    /// Address and port of each server that a node must reach to mount the directory.
    #[cfg_attr(feature = "host", component(name = "servers"))]
    pub servers: Vec<(String, u16)>,
    /// `host:/path` or `host:/volume`.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: String,
    /// `nfs`, `glusterfs`.
    #[cfg_attr(feature = "host", component(name = "fstype"))]
    pub fstype: String,
    /// One mount option each.
    #[cfg_attr(feature = "host", component(name = "options"))]
    pub options: Vec<String>,
    /// Nodes that store the directory themselves (an NFS server). They do not mount it.
    #[cfg_attr(feature = "host", component(name = "local"))]
    pub local: Vec<crate::types::NodeName>,
}

/// Servers with the same data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct FenceGroup {
    /// Nodes of the cluster file.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// So many of them must refuse a client, until it cannot write. With three copies and a quorum of two: 2.
    #[cfg_attr(feature = "host", component(name = "needed"))]
    pub needed: u32,
}

/// How the servers of a storage shut a node out: they refuse its TCP connections to these ports, also open ones. Only offer it if
/// a client then cannot change any data, whatever it has cached.
///
/// The storage should also refuse the node by itself. For that, install the program /usr/local/sbin/arcus-storage-fence on the
/// servers. Its arguments are all addresses that this server must refuse, also after a reboot; without any, it refuses none. The
/// agent runs it at each change, and every two seconds while there are fences. A fence counts only if it succeeds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct FenceOffer {
    /// First and last port of each range on which servers accept writes.
    #[cfg_attr(feature = "host", component(name = "ports"))]
    pub ports: Vec<(u16, u16)>,
    /// The fence holds when it holds in every group. At least one.
    #[cfg_attr(feature = "host", component(name = "groups"))]
    pub groups: Vec<crate::inputs::FenceGroup>,
    /// Units of the servers. After a reboot, they start when the fences are back.
    #[cfg_attr(feature = "host", component(name = "units"))]
    pub units: Vec<String>,
}

/// Offer of the interface `outside-fence`. The plugin `machines` keeps pods from these servers at these ports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct OutsideOffer {
    /// All servers of the storage: addresses, or ranges in CIDR notation.
    #[cfg_attr(feature = "host", component(name = "servers"))]
    pub servers: Vec<String>,
    /// First and last port of each range.
    #[cfg_attr(feature = "host", component(name = "ports"))]
    pub ports: Vec<(u16, u16)>,
}

/// Offer of a network plugin.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct NetworkOffer {
    /// `calico`, `flannel`, ...
    #[cfg_attr(feature = "host", component(name = "kind"))]
    pub kind: String,
    /// Address range of the pods, in CIDR notation.
    #[cfg_attr(feature = "host", component(name = "pods"))]
    pub pods: String,
    /// The platform's installer installs this kind of network. False: the plugin does.
    #[cfg_attr(feature = "host", component(name = "by-platform"))]
    pub by_platform: bool,
}

/// Offer of a gateway plugin: a virtual address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct GatewayOffer {
    /// IPv4 or IPv6, without prefix or port. Without `nodes`, it can be a host name.
    #[cfg_attr(feature = "host", component(name = "address"))]
    pub address: String,
    /// Nodes that can hold the address. Empty: a load balancer outside the cluster has it.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// Address of the control plane, if it has its own because gateways are separate machines. Its milestone is
    /// `vip.control-plane-answering`.
    #[cfg_attr(feature = "host", component(name = "control-plane"))]
    pub control_plane: Option<String>,
}

/// Offer of a Kubernetes plugin.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct KubernetesOffer {
    /// Version of Kubernetes, for example `1.34.3`. Only `1.34`, if the cluster file names no patch release.
    #[cfg_attr(feature = "host", component(name = "version"))]
    pub version: String,
    /// URL of the API, for example `https://10.0.0.100:6443`.
    #[cfg_attr(feature = "host", component(name = "api"))]
    pub api: String,
    /// Address range of the pods, in CIDR notation.
    #[cfg_attr(feature = "host", component(name = "pods"))]
    pub pods: String,
    /// Address range of the services, in CIDR notation.
    #[cfg_attr(feature = "host", component(name = "services"))]
    pub services: String,
    /// Absolute path of an administrator's kubeconfig file, the same on all nodes that have one.
    #[cfg_attr(feature = "host", component(name = "kubeconfig"))]
    pub kubeconfig: String,
    /// Nodes that have this file and `kubectl`.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
}

/// What the agent gives to applications, as far as other plugins must help. Its nodes provide the milestone `agent.running`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct AgentOffer {
    /// Files in the shared directory hold file systems, and are opened with O_DIRECT. The storage must neither cache such
    /// reads, nor confirm such a write before its servers have it.
    #[cfg_attr(feature = "host", component(name = "disks"))]
    pub disks: bool,
    /// Further addresses for Services: each is one IPv4 address, or `FIRST-LAST`. The gateway that has the address of the users
    /// must have these, too.
    #[cfg_attr(feature = "host", component(name = "addresses"))]
    pub addresses: Vec<String>,
}

/// Offers of the other plugins. Every plugin gets all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Offers {
    /// By name in the cluster file. Two during a migration, the new one first.
    #[cfg_attr(feature = "host", component(name = "storage"))]
    pub storage: Vec<(String, crate::inputs::StorageOffer)>,
    /// None: the cluster has no network plugin.
    #[cfg_attr(feature = "host", component(name = "network"))]
    pub network: Option<crate::inputs::NetworkOffer>,
    /// None: the cluster has no gateway plugin.
    #[cfg_attr(feature = "host", component(name = "gateway"))]
    pub gateway: Option<crate::inputs::GatewayOffer>,
    /// None: the cluster has no Kubernetes plugin.
    #[cfg_attr(feature = "host", component(name = "kubernetes"))]
    pub kubernetes: Option<crate::inputs::KubernetesOffer>,
    /// Of the first storage. None: it has no fence. An `outside-offer` is one group that has its servers, and needs 0.
    #[cfg_attr(feature = "host", component(name = "fence"))]
    pub fence: Option<crate::inputs::FenceOffer>,
    /// None: the cluster has no agent.
    #[cfg_attr(feature = "host", component(name = "agent"))]
    pub agent: Option<crate::inputs::AgentOffer>,
    /// File systems for /srv/arcus-disks, by the names in `storage`. A storage without an entry has its disks in the shared directory.
    #[cfg_attr(feature = "host", component(name = "disks"))]
    pub disks: Vec<(String, crate::inputs::StorageOffer)>,
}

/// A file of `arcus bundle create`. The plugin `machines` unpacks it on every node. Package steps prefer its packages. From
/// then on, a node that has /var/lib/arcus-bundle/images serves its images at http://127.0.0.1:5011, as a mirror of all registries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Bundle {
    /// Differs for other content. Letters and digits.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// `ID` and `VERSION_ID` of os-release, and the output of `uname -m`, with blanks between them. For the Red Hat
    /// family, the version is the major one.
    #[cfg_attr(feature = "host", component(name = "system"))]
    pub system: String,
    /// Names and sizes in bytes of the artifacts that have its packages and images, in their order.
    #[cfg_attr(feature = "host", component(name = "pieces"))]
    pub pieces: Vec<(String, u64)>,
    /// Names and versions of the packages that were asked for with a version, without epoch and revision: `1.34.3`.
    #[cfg_attr(feature = "host", component(name = "versions"))]
    pub versions: Vec<(String, String)>,
}

/// A package, and where to find it if the repositories of the system lack it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct PackageSource {
    /// Its name.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// As in a package step, or a beginning like `1.35.*` for the newest. None: any, and a system without the package does not need it.
    #[cfg_attr(feature = "host", component(name = "version"))]
    pub version: Option<String>,
    /// For apt: URLs of a flat repository and of its key.
    #[cfg_attr(feature = "host", component(name = "deb"))]
    pub deb: Option<(String, String)>,
    /// For dnf: URLs of a repository and of its key. They can have `$releasever` and `$basearch`.
    #[cfg_attr(feature = "host", component(name = "rpm"))]
    pub rpm: Option<(String, String)>,
}

/// What a plugin downloads on the nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct DownloadSet {
    /// Packages whose steps name a version or need a repository. The bundle also gets all other packages of the manifest that the system has.
    #[cfg_attr(feature = "host", component(name = "packages"))]
    pub packages: Vec<crate::inputs::PackageSource>,
    /// Container images, such as `traefik:v3.7.1`.
    #[cfg_attr(feature = "host", component(name = "images"))]
    pub images: Vec<String>,
    /// Commands that print more images: one in each line, or Kubernetes objects. The program is a file in `packages`, such as
    /// /usr/bin/kubeadm. The word `artifact:NAME` is the file of this artifact, and can be the program too. The word
    /// `version:NAME` is the version that this package has in the bundle. It runs on the operator's machine,
    /// so the host accepts this only from its own plugins.
    #[cfg_attr(feature = "host", component(name = "image-lists"))]
    pub image_lists: Vec<Vec<String>>,
    /// URLs to try before a registry, by its name. `_default` is for all others.
    #[cfg_attr(feature = "host", component(name = "mirrors"))]
    pub mirrors: Vec<(String, Vec<String>)>,
}

/// A protocol on top of IP.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum Protocol {
    /// `tcp`.
    #[cfg_attr(feature = "host", component(name = "tcp"))]
    Tcp,
    /// `udp`.
    #[cfg_attr(feature = "host", component(name = "udp"))]
    Udp,
    /// `vrrp`.
    #[cfg_attr(feature = "host", component(name = "vrrp"))]
    Vrrp,
    /// `ipip`.
    #[cfg_attr(feature = "host", component(name = "ipip"))]
    Ipip,
}

impl Protocol {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Vrrp => "vrrp",
            Self::Ipip => "ipip",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Tcp,
            1 => Self::Udp,
            2 => Self::Vrrp,
            3 => Self::Ipip,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// Traffic that must pass a firewall.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Opening {
    /// Nodes that receive it.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
    /// Its protocol.
    #[cfg_attr(feature = "host", component(name = "protocol"))]
    pub protocol: crate::inputs::Protocol,
    /// First and last port, for `tcp` and `udp`.
    #[cfg_attr(feature = "host", component(name = "ports"))]
    pub ports: (u16, u16),
    /// From everywhere. False: only from the nodes of the cluster.
    #[cfg_attr(feature = "host", component(name = "public"))]
    pub public: bool,
}

/// An HTTP proxy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Proxy {
    /// For example `http://10.0.0.9:3128`.
    #[cfg_attr(feature = "host", component(name = "url"))]
    pub url: String,
    /// Addresses, ranges and domains that are reached without it: those of the cluster, and those of the operator.
    #[cfg_attr(feature = "host", component(name = "direct"))]
    pub direct: Vec<String>,
}

/// The section `machines` of the cluster file. Its steps on a node come before those of all other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Preparation {
    /// Arcus opens `openings` in firewalld and ufw.
    #[cfg_attr(feature = "host", component(name = "firewall"))]
    pub firewall: bool,
    /// What `openings` of all plugins return.
    #[cfg_attr(feature = "host", component(name = "openings"))]
    pub openings: Vec<crate::inputs::Opening>,
    /// Arcus sets up chrony if nothing keeps the time.
    #[cfg_attr(feature = "host", component(name = "time-sync"))]
    pub time_sync: bool,
    /// The proxy for packages and container images. The host uses it for package steps.
    #[cfg_attr(feature = "host", component(name = "proxy"))]
    pub proxy: Option<crate::inputs::Proxy>,
    /// The operator gave `--bundle`. Plan no steps that add repositories, and check no connections to them.
    #[cfg_attr(feature = "host", component(name = "bundle"))]
    pub bundle: Option<crate::inputs::Bundle>,
    /// The cluster file has `close-storage: true`. Only these addresses and ranges may use the storage: those of all nodes, and
    /// those of the operator. The plugin `machines` closes the `servers` of each storage offer to all others, and to pods. A
    /// storage with an access list of its own should set that, too. None: the storage is open.
    #[cfg_attr(feature = "host", component(name = "storage-clients"))]
    pub storage_clients: Option<Vec<String>>,
}

/// A line of `arcus restore --list`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct SavedBackup {
    /// The operator chooses the backup with `--from ID`.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// When it was saved, in seconds since 1970.
    #[cfg_attr(feature = "host", component(name = "time"))]
    pub time: u64,
    /// Size of the restored files. None: not known.
    #[cfg_attr(feature = "host", component(name = "bytes"))]
    pub bytes: Option<u64>,
    /// What the operator should know before choosing it, in a few words each.
    #[cfg_attr(feature = "host", component(name = "marks"))]
    pub marks: Vec<String>,
    /// The value of `before` in a request that selects this backup. The host passes it on unchanged.
    #[cfg_attr(feature = "host", component(name = "before"))]
    pub before: String,
}

/// The stages of a restore, in their order.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum RestoreStage {
    /// The host prepares the machines. The backup plugin reads its repository.
    /// The Kubernetes plugin refuses machines that have a cluster.
    #[cfg_attr(feature = "host", component(name = "open"))]
    Open,
    /// The backup plugin downloads the state of Kubernetes. The Kubernetes plugin takes the keys for a new cluster from it.
    /// Afterwards, the host applies machines, storage, gateway, Kubernetes and network.
    #[cfg_attr(feature = "host", component(name = "keys"))]
    Keys,
    /// The backup plugin restores the files. Then the Kubernetes plugin restores its objects. The host applies the same five again.
    #[cfg_attr(feature = "host", component(name = "data"))]
    Data,
    /// The backup plugin deletes its download. Afterwards, the host applies everything.
    #[cfg_attr(feature = "host", component(name = "close"))]
    Close,
}

impl RestoreStage {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Keys => "keys",
            Self::Data => "data",
            Self::Close => "close",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Open,
            1 => Self::Keys,
            2 => Self::Data,
            3 => Self::Close,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// One stage of `arcus restore`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct RestoreRequest {
    /// What to do now.
    #[cfg_attr(feature = "host", component(name = "stage"))]
    pub stage: crate::inputs::RestoreStage,
    /// Differs in every run of the command. Letters and digits.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// Use the last backup before this time in UTC, `2026-05-01 10:00:00`. None: the last of all.
    #[cfg_attr(feature = "host", component(name = "before"))]
    pub before: Option<String>,
    /// Namespace and name of the one claim whose files return. Then there are only `open` and `data`. None: the whole cluster.
    #[cfg_attr(feature = "host", component(name = "claim"))]
    pub claim: Option<(String, String)>,
}

/// Input of every function.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Input {
    /// Created once by `arcus init`. Ids that a plugin derives from it never change, and differ between clusters.
    #[cfg_attr(feature = "host", component(name = "cluster-id"))]
    pub cluster_id: String,
    /// Name of the cluster.
    #[cfg_attr(feature = "host", component(name = "cluster"))]
    pub cluster: String,
    /// The plugin's section of the cluster file. The host has checked it against the schema in the manifest.
    #[cfg_attr(feature = "host", component(name = "config"))]
    pub config: crate::types::Json,
    /// All nodes, in the order of the cluster file.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::Node>,
    /// Nodes that store Arcus's lock: their role is declared with `stores-lock`. Keep other state of the cluster there, too.
    #[cfg_attr(feature = "host", component(name = "lock-nodes"))]
    pub lock_nodes: Vec<crate::types::NodeName>,
    /// Artifacts of the manifest for which the operator gave a file, or that are part of Arcus. Empty in `offer` and `requirements`.
    #[cfg_attr(feature = "host", component(name = "artifacts"))]
    pub artifacts: Vec<String>,
    /// What all plugins need, merged.
    #[cfg_attr(feature = "host", component(name = "requirements"))]
    pub requirements: crate::inputs::RequirementSet,
    /// What the other plugins offer.
    #[cfg_attr(feature = "host", component(name = "offers"))]
    pub offers: crate::inputs::Offers,
    /// The cluster file has `failover: fast`. Choose timeouts that notice a lost node within about five seconds, and survive a
    /// network pause of three.
    #[cfg_attr(feature = "host", component(name = "fast-failover"))]
    pub fast_failover: bool,
    /// What Arcus prepares on every machine.
    #[cfg_attr(feature = "host", component(name = "preparation"))]
    pub preparation: crate::inputs::Preparation,
}
