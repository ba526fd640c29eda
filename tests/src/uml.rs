//! Nodes with their own kernel (user-mode Linux) in the lab's network, for NFS servers.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use arcus_lab::{Base, System, World, standins_dir, wait_until};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustix::thread::{CpuSet, sched_getaffinity};
use sha2::{Digest, Sha256};

use crate::Running;

const RECIPE: &str = include_str!("uml/image.sh");
/// Shell command that installs the NFS server and client from a prepared archive.
pub const INSTALL_NFS: &str = "tar -C / -xf /srv/nfs-server.tar && systemctl daemon-reload";
/// Maximum time until all nodes answer by SSH. Two nodes take 16 s on two idle cores.
const BOOT_LIMIT: Duration = Duration::from_secs(240);

/// The disk image of these nodes. It depends on its recipe, the lab's base and the stand-ins.
#[derive(Debug)]
pub struct Image {
    path: PathBuf,
    host_key: String,
    /// Memory of each node.
    memory: &'static str,
}

impl Image {
    /// Takes it from the cache, or builds it.
    ///
    /// # Errors
    /// If it cannot be built, or user-mode Linux is missing. Tests must fail then, not be skipped.
    pub fn ensure() -> Result<Self> {
        Self::ensure_for(System::Debian12, "uml", "512M")
    }

    /// The same for nodes that can install Kubernetes.
    ///
    /// # Errors
    /// As [`Image::ensure`].
    pub fn ensure_with_kubernetes() -> Result<Self> {
        Self::ensure_for(System::Kubernetes, "uml+kubernetes", "2G")
    }

    /// `kind`: the beginning of its name in the cache.
    fn ensure_for(system: System, kind: &str, memory: &'static str) -> Result<Self> {
        let say = &mut |line: &str| eprintln!("{line}");
        arcus_lab::ensure_packages(say)?;
        let base = Base::ensure(say)?.with(system, say)?;
        let layer = match system {
            System::Debian12 => None,
            _ => Some(base.layer(system)?),
        };
        let mut digest = Sha256::new();
        digest.update(RECIPE);
        digest.update(Base::digest());
        if let Some(name) = layer.and_then(Path::file_name) {
            digest.update(name.as_encoded_bytes());
        }
        contents(&standins_dir(), &mut digest)?;
        let name = hex::encode(&digest.finalize()[..8]);
        let cache = Base::cache_dir();
        // Several test programs may need it at once: the first builds, the others wait.
        let lock = File::create(cache.join("uml-lock")).context("creating the cache's lock")?;
        lock.lock().context("locking the cache")?;
        let path = cache.join(format!("{kind}-{name}.img"));
        if !path.is_file() {
            let mut command = Command::new("unshare");
            command
                .args([
                    "-m",
                    "--propagation",
                    "private",
                    "bash",
                    "-c",
                    RECIPE,
                    "image",
                ])
                .arg(base.root())
                .arg(&path)
                .arg(standins_dir())
                .args(layer);
            Running::start("building the disk".into(), &mut command)?
                .end(Duration::from_secs(300))?
                .code(0)?;
            let _ = fs::remove_dir(path.with_extension("img.work"));
            remove_old_images(&cache, kind, &name);
        }
        let host_key =
            fs::read_to_string(format!("{}.pub", path.display())).context("the disk's host key")?;
        Ok(Self {
            path,
            host_key: host_key.trim().to_owned(),
            memory,
        })
    }
}

/// Removes images of older recipes, which take 1 GB each. A running node keeps its open image.
fn remove_old_images(cache: &Path, kind: &str, name: &str) {
    for entry in fs::read_dir(cache).into_iter().flatten().flatten() {
        let file = entry.file_name();
        let file = file.to_string_lossy();
        if file.starts_with(&format!("{kind}-")) && file.contains(".img") && !file.contains(name) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// Adds names and contents of all files in a folder to the digest, in a fixed order.
fn contents(folder: &Path, digest: &mut Sha256) -> Result<()> {
    let mut entries: Vec<_> = fs::read_dir(folder)?.collect::<Result<_, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        digest.update(entry.file_name().as_encoded_bytes());
        if entry.file_type()?.is_dir() {
            contents(&entry.path(), digest)?;
        } else {
            digest.update(fs::read(entry.path())?);
        }
    }
    Ok(())
}

/// User-mode Linux nodes in a world. They end with it.
pub struct Machines<'w> {
    world: &'w World,
    image: &'w Image,
    children: Vec<Child>,
}

impl<'w> Machines<'w> {
    /// Without nodes.
    #[must_use]
    pub fn new(world: &'w World, image: &'w Image) -> Self {
        Self {
            world,
            image,
            children: Vec::new(),
        }
    }

