//! The root file system that all nodes share: Debian 12 from `mmdebstrap`, cached as an archive.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::clusterfile::NodeSpec;
use crate::system::System;
use crate::world::run;

const MAX_AGE: Duration = Duration::from_secs(3 * 24 * 3600);
pub(crate) const SUITE: &str = "bookworm";

/// Packages that every node has. Software that Arcus installs must not be here.
const INSTALLED: &[&str] = &[
    "systemd",
    "systemd-sysv",
    "dbus",
    "openssh-server",
    "sudo",
    "iproute2",
    "procps",
    "kmod",
    "ca-certificates",
    "iputils-ping",
    "iputils-arping",
    "rsync",
    "netbase",
    "attr",
    "e2fsprogs",
    "curl",
    "perl",
    "python3",
    // Dependencies of packages in the repository. Usual servers have them, and this saves time in every test.
    "python3-prettytable",
    "python3-requests",
    "python3-jwt",
    "libicu72",
    "libxml2",
    "libglib2.0-0",
    "shared-mime-info",
    "xdg-user-dirs",
    "libsnmp40",
    "libnl-genl-3-200",
    "libnftnl11",
    "xfsprogs",
    "liburcu8",
    "libpci3",
    "libsensors5",
    // For the stand-ins: database, BGP, etcd, and the HTTP server of busybox.
    "mariadb-server",
    "bird2",
    "etcd-server",
    "etcd-client",
    "busybox",
];

/// Packages that nodes can install. The repository has these and their dependencies.
const REPOSITORY: &[&str] = &[
    "glusterfs-server",
    "glusterfs-client",
    "keepalived",
    "jq",
    "chrony",
    "restic",
    // Stores the backups.
    "rclone",
    // For third-party plugins: MooseFS, and the programs that connect pods.
    "moosefs-master",
    "moosefs-metalogger",
    "moosefs-chunkserver",
    "moosefs-client",
    "moosefs-cli",
    "containernetworking-plugins",
    "containerd",
    "iptables",
    "nftables",
    // What operators run: firewalls, a load balancer and a proxy.
    "firewalld",
    "ufw",
    "haproxy",
    "tinyproxy",
];

/// What [`System::Cloud`] has in addition.
const CLOUD_IMAGE: &[&str] = &[
    "cloud-init",
    "gawk",
    "mount",
    "netplan.io",
    "network-manager",
    "rust-coreutils",
    "sudo-rs",
    "systemd-resolved",
];

/// Tools to build and install RPM packages. Only nodes like CentOS 7 have them.
const RPM_TOOLS: &[&str] = &["dnf", "rpm", "createrepo-c"];

const PREPARE: &str = include_str!("../base/prepare.sh");
const EL7: &str = include_str!("../base/el7.sh");
const KUBERNETES: &str = include_str!("../base/kubernetes.sh");
const DEBIAN_13: &str = include_str!("../base/debian-13.sh");
const CLOUD: &str = include_str!("../base/cloud.sh");
const VM: &str = include_str!("../base/vm.sh");
const CONTAINERS: &str = include_str!("../base/containers.sh");
const KUBE_ROUTER: &str = include_str!("../../standins/lib/kube-router.py");
const PROVISIONER: &str = include_str!("../../standins/lib/local-path-provisioner.sh");

/// The root file system below all nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Base {
    root: PathBuf,
    /// Layers with the differences of other systems. Those of later Debians and of virtual machines are whole systems.
    #[serde(default)]
    layers: BTreeMap<System, PathBuf>,
}

impl Base {
    /// The folder of the base. It is never changed.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The overlay's lower folders for this system, with the topmost first.
    pub(crate) fn below(&self, system: System) -> Result<OsString> {
        if matches!(system, System::Debian13 | System::Cloud | System::Vm) {
            return Ok(self.layer(system)?.into());
        }
        let mut folders = OsString::new();
        if system != System::Debian12 {
            folders.push(self.layer(system)?);
            folders.push(":");
        }
        folders.push(&self.root);
        Ok(folders)
    }

    /// The folder of the layer for this system.
    pub fn layer(&self, system: System) -> Result<&Path> {
        self.layers
            .get(&system)
            .map(PathBuf::as_path)
            .with_context(|| format!("{system:?} needs a base from `Base::with`"))
    }

