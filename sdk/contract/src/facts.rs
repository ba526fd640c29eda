//! Probes and their results. Probes only read. No functions.
//!
//! Each answer is one of three things: it exists (`some`), it does not exist (`none`, `false`, an empty list), or it could not
//! be read (a problem). Never treat the third as the second.
//!
//! Generated from `wit/facts.wit` by `cargo xtask contract`.

/// A file to read.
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
pub struct FileProbe {
    /// Absolute path. Symbolic links are followed.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// Number of bytes to read from the start: 0 for none, at most 65536.
    #[cfg_attr(feature = "host", component(name = "content"))]
    pub content: u32,
}

/// A systemd unit.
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
pub struct ServiceProbe {
    /// With its suffix, for example `keepalived.service`.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// Files that the unit reads when it starts. See `stale` in `service-fact`.
    #[cfg_attr(feature = "host", component(name = "newer-than"))]
    pub newer_than: Vec<String>,
}

/// A command that is meant to only read.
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
pub struct Query {
    /// Its id in the manifest.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// Values for the placeholders in the manifest's arguments. The host checks each against its pattern.
    #[cfg_attr(feature = "host", component(name = "args"))]
    pub args: Vec<String>,
}

/// A list of objects of Kubernetes. The host reads all of its pages. If the API fails, the answer is `kubernetes.silent`.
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
pub struct ObjectsProbe {
    /// API version and plural name, for example `v1/pods` or `apps/v1/deployments`. The manifest must permit it.
    #[cfg_attr(feature = "host", component(name = "api-resource"))]
    pub api_resource: String,
    /// None: all namespaces, or a resource that has none.
    #[cfg_attr(feature = "host", component(name = "namespace"))]
    pub namespace: Option<String>,
    /// For example `app=web`. Can be empty.
    #[cfg_attr(feature = "host", component(name = "label-selector"))]
    pub label_selector: String,
    /// For example `metadata.name=web`, which selects one object. Can be empty.
    #[cfg_attr(feature = "host", component(name = "field-selector"))]
    pub field_selector: String,
    /// Paths of at most 64 fields, with dots between keys. `[a.b/c]` is a key with dots, `[0]` an element of a list, and
    /// `[type=Ready]` the first element with this value. A path with `[*]` gives one list with the values of all elements.
    #[cfg_attr(feature = "host", component(name = "fields"))]
    pub fields: Vec<String>,
    /// If the API does not know the resource, the answer is an empty list, and not `kubernetes.no-resource`.
    #[cfg_attr(feature = "host", component(name = "optional"))]
    pub optional: bool,
    /// Asks the API server on the node itself at this port, and not the one in the kubeconfig.
    #[cfg_attr(feature = "host", component(name = "local-port"))]
    pub local_port: Option<u16>,
    /// Arcus ignores it.
    #[cfg_attr(feature = "host", component(name = "former-query"))]
    pub former_query: Option<crate::facts::Query>,
}