    /// Starts a node, without waiting until it has booted.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn boot(&mut self, name: &str, address: &str) -> Result<()> {
        let key = fs::read_to_string(self.world.dir().join("key.pub"))?;
        // The kernel's command line cannot have blanks.
        let key = STANDARD.encode(key);
        writeln!(
            File::options()
                .append(true)
                .open(self.world.known_hosts())?,
            "{address} {}",
            self.image.host_key
        )?;
        let dir = self.world.dir().display();
        let id = hex::encode(&Sha256::digest(format!("{dir} {name}"))[..16]);
        // Each system call inside needs several process switches outside. A higher priority keeps the node fast on a
        // busy machine. On one processor, no switch has to wake up another.
        let processor = self.next_processor()?;
        let line = format!(
            "{{ /sbin/ip link show uml-{name} >/dev/null 2>&1 || /sbin/ip tuntap add uml-{name} mode tap; }} && /sbin/ip link set uml-{name} master br0 up && exec taskset -c {processor} nice -n -10 /usr/bin/linux.uml mem={memory} umid={name} \
             uml_dir={dir}/uml root=/dev/ubda ubd0={dir}/{name}.cow,{image} rw vec0:transport=tap,ifname=uml-{name},depth=64,gro=1 \
             lab.address={address} lab.name={name} lab.key={key} systemd.machine_id={id} con=null con0=null,fd:1 ssl=null",
            image = self.image.path.display(),
            memory = self.image.memory,
        );
        let log = File::create(self.world.dir().join(format!("{name}.console")))?;
        let mut command = self.world.command("/bin/bash");
        command
            .args(["-c", &line])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0);
        self.children
            .push(command.spawn().context("starting user-mode-linux")?);
        Ok(())
    }

    /// Cuts the power of the node that was started last, which loses its page cache.
    ///
    /// # Errors
    /// If it does not end.
    pub fn power_off(&mut self, name: &str) -> Result<()> {
        let mut child = self.children.pop().context("no node runs")?;
        // Its kernel consists of several processes, which all have this argument.
        let disk = format!("ubd0={}/{name}.cow", self.world.dir().display());
        wait_until(&format!("the end of {name}"), BOOT_LIMIT, || {
            let killed = Command::new("pkill").args(["-9", "-f", &disk]).status()?;
            Ok(!killed.success())
        })?;
        child.wait()?;
        Ok(())
    }

    /// As [`Self::power_off`]. Then the node boots again.
    ///
    /// # Errors
    /// If it does not come back.
    pub fn lose_power(&mut self, name: &str, address: &str) -> Result<()> {
        self.power_off(name)?;
        self.boot(name, address)?;
        self.wait(&[address])
    }

    /// The nodes take the processors in turn.
    fn next_processor(&self) -> Result<usize> {
        let allowed = sched_getaffinity(None)?;
        let all: Vec<usize> = (0..CpuSet::MAX_CPU)
            .filter(|it| allowed.is_set(*it))
            .collect();
        Ok(all[self.children.len() % all.len()])
    }

    /// Runs a shell command on a node as root.
    ///
    /// # Errors
    /// If it fails or does not end within `limit`.
    pub fn sh(&self, address: &str, line: &str, limit: Duration) -> Result<String> {
        let run = || {
            let mut ssh = self.world.operator("ssh");
            ssh.args(self.world.ssh_args())
                .args(["-o", "ConnectTimeout=60"])
                .arg(format!("root@{address}"))
                .arg(line)
                .stdin(Stdio::null());
            Running::start(format!("{address}: {line}"), &mut ssh)?.end(limit)
        };
        let mut ended = run()?;
        // The command has not run yet: on a busy machine, SSH's first answer may take long.
        for _ in 0..3 {
            if ended.status.code() == Some(255)
                && ended.stderr.contains("timed out during banner exchange")
            {
                ended = run()?;
            }
        }
        if !ended.status.success() {
            bail!(
                "on {address}: {line}: {}\n{}{}",
                ended.status,
                ended.stdout,
                ended.stderr
            );
        }
        Ok(ended.stdout)
    }

    /// Waits until these nodes answer by SSH, and writes the settings of the world's stand-ins to them.
    ///
    /// # Errors
    /// If a node does not answer.
    pub fn wait(&self, addresses: &[&str]) -> Result<()> {
        for address in addresses {
            let booted = wait_until(&format!("ssh of {address}"), BOOT_LIMIT, || {
                Ok(self
                    .sh(
                        address,
                        "systemctl is-system-running --wait || true",
                        Duration::from_secs(60),
                    )
                    .is_ok())
            });
            booted.with_context(|| {
                format!(
                    "the node did not boot; console logs are in {}",
                    self.world.dir().display()
                )
            })?;
            for (name, content) in self.world.knobs() {
                self.sh(
                    address,
                    &format!("printf %s '{content}' > /etc/arcus-lab/{name}"),
                    Duration::from_secs(60),
                )?;
            }
        }
        ensure!(!addresses.is_empty(), "there are no nodes to wait for");
        Ok(())
    }

    /// The processes of the nodes, to wait for them after the world has ended.
    #[must_use]
    pub fn into_children(self) -> Vec<Child> {
        self.children
    }
}
