//! One machine of the fake cluster. Tests can read and change its whole state.

use arcus_contract::actions::Mount;
use arcus_contract::facts::{
    BlockDevice, Clock, FileUser, Hardware, JobFact, Mounted, NetworkInterface, Os, Route, Socket,
    Vrrp,
};
use std::collections::{BTreeMap, BTreeSet};

/// A machine. Tests and simulations may change all fields. Times are seconds of the world's clock.
#[derive(Debug, Clone, PartialEq)]
pub struct Machine {
    /// False: every probe returns `node.unreachable`.
    pub reachable: bool,
    /// True: every probe returns `node.conflict`, as after an earlier plan with a problem of this node.
    pub has_conflict: bool,
    /// The operating system. Default: Debian 12.
    pub os: Os,
    /// CPUs and memory.
    pub hardware: Hardware,
    /// Installed packages with their versions.
    pub packages: BTreeMap<String, String>,
    /// Files on the machine's own disk, by absolute path. To go through mounts, use [`crate::fake::World::read`] and
    /// `write`.
    pub files: BTreeMap<String, Document>,
    /// Directories on the machine's own disk, with mode, owner and group.
    pub directories: BTreeMap<String, (u32, String, String)>,
    /// systemd units by full name.
    pub units: BTreeMap<String, Unit>,
    /// Active mounts and lines of fstab.
    pub mounts: Vec<Mounted>,
    /// Block devices.
    pub block_devices: Vec<BlockDevice>,
    /// Network interfaces.
    pub interfaces: Vec<NetworkInterface>,
    /// Routes.
    pub routes: Vec<Route>,
    /// Listening sockets.
    pub sockets: Vec<Socket>,
    /// The difference to the local machine's clock.
    pub clock: Clock,
    /// Loaded kernel modules.
    pub modules: BTreeSet<String>,
    /// Kernel settings.
    pub sysctls: BTreeMap<String, String>,
    /// MAC addresses of other machines on the network segment, by IP address.
    pub neighbours: BTreeMap<String, String>,
    /// VRRP routers outside the cluster, by the interface that receives them.
    pub heard: BTreeMap<String, Vec<Vrrp>>,
    /// Jobs by the id of their step.
    pub jobs: BTreeMap<String, JobFact>,
    /// Processes with open files, by directory.
    pub open_files: BTreeMap<String, Vec<FileUser>>,
    /// Free use for simulations.
    pub memory: BTreeMap<String, String>,
}

/// A file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// The content.
    pub content: Vec<u8>,
    /// Permission bits.
    pub mode: u32,
    /// User.
    pub owner: String,
    /// Group.
    pub group: String,
    /// Time of the last change.
    pub changed: u64,
}

/// A systemd unit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Unit {
    /// It is running.
    pub active: bool,
    /// It starts at boot.
    pub enabled: bool,
    /// The operator masked it.
    pub masked: bool,
    /// A service step prevents its start.
    pub blocked: bool,
    /// Its last start failed.
    pub failed: bool,
    /// Time of the last start or reload.
    pub started: u64,
    /// Number of starts.
    pub starts: u32,
    /// Files that it reads when it starts, whatever the plugin names in `newer-than`.
    pub reads: Vec<String>,
    /// Content of these files at the last start: its current configuration.
    pub loaded: BTreeMap<String, Vec<u8>>,
}

impl Machine {
    pub(super) fn new(name: &str, address: &str, place: usize) -> Self {
        let mac = format!("02:00:00:00:{:02x}:{:02x}", place / 256, place % 256);
        let length = if address.contains(':') { 64 } else { 24 };
        let interface = |name: &str, mac: &str, cidr: String| NetworkInterface {
            name: name.into(),
            up: true,
            mtu: 1500,
            mac: mac.into(),
            addresses: vec![cidr],
        };
        let directory = |path: &&str| {
            (
                (*path).to_owned(),
                (0o755, "root".to_owned(), "root".to_owned()),
            )
        };
        Machine {
            reachable: true,
            has_conflict: false,
            os: Os {
                id: "debian".into(),
                version: "12".into(),
                like: vec![],
                kernel: "6.1.0-18-amd64".into(),
                arch: "x86_64".into(),
                hostname: name.into(),
                machine_id: format!("{place:032x}"),
                boot_id: format!("00000000-0000-4000-8000-{place:012x}"),
            },
            hardware: Hardware {
                cpus: 16,
                memory_bytes: 64 << 30,
            },
            packages: BTreeMap::new(),
            files: BTreeMap::new(),
            directories: DIRECTORIES.iter().map(directory).collect(),
            units: BTreeMap::new(),
            mounts: vec![Mounted {
                source: "/dev/vda1".into(),
                target: "/".into(),
                fstype: "ext4".into(),
                options: vec!["rw".into(), "relatime".into()],
                size_bytes: 500 << 30,
                free_bytes: 450 << 30,
                live: true,
                fstab: Some(vec!["defaults".into()]),
                boot_file: None,
            }],
            block_devices: vec![BlockDevice {
                path: "/dev/vda".into(),
                size_bytes: 500 << 30,
                fstype: None,
                in_use: true,
            }],
            interfaces: vec![
                interface("lo", "00:00:00:00:00:00", "127.0.0.1/8".into()),
                interface("eth0", &mac, format!("{address}/{length}")),
            ],
            routes: vec![],
            sockets: vec![Socket {
                tcp: true,
                address: "*".into(),
                port: 22,
                process: "sshd".into(),
            }],
            clock: Clock {
                offset_ms: 0,
                error_ms: 1,
                synchronised: true,
            },
            modules: BTreeSet::new(),
            sysctls: BTreeMap::from([("net.ipv4.ip_forward".into(), "0".into())]),
            neighbours: BTreeMap::new(),
            heard: BTreeMap::new(),
            jobs: BTreeMap::new(),
            open_files: BTreeMap::new(),
            memory: BTreeMap::new(),
        }
    }