    /// The cache: `$ARCUS_LAB_CACHE`, `$XDG_CACHE_HOME/arcus-lab` or `~/.cache/arcus-lab`.
    pub fn cache_dir() -> PathBuf {
        crate::cache::folder()
    }

    /// The digest of everything that the base is built from. It names the archive in the cache.
    pub fn digest() -> String {
        digest_of(&[
            SUITE,
            &INSTALLED.join(" "),
            &REPOSITORY.join(" "),
            &RPM_TOOLS.join(" "),
            PREPARE,
        ])
    }

    /// Takes the base from the cache, or builds it, which takes some minutes.
    pub fn ensure(say: &mut dyn FnMut(&str)) -> Result<Self> {
        let root = cached("base", &Self::digest(), "the nodes' base", Self::build, say)?;
        Ok(Self {
            root,
            layers: BTreeMap::new(),
        })
    }

    /// The base with the layers that these nodes need.
    pub fn ensure_for(nodes: &[NodeSpec], say: &mut dyn FnMut(&str)) -> Result<Self> {
        nodes
            .iter()
            .try_fold(Self::ensure(say)?, |base, node| base.with(node.system, say))
    }

    /// Adds the layer for another system. It is built from the base.
    pub fn with(mut self, system: System, say: &mut dyn FnMut(&str)) -> Result<Self> {
        let kubernetes = with_conda(KUBERNETES)
            .replace("LOCAL_PATH_PROVISIONER", PROVISIONER.trim_end())
            .replace("POLICY_CONTROLLER", KUBE_ROUTER.trim_end());
        let (kind, script, what) = match system {
            System::Debian12 => return Ok(self),
            System::El7 => ("el7", EL7, "the layer for nodes like CentOS 7"),
            System::Kubernetes => ("kubernetes", &*kubernetes, "the layer with Kubernetes"),
            System::Vm => {
                crate::install(&["fdisk"], say)?;
                qemu(say)?;
                ("vm", VM, "the system of virtual machines")
            }
            System::Debian13 => {
                // It has the packages and images.
                self = self.with(System::Kubernetes, say)?;
                ("debian-13", DEBIAN_13, "the base with Debian 13")
            }
            System::Cloud => {
                self = self.with(System::Kubernetes, say)?;
                ("cloud", &*format!("{DEBIAN_13}{CLOUD}"), "the cloud image")
            }
        };
        if !self.layers.contains_key(&system) {
            let script = script.replace("\nCONTAINERS\n", &format!("\n{CONTAINERS}"));
            let digest = digest_of(&[&Self::digest(), &script]);
            let build = |archive: &Path| match system {
                System::Debian13 => self.build_later("trixie", &[], &script, archive),
                System::Cloud => self.build_later("forky", CLOUD_IMAGE, &script, archive),
                System::Vm => self.build_vm(&script, archive),
                _ => self.build_layer(&script, archive),
            };
            let layer = cached(kind, &digest, what, build, say)?;
            self.layers.insert(system, layer);
        }
        Ok(self)
    }

    fn build_layer(&self, script: &str, archive: &Path) -> Result<()> {
        let part = part_of(archive);
        let mut command = Command::new("unshare");
        command
            .args(["-m", "--propagation", "private", "bash", "-c", script])
            .arg("layer")
            .arg(&self.root)
            .arg(&part)
            .args(mirror());
        write_archive(&mut command, &part, archive).context("building the layer")
    }

    fn build(archive: &Path) -> Result<()> {
        prepared(mmdebstrap(INSTALLED), SUITE, &[PREPARE], archive)
    }

    /// What Debian's installer installs with only the task "SSH server", without a boot loader.
    fn build_vm(&self, script: &str, archive: &Path) -> Result<()> {
        let mut command = mmdebstrap(&[
            "linux-image-amd64",
            "apparmor",
            "dbus",
            "libpam-systemd",
            "openssh-server",
            "sudo",
        ]);
        command.arg("--variant=important");
        command.env("LAB_BASE", &self.root);
        prepared(command, SUITE, &[script], archive)
    }