/// What can be read from a node.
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
    component(variant)
)]
pub enum Probe {
    /// Distribution, kernel, host name and ids.
    #[cfg_attr(feature = "host", component(name = "os"))]
    Os,
    /// Processors and memory.
    #[cfg_attr(feature = "host", component(name = "hardware"))]
    Hardware,
    /// Mounted file systems and lines of fstab.
    #[cfg_attr(feature = "host", component(name = "mounts"))]
    Mounts,
    /// Disks and partitions.
    #[cfg_attr(feature = "host", component(name = "block-devices"))]
    BlockDevices,
    /// Network interfaces with their addresses.
    #[cfg_attr(feature = "host", component(name = "interfaces"))]
    Interfaces,
    /// The main routing table.
    #[cfg_attr(feature = "host", component(name = "routes"))]
    Routes,
    /// Listening TCP and UDP sockets.
    #[cfg_attr(feature = "host", component(name = "sockets"))]
    Sockets,
    /// Difference between the node's clock and the local machine's.
    #[cfg_attr(feature = "host", component(name = "clock"))]
    Clock,
    /// Metadata of a file. With permission, also its content.
    #[cfg_attr(feature = "host", component(name = "file"))]
    File(crate::facts::FileProbe),
    /// Compares a file with its desired content. The host compares, so the file may contain secrets.
    #[cfg_attr(feature = "host", component(name = "file-is"))]
    FileIs(crate::files::File),
    /// What a change of this file runs into, by its absolute path. True: the whole file is replaced or removed.
    #[cfg_attr(feature = "host", component(name = "file-change"))]
    FileChange((String, bool)),
    /// Absolute path of a directory.
    #[cfg_attr(feature = "host", component(name = "directory"))]
    Directory(String),
    /// Name of a package in the node's package manager.
    #[cfg_attr(feature = "host", component(name = "package"))]
    Package(String),
    /// State of a systemd unit.
    #[cfg_attr(feature = "host", component(name = "service"))]
    Service(crate::facts::ServiceProbe),
    /// Name of a kernel module.
    #[cfg_attr(feature = "host", component(name = "kernel-module"))]
    KernelModule(String),
    /// Key with dots, for example `vm.overcommit_memory`.
    #[cfg_attr(feature = "host", component(name = "sysctl"))]
    Sysctl(String),
    /// MAC address that answers for this IP address on the node's network segment.
    #[cfg_attr(feature = "host", component(name = "neighbour"))]
    Neighbour(String),
    /// VRRP routers that advertise on this interface. Listens for 2 seconds, twice the usual advertisement interval.
    #[cfg_attr(feature = "host", component(name = "vrrp-heard"))]
    VrrpHeard(String),
    /// Opens a TCP connection to this address and port. Times out after 3 seconds.
    #[cfg_attr(feature = "host", component(name = "reach"))]
    Reach((String, u16)),
    /// State of a job, by the id of its step.
    #[cfg_attr(feature = "host", component(name = "job"))]
    Job(String),
    /// Processes with open files below this directory or mount point. A loop device counts as one, with the id 0.
    #[cfg_attr(feature = "host", component(name = "open-files"))]
    OpenFiles(String),
    /// Runs a query of the manifest as root. The operator approved its arguments. The plugin must not use it for changes.
    #[cfg_attr(feature = "host", component(name = "query"))]
    Query(crate::facts::Query),
    /// What the next boot does with a kernel parameter (a key with dots) or a kernel module (a name without).
    #[cfg_attr(feature = "host", component(name = "at-boot"))]
    AtBoot(String),
    /// Lists objects of Kubernetes, with the node's `kubectl` and the kubeconfig of the offer.
    #[cfg_attr(feature = "host", component(name = "objects"))]
    Objects(crate::facts::ObjectsProbe),
}

impl Probe {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Os => "os",
            Self::Hardware => "hardware",
            Self::Mounts => "mounts",
            Self::BlockDevices => "block-devices",
            Self::Interfaces => "interfaces",
            Self::Routes => "routes",
            Self::Sockets => "sockets",
            Self::Clock => "clock",
            Self::File(_) => "file",
            Self::FileIs(_) => "file-is",
            Self::FileChange(_) => "file-change",
            Self::Directory(_) => "directory",
            Self::Package(_) => "package",
            Self::Service(_) => "service",
            Self::KernelModule(_) => "kernel-module",
            Self::Sysctl(_) => "sysctl",
            Self::Neighbour(_) => "neighbour",
            Self::VrrpHeard(_) => "vrrp-heard",
            Self::Reach(_) => "reach",
            Self::Job(_) => "job",
            Self::OpenFiles(_) => "open-files",
            Self::Query(_) => "query",
            Self::AtBoot(_) => "at-boot",
            Self::Objects(_) => "objects",
        }
    }
}

/// A probe on one node.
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
pub struct Request {
    /// `node`.
    #[cfg_attr(feature = "host", component(name = "node"))]
    pub node: crate::types::NodeName,
    /// `probe`.
    #[cfg_attr(feature = "host", component(name = "probe"))]
    pub probe: crate::facts::Probe,
}

/// A line of a file that is read at boot. `value` is that of a parameter, or the whole line about a module.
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
pub struct BootLine {
    /// `file`.
    #[cfg_attr(feature = "host", component(name = "file"))]
    pub file: String,
    /// `value`.
    #[cfg_attr(feature = "host", component(name = "value"))]
    pub value: String,
}