    /// The unit with this name. Creates it, stopped and without files, if it does not exist.
    pub fn unit(&mut self, name: &str) -> &mut Unit {
        self.units.entry(name.to_owned()).or_default()
    }

    /// True if the unit is running.
    pub fn runs(&self, unit: &str) -> bool {
        self.units.get(unit).is_some_and(|unit| unit.active)
    }

    /// Content of this file when the running unit started. `None`: the unit is stopped, or did not read this file.
    pub fn runs_with(&self, unit: &str, path: &str) -> Option<String> {
        let unit = self.units.get(unit).filter(|unit| unit.active)?;
        unit.loaded
            .get(path)
            .map(|content| String::from_utf8_lossy(content).into_owned())
    }

    /// True if an interface has this address.
    pub fn has_address(&self, address: &str) -> bool {
        use crate::Interfaces;
        self.interfaces.with_address(address).is_some()
    }

    /// Adds a listening TCP socket, unless it exists.
    pub fn listen(&mut self, port: u16, process: &str) {
        let socket = Socket {
            tcp: true,
            address: "*".into(),
            port,
            process: process.into(),
        };
        if !self.sockets.contains(&socket) {
            self.sockets.push(socket);
        }
    }

    /// The path on the machine's own disk, if `path` is below a bind mount.
    pub(super) fn resolve_bind(&self, path: &str) -> Option<String> {
        let mount = self
            .mounted_above(path)
            .filter(|mount| mount.options.iter().any(|option| option == "bind"))?;
        Some(format!("{}{}", mount.source, &path[mount.target.len()..]))
    }

    /// The mount that contains this path, except the root file system.
    pub(super) fn mounted_above(&self, path: &str) -> Option<&Mounted> {
        let above = |target: &str| {
            path == target
                || path
                    .strip_prefix(target)
                    .is_some_and(|rest| rest.starts_with('/'))
        };
        let live = self
            .mounts
            .iter()
            .filter(|mount| mount.live && mount.target != "/" && above(&mount.target));
        live.max_by_key(|mount| mount.target.len())
    }

    pub(super) fn mount(&mut self, wanted: &Mount) {
        let is_same =
            |it: &&Mounted| it.live && it.target == wanted.target && it.source == wanted.source;
        // New options reach only fstab, until the next mount.
        let present = self.mounts.iter().find(is_same).filter(|_| wanted.live);
        let options = present.map_or_else(|| shown_options(wanted), |it| it.options.clone());
        self.unmount(&wanted.target);
        if !wanted.live && !wanted.persist {
            return;
        }
        self.mounts.push(Mounted {
            source: wanted.source.clone(),
            target: wanted.target.clone(),
            fstype: wanted.fstype.clone(),
            options,
            size_bytes: if wanted.live { 100 << 30 } else { 0 },
            free_bytes: if wanted.live { 90 << 30 } else { 0 },
            live: wanted.live,
            fstab: wanted.persist.then(|| wanted.options.clone()),
            boot_file: None,
        });
    }

    pub(super) fn unmount(&mut self, target: &str) {
        self.mounts.retain(|mount| mount.target != target);
    }
}

/// The options that the kernel shows. It never gets those of fstab's readers, nor those of a client of FUSE.
fn shown_options(wanted: &Mount) -> Vec<String> {
    let is_fuse =
        wanted.fstype.starts_with("fuse") || ["glusterfs", "moosefs"].contains(&&*wanted.fstype);
    let of_fstab = [
        "defaults", "ro", "rw", "_netdev", "auto", "noauto", "nofail", "bg", "fg",
    ];
    let is_shown =
        |it: &&String| !is_fuse && !it.starts_with("x-") && !of_fstab.contains(&it.as_str());
    let access = if wanted.options.iter().any(|it| it == "ro") {
        "ro"
    } else {
        "rw"
    };
    let others = wanted.options.iter().filter(is_shown).cloned();
    [access.to_owned()].into_iter().chain(others).collect()
}

/// Directories of a bare Debian in which plugins create files.
const DIRECTORIES: [&str; 24] = [
    "/",
    "/etc",
    "/etc/systemd",
    "/etc/systemd/system",
    "/etc/sysctl.d",
    "/etc/modules-load.d",
    "/etc/default",
    "/etc/cron.d",
    "/etc/logrotate.d",
    "/var",
    "/var/lib",
    "/var/log",
    "/run",
    "/usr",
    "/usr/local",
    "/usr/local/bin",
    "/usr/local/sbin",
    "/usr/lib",
    "/opt",
    "/srv",
    "/mnt",
    "/root",
    "/tmp",
    "/home",
];