    /// A later Debian with these further packages.
    fn build_later(&self, suite: &str, more: &[&str], script: &str, archive: &Path) -> Result<()> {
        // Libraries have other names there.
        let programs = INSTALLED.iter().filter(|name| !name.starts_with("lib"));
        let mut command = mmdebstrap(&Vec::from_iter(programs.chain(more).copied()));
        if suite == "forky" {
            // Its index expires after a week, and a mirror can be older. The signature is still checked.
            command.arg("--aptopt=Acquire::Check-Valid-Until \"false\"");
        }
        command.env("LAB_BASE", &self.root);
        prepared(command, suite, &[PREPARE, script], archive)
    }
}

/// The folder with Debian 13's QEMU and its libraries. In Debian 12's, a kernel can lock up when it patches its own code.
pub(crate) fn qemu(say: &mut dyn FnMut(&str)) -> Result<PathBuf> {
    let build = |archive: &Path| {
        let mut command = mmdebstrap(&["qemu-system-x86"]);
        command.arg("--variant=extract");
        bootstrap(command, "trixie", archive)
    };
    cached("qemu", "trixie", "the folder with QEMU", build, say)
}

/// The program of MinIO.
pub(crate) fn minio() -> Result<PathBuf> {
    let script = with_conda(include_str!("../base/minio.sh"));
    let build = |archive: &Path| {
        let part = part_of(archive);
        write_archive(
            Command::new("bash")
                .args(["-c", &script, "minio"])
                .arg(&part),
            &part,
            archive,
        )
    };
    let say = &mut |line: &str| eprintln!("{line}");
    Ok(cached(
        "minio",
        &digest_of(&[&script]),
        "the folder with MinIO",
        build,
        say,
    )?
    .join("minio"))
}

fn with_conda(script: &str) -> String {
    // Its first line is for ShellCheck.
    let (_, conda) = include_str!("../base/conda.sh")
        .split_once('\n')
        .unwrap_or_default();
    script.replace("\nCONDA\n", &format!("\n{conda}"))
}

/// Writes the archive of a system that these scripts have prepared.
fn prepared(mut command: Command, suite: &str, scripts: &[&str], archive: &Path) -> Result<()> {
    let hooks = tempfile::Builder::new()
        .prefix("arcus-lab-prepare")
        .tempdir()?;
    for (number, text) in scripts.iter().enumerate() {
        let script = hooks.path().join(number.to_string());
        fs::write(&script, text)?;
        Command::new("chmod").arg("755").arg(&script).status()?;
        command.arg(format!("--customize-hook={}", script.display()));
    }
    let mut repository = REPOSITORY.to_vec();
    // Debian testing lacks it, and the server for backups is never such a node.
    repository.retain(|name| (suite, *name) != ("forky", "rclone"));
    command
        .env("LAB_REPO_PACKAGES", repository.join(" "))
        .env("LAB_RPM_TOOLS", RPM_TOOLS.join(" "));
    bootstrap(command, suite, archive)
}

/// A command that builds a minimal Debian with these packages.
pub(crate) fn mmdebstrap(packages: &[&str]) -> Command {
    let mut command = Command::new("mmdebstrap");
    command
        .args(["--quiet", "--mode=root", "--variant=apt"])
        .arg(format!("--include={}", packages.join(",")))
        .args([
            "--aptopt=Acquire::Languages \"none\"",
            "--dpkgopt=force-unsafe-io",
            "--dpkgopt=path-exclude=/usr/share/doc/*",
            "--dpkgopt=path-exclude=/usr/share/man/*",
            "--dpkgopt=path-exclude=/usr/share/locale/*",
        ])
        .env("DEBIAN_FRONTEND", "noninteractive");
    command
}

/// Writes the archive with a command of [`mmdebstrap`].
pub(crate) fn bootstrap(mut command: Command, suite: &str, archive: &Path) -> Result<()> {
    let part = part_of(archive);
    command.arg(suite).arg(&part);
    if let Some(mirror) = mirror() {
        command.arg(mirror);
    }
    if memory_available() > 4 << 30 && Path::new("/dev/shm").is_dir() {
        // Packages sync often, so a disk takes three times as long as memory.
        command.env("TMPDIR", "/dev/shm");
    }
    write_archive(&mut command, &part, archive).context("building a base")
}