/// The operating system.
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
pub struct Os {
    /// `ID` of os-release, for example `debian`.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// `VERSION_ID` of os-release, for example `12`. May be empty.
    #[cfg_attr(feature = "host", component(name = "version"))]
    pub version: String,
    /// `ID_LIKE` of os-release, for example `rhel` and `fedora`.
    #[cfg_attr(feature = "host", component(name = "like"))]
    pub like: Vec<String>,
    /// Output of `uname -r`.
    #[cfg_attr(feature = "host", component(name = "kernel"))]
    pub kernel: String,
    /// Output of `uname -m`.
    #[cfg_attr(feature = "host", component(name = "arch"))]
    pub arch: String,
    /// Host name as set in the kernel, with or without a domain.
    #[cfg_attr(feature = "host", component(name = "hostname"))]
    pub hostname: String,
    /// Differs between machines unless one is a clone of the other.
    #[cfg_attr(feature = "host", component(name = "machine-id"))]
    pub machine_id: String,
    /// Changes with every boot.
    #[cfg_attr(feature = "host", component(name = "boot-id"))]
    pub boot_id: String,
}

/// Online processors and total memory.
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
pub struct Hardware {
    /// `cpus`.
    #[cfg_attr(feature = "host", component(name = "cpus"))]
    pub cpus: u32,
    /// `memory-bytes`.
    #[cfg_attr(feature = "host", component(name = "memory-bytes"))]
    pub memory_bytes: u64,
}

/// A mounted file system, one that is mounted at boot, or both.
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
pub struct Mounted {
    /// As the kernel reports it. If it is not mounted, as in fstab. Empty: a masked unit prevents the mount.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: String,
    /// Mount point, absolute.
    #[cfg_attr(feature = "host", component(name = "target"))]
    pub target: String,
    /// As the kernel reports it: `fuse.glusterfs`, `nfs4`, `xfs`.
    #[cfg_attr(feature = "host", component(name = "fstype"))]
    pub fstype: String,
    /// As the kernel reports them. The kernel adds some options and omits others.
    #[cfg_attr(feature = "host", component(name = "options"))]
    pub options: Vec<String>,
    /// 0 if it is not mounted or has no size.
    #[cfg_attr(feature = "host", component(name = "size-bytes"))]
    pub size_bytes: u64,
    /// Free space for users other than root. 0 as above.
    #[cfg_attr(feature = "host", component(name = "free-bytes"))]
    pub free_bytes: u64,
    /// Mounted now. False: only defined.
    #[cfg_attr(feature = "host", component(name = "live"))]
    pub live: bool,
    /// Options at the next boot, as in fstab. None: it is not mounted then. If fstab names a mount point twice, systemd decides.
    #[cfg_attr(feature = "host", component(name = "fstab"))]
    pub fstab: Option<Vec<String>>,
    /// File that defines the mount at boot if it is not a line of fstab: a systemd unit. Arcus does not change it.
    #[cfg_attr(feature = "host", component(name = "boot-file"))]
    pub boot_file: Option<String>,
}

/// A disk or partition. `in-use`: mounted, partitioned, or used by LVM, md or swap.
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
pub struct BlockDevice {
    /// `path`.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// `size-bytes`.
    #[cfg_attr(feature = "host", component(name = "size-bytes"))]
    pub size_bytes: u64,
    /// `fstype`.
    #[cfg_attr(feature = "host", component(name = "fstype"))]
    pub fstype: Option<String>,
    /// `in-use`.
    #[cfg_attr(feature = "host", component(name = "in-use"))]
    pub in_use: bool,
}

/// A network interface. `addresses` are in CIDR notation.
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
pub struct NetworkInterface {
    /// `name`.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// `up`.
    #[cfg_attr(feature = "host", component(name = "up"))]
    pub up: bool,
    /// `mtu`.
    #[cfg_attr(feature = "host", component(name = "mtu"))]
    pub mtu: u32,
    /// `mac`.
    #[cfg_attr(feature = "host", component(name = "mac"))]
    pub mac: String,
    /// `addresses`.
    #[cfg_attr(feature = "host", component(name = "addresses"))]
    pub addresses: Vec<String>,
}

/// A route. `to` is in CIDR notation. `proto` is iproute2's name, for example `bird`.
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
pub struct Route {
    /// `to`.
    #[cfg_attr(feature = "host", component(name = "to"))]
    pub to: String,
    /// `via`.
    #[cfg_attr(feature = "host", component(name = "via"))]
    pub via: Option<String>,
    /// `dev`.
    #[cfg_attr(feature = "host", component(name = "dev"))]
    pub dev: String,
    /// `proto`.
    #[cfg_attr(feature = "host", component(name = "proto"))]
    pub proto: String,
}

/// A listening socket. `address` may be `*`. `process` is empty if it cannot be read.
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
pub struct Socket {
    /// `tcp`.
    #[cfg_attr(feature = "host", component(name = "tcp"))]
    pub tcp: bool,
    /// `address`.
    #[cfg_attr(feature = "host", component(name = "address"))]
    pub address: String,
    /// `port`.
    #[cfg_attr(feature = "host", component(name = "port"))]
    pub port: u16,
    /// `process`.
    #[cfg_attr(feature = "host", component(name = "process"))]
    pub process: String,
}

/// The node's clock.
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
pub struct Clock {
    /// Difference from the local machine's clock, corrected by half the round trip. Positive: the node is ahead.
    #[cfg_attr(feature = "host", component(name = "offset-ms"))]
    pub offset_ms: i64,
    /// Possible error of the difference: half the round trip.
    #[cfg_attr(feature = "host", component(name = "error-ms"))]
    pub error_ms: u32,
    /// The kernel reports that the clock is synchronised.
    #[cfg_attr(feature = "host", component(name = "synchronised"))]
    pub synchronised: bool,
}

/// A file's metadata and, if requested and permitted, its content.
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
pub struct FileFact {
    /// Permission bits, for example 0o644.
    #[cfg_attr(feature = "host", component(name = "mode"))]
    pub mode: u32,
    /// Name, or number if it has no name.
    #[cfg_attr(feature = "host", component(name = "owner"))]
    pub owner: String,
    /// Name, or number if it has no name.
    #[cfg_attr(feature = "host", component(name = "group"))]
    pub group: String,
    /// Size of the whole file.
    #[cfg_attr(feature = "host", component(name = "size-bytes"))]
    pub size_bytes: u64,
    /// SHA-256 in lower-case hex. Empty for files above 64 MiB, except artifacts that are as Arcus wrote them.
    #[cfg_attr(feature = "host", component(name = "sha256"))]
    pub sha256: String,
    /// The requested bytes, or fewer if the file is shorter.
    #[cfg_attr(feature = "host", component(name = "content"))]
    pub content: Vec<u8>,
}

/// What a change of a file runs into.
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
pub struct FileChange {
    /// Why the file cannot be changed or created, for example `it is immutable`.
    #[cfg_attr(feature = "host", component(name = "obstacle"))]
    pub obstacle: Option<String>,
    /// First symbolic link in the path.
    #[cfg_attr(feature = "host", component(name = "link"))]
    pub link: Option<String>,
    /// Template from which cloud-init writes the file at each boot. Change the template, too.
    #[cfg_attr(feature = "host", component(name = "template"))]
    pub template: Option<String>,
    /// Addresses, exports, mount points, units and ports (`443/tcp`) that the node has now because of the file, or of a file
    /// that it includes. Empty if only a part of it changes, or if Arcus wrote its content.
    #[cfg_attr(feature = "host", component(name = "provides"))]
    pub provides: Vec<String>,
}

/// A directory. `entries` is the number of names in it.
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
pub struct DirectoryFact {
    /// `mode`.
    #[cfg_attr(feature = "host", component(name = "mode"))]
    pub mode: u32,
    /// `owner`.
    #[cfg_attr(feature = "host", component(name = "owner"))]
    pub owner: String,
    /// `group`.
    #[cfg_attr(feature = "host", component(name = "group"))]
    pub group: String,
    /// `entries`.
    #[cfg_attr(feature = "host", component(name = "entries"))]
    pub entries: u64,
}

/// State of a systemd unit.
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
pub struct ServiceFact {
    /// Its state is `active`.
    #[cfg_attr(feature = "host", component(name = "active"))]
    pub active: bool,
    /// It starts at boot.
    #[cfg_attr(feature = "host", component(name = "enabled"))]
    pub enabled: bool,
    /// It is masked, so it cannot start.
    #[cfg_attr(feature = "host", component(name = "masked"))]
    pub masked: bool,
    /// A service step blocks it, so it cannot start.
    #[cfg_attr(feature = "host", component(name = "blocked"))]
    pub blocked: bool,
    /// Its state is `failed`.
    #[cfg_attr(feature = "host", component(name = "failed"))]
    pub failed: bool,
    /// Seconds since it became active. 0 if it is not active.
    #[cfg_attr(feature = "host", component(name = "since-s"))]
    pub since_s: u64,
    /// It runs, but its unit file or a file in `newer-than` changed after it started, or after Arcus last reloaded it.
    #[cfg_attr(feature = "host", component(name = "stale"))]
    pub stale: bool,
}