/// Runs a command that writes `part`. The archive gets its name only when it is complete.
fn write_archive(command: &mut Command, part: &Path, archive: &Path) -> Result<()> {
    if let Err(error) = run(command, None) {
        let _ = fs::remove_file(part);
        return Err(error);
    }
    fs::rename(part, archive)?;
    Ok(())
}

/// The name of an archive while it is written.
fn part_of(archive: &Path) -> PathBuf {
    let name = archive.file_name().unwrap_or_default().to_string_lossy();
    archive.with_file_name(format!("part-{name}"))
}

pub(crate) fn digest_of(parts: &[&str]) -> String {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update(part.as_bytes());
        digest.update([0]);
    }
    hex::encode(&digest.finalize()[..8])
}

/// A folder of the cache, unpacked from its archive. `build` creates the archive if it does not exist.
pub(crate) fn cached(
    kind: &str,
    digest: &str,
    what: &str,
    build: impl FnOnce(&Path) -> Result<()>,
    say: &mut dyn FnMut(&str),
) -> Result<PathBuf> {
    let cache = Base::cache_dir();
    fs::create_dir_all(&cache).with_context(|| format!("creating {}", cache.display()))?;
    // Several test programs may need it at once: the first builds, the others wait.
    let lock =
        File::create(cache.join(format!("{kind}.lock"))).context("creating the cache's lock")?;
    lock.lock().context("locking the cache")?;
    let root = cache.join(format!("{kind}-{digest}"));
    if !root.is_dir() {
        let archive = cache.join(format!("{kind}-{digest}.tar.zst"));
        if !archive.is_file() {
            let began = Instant::now();
            say(&format!(
                "lab: building {what} in {} (once)",
                cache.display()
            ));
            build(&archive)?;
            say(&format!(
                "lab: {kind} built in {:.1} s",
                began.elapsed().as_secs_f32()
            ));
        }
        let began = Instant::now();
        unpack(&archive, &root)?;
        say(&format!(
            "lab: {kind} unpacked in {:.1} s",
            began.elapsed().as_secs_f32()
        ));
        remove_old_versions(&cache, kind, digest);
    }
    Ok(root)
}

fn unpack(archive: &Path, root: &Path) -> Result<()> {
    let part = root.with_extension("part");
    if part.exists() {
        fs::remove_dir_all(&part)?;
    }
    fs::create_dir(&part)?;
    let mut tar = Command::new("tar");
    tar.args([
        "--extract",
        "--zstd",
        "--numeric-owner",
        "--preserve-permissions",
        "--xattrs",
        "--xattrs-include=*",
        "--exclude=./dev/*",
    ])
    .arg("--file")
    .arg(archive)
    .arg("--directory")
    .arg(&part);
    run(&mut tar, None).with_context(|| format!("unpacking {}", archive.display()))?;
    fs::rename(&part, root)?;
    Ok(())
}

/// Removes unused versions, which take 0.5 GB each. Another checkout may still use recent ones.
fn remove_old_versions(cache: &Path, kind: &str, digest: &str) {
    for entry in fs::read_dir(cache).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let old = entry
            .metadata()
            .and_then(|meta| meta.modified())
            .is_ok_and(|time| time.elapsed().is_ok_and(|age| age > MAX_AGE));
        if name.starts_with(&format!("{kind}-")) && !name.contains(digest) && old {
            let _ = if entry.path().is_dir() {
                fs::remove_dir_all(entry.path())
            } else {
                fs::remove_file(entry.path())
            };
        }
    }
}

/// `$ARCUS_LAB_MIRROR`, or the mirror of this machine, or mmdebstrap's default.
fn mirror() -> Option<String> {
    if let Ok(mirror) = std::env::var("ARCUS_LAB_MIRROR") {
        return Some(mirror);
    }
    let output = Command::new("apt-get")
        .args([
            "indextargets",
            "--format",
            "$(CODENAME) $(COMPONENT) $(SITE)",
        ])
        .output()
        .ok()?;
    let wanted = format!("{SUITE} main ");
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .find_map(|line| line.strip_prefix(&wanted).map(str::to_owned))
}

pub(crate) fn memory_available() -> u64 {
    let info = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let line = info
        .lines()
        .find_map(|line| line.strip_prefix("MemAvailable:"));
    line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok())
        .unwrap_or(0)
        << 10
}