/// Result of a connection attempt.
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
pub enum Reachability {
    /// The connection was accepted.
    #[cfg_attr(feature = "host", component(name = "open"))]
    Open,
    /// The host answered that the port is closed.
    #[cfg_attr(feature = "host", component(name = "refused"))]
    Refused,
    /// No answer in time: the host is down, or a firewall drops the packets.
    #[cfg_attr(feature = "host", component(name = "silent"))]
    Silent,
}

impl Reachability {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Refused => "refused",
            Self::Silent => "silent",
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
            1 => Self::Refused,
            2 => Self::Silent,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// Result of comparing a file with its desired content.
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
pub enum FileMatch {
    /// `same`.
    #[cfg_attr(feature = "host", component(name = "same"))]
    Same,
    /// `differs`.
    #[cfg_attr(feature = "host", component(name = "differs"))]
    Differs,
    /// `absent`.
    #[cfg_attr(feature = "host", component(name = "absent"))]
    Absent,
}

impl FileMatch {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Same => "same",
            Self::Differs => "differs",
            Self::Absent => "absent",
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
            0 => Self::Same,
            1 => Self::Differs,
            2 => Self::Absent,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// A VRRP advertisement.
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
pub struct Vrrp {
    /// `source`.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: String,
    /// `router-id`.
    #[cfg_attr(feature = "host", component(name = "router-id"))]
    pub router_id: u8,
    /// `priority`.
    #[cfg_attr(feature = "host", component(name = "priority"))]
    pub priority: u8,
}

/// A job. `status` is set when it has ended. Times are seconds since 1970 by the node's clock.
/// `tail` is the last 4 KiB of its output, both streams.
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
pub struct JobFact {
    /// `running`.
    #[cfg_attr(feature = "host", component(name = "running"))]
    pub running: bool,
    /// `status`.
    #[cfg_attr(feature = "host", component(name = "status"))]
    pub status: Option<i32>,
    /// `started-s`.
    #[cfg_attr(feature = "host", component(name = "started-s"))]
    pub started_s: u64,
    /// `tail`.
    #[cfg_attr(feature = "host", component(name = "tail"))]
    pub tail: Vec<u8>,
}

/// A process with open files. `unit` is its systemd unit.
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
pub struct FileUser {
    /// `pid`.
    #[cfg_attr(feature = "host", component(name = "pid"))]
    pub pid: u32,
    /// `command`.
    #[cfg_attr(feature = "host", component(name = "command"))]
    pub command: String,
    /// `unit`.
    #[cfg_attr(feature = "host", component(name = "unit"))]
    pub unit: Option<String>,
    /// `writing`.
    #[cfg_attr(feature = "host", component(name = "writing"))]
    pub writing: bool,
}

/// Result of a command.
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
pub struct Output {
    /// Exit status. If a signal ended the command: 128 and the signal's number.
    #[cfg_attr(feature = "host", component(name = "status"))]
    pub status: i32,
    /// Standard output, at most 64 KiB unless the manifest allows more.
    #[cfg_attr(feature = "host", component(name = "stdout"))]
    pub stdout: Vec<u8>,
    /// Standard error, with the same limit.
    #[cfg_attr(feature = "host", component(name = "stderr"))]
    pub stderr: Vec<u8>,
    /// At least one stream was longer.
    #[cfg_attr(feature = "host", component(name = "truncated"))]
    pub truncated: bool,
}

/// The result of a probe. Each probe has the case of the same name.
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
    component(variant)
)]
pub enum Fact {
    /// Distribution, kernel, host name and ids.
    #[cfg_attr(feature = "host", component(name = "os"))]
    Os(crate::facts::Os),
    /// Processors and memory.
    #[cfg_attr(feature = "host", component(name = "hardware"))]
    Hardware(crate::facts::Hardware),
    /// Mounted file systems in the kernel's order, then others that are defined for the next boot.
    #[cfg_attr(feature = "host", component(name = "mounts"))]
    Mounts(Vec<crate::facts::Mounted>),
    /// All block devices.
    #[cfg_attr(feature = "host", component(name = "block-devices"))]
    BlockDevices(Vec<crate::facts::BlockDevice>),
    /// All interfaces, with the loopback interface.
    #[cfg_attr(feature = "host", component(name = "interfaces"))]
    Interfaces(Vec<crate::facts::NetworkInterface>),
    /// Routes of the main table.
    #[cfg_attr(feature = "host", component(name = "routes"))]
    Routes(Vec<crate::facts::Route>),
    /// Listening sockets.
    #[cfg_attr(feature = "host", component(name = "sockets"))]
    Sockets(Vec<crate::facts::Socket>),
    /// The node's clock.
    #[cfg_attr(feature = "host", component(name = "clock"))]
    Clock(crate::facts::Clock),
    /// None: the file does not exist.
    #[cfg_attr(feature = "host", component(name = "file"))]
    File(Option<crate::facts::FileFact>),
    /// Result of the comparison.
    #[cfg_attr(feature = "host", component(name = "file-is"))]
    FileIs(crate::facts::FileMatch),
    /// What prevents the change, and what others would lose.
    #[cfg_attr(feature = "host", component(name = "file-change"))]
    FileChange(crate::facts::FileChange),
    /// None: the directory does not exist.
    #[cfg_attr(feature = "host", component(name = "directory"))]
    Directory(Option<crate::facts::DirectoryFact>),
    /// Installed version. None: not installed.
    #[cfg_attr(feature = "host", component(name = "package"))]
    Package(Option<String>),
    /// None: systemd does not know the unit.
    #[cfg_attr(feature = "host", component(name = "service"))]
    Service(Option<crate::facts::ServiceFact>),
    /// Whether the module is loaded or built in.
    #[cfg_attr(feature = "host", component(name = "kernel-module"))]
    KernelModule(bool),
    /// Value. None: the kernel does not have this key.
    #[cfg_attr(feature = "host", component(name = "sysctl"))]
    Sysctl(Option<String>),
    /// MAC address. None: no machine answers.
    #[cfg_attr(feature = "host", component(name = "neighbour"))]
    Neighbour(Option<String>),
    /// Each router once.
    #[cfg_attr(feature = "host", component(name = "vrrp-heard"))]
    VrrpHeard(Vec<crate::facts::Vrrp>),
    /// Result of the connection.
    #[cfg_attr(feature = "host", component(name = "reach"))]
    Reach(crate::facts::Reachability),
    /// None: the job never ran on this node.
    #[cfg_attr(feature = "host", component(name = "job"))]
    Job(Option<crate::facts::JobFact>),
    /// Empty: no process has open files there.
    #[cfg_attr(feature = "host", component(name = "open-files"))]
    OpenFiles(Vec<crate::facts::FileUser>),
    /// Output and exit status.
    #[cfg_attr(feature = "host", component(name = "query"))]
    Query(crate::facts::Output),
    /// The last line that sets the parameter, or one that keeps the module from loading. None: there is no such line.
    #[cfg_attr(feature = "host", component(name = "at-boot"))]
    AtBoot(Option<crate::facts::BootLine>),
    /// For each object, a JSON array with the values of the requested fields. An absent field is `null`.
    #[cfg_attr(feature = "host", component(name = "objects"))]
    Objects(Vec<String>),
}

impl Fact {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Os(_) => "os",
            Self::Hardware(_) => "hardware",
            Self::Mounts(_) => "mounts",
            Self::BlockDevices(_) => "block-devices",
            Self::Interfaces(_) => "interfaces",
            Self::Routes(_) => "routes",
            Self::Sockets(_) => "sockets",
            Self::Clock(_) => "clock",
            Self::File(_) => "file",
            Self::FileIs(_) => "file-is",
            Self::FileChange(_) => "file-change",
            Self::Directory(_) => "directory",
            Self::Package(_) => "package",
            Self::Service(_) => "service",
            Self::KernelModule(_) => "kernel-module",
            Self::Sysctl(_) => "sysctl",
            Self::Neighbour(_) => "neighbour",
            Self::VrrpHeard(_) => "vrrp-heard",
            Self::Reach(_) => "reach",
            Self::Job(_) => "job",
            Self::OpenFiles(_) => "open-files",
            Self::Query(_) => "query",
            Self::AtBoot(_) => "at-boot",
            Self::Objects(_) => "objects",
        }
    }
}

/// Answer to the request at the same position.
pub type Answer = Result<crate::facts::Fact, crate::types::Problem>;
