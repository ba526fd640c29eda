//! A world: private mount, network and process namespaces with a bridge and the nodes.

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use rustix::process::Pid;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::base::Base;
use crate::cgroup::{Group, Root};
use crate::clusterfile::NodeSpec;
use crate::images::Store;
use crate::options::Options;
use crate::saved::{Saved, network_of};
use crate::standins::standins_dir;
use crate::system::System;
use crate::wait::wait_until;

/// Password of `opspw`, who needs it for `sudo`.
pub const OPSPW_PASSWORD: &str = "labopspw";
/// Password of `plain`, who cannot use `sudo` and has no key.
pub const PLAIN_PASSWORD: &str = "labplain";

const IN_WORLD: &str = include_str!("world.sh");
const RUN_NODE: &str = include_str!("node.sh");
const RUN_VM: &str = include_str!("vm.sh");
/// Maximum time until all nodes answer by SSH. A hundred nodes take 20 s on two idle cores; an emulated one, minutes.
const BOOT_LIMIT: Duration = Duration::from_secs(420);

/// Running nodes. Dropping the value stops them and removes everything that belongs to them, unless the world is kept.
pub struct World {
    saved: Saved,
    group: Group,
    children: Mutex<HashMap<String, Child>>,
    // The world ends when this pipe closes, which also happens when this process is killed.
    hold: Option<Child>,
    scratch: Option<tempfile::TempDir>,
    over: bool,
}

static COUNT: AtomicU32 = AtomicU32::new(0);

impl World {
    /// Creates a world with these nodes and waits until all answer by SSH.
    pub fn start(base: &Base, nodes: &[NodeSpec], options: &Options) -> Result<Self> {
        let world = Self::empty(base, nodes, options)?;
        world.populate()?;
        if options.keep || options.dir.is_some() {
            world.saved.write()?;
        }
        Ok(world)
    }

    fn empty(base: &Base, nodes: &[NodeSpec], options: &Options) -> Result<Self> {
        let operator = operator_address(nodes)?;
        let id = format!(
            "{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        remove_leftovers();
        let (scratch, dir) = match &options.dir {
            Some(dir) => {
                fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
                (None, dir.canonicalize()?)
            }
            None => {
                let scratch = tempfile::Builder::new()
                    .prefix(&format!("arcus-lab-{id}-"))
                    .tempdir()?;
                let dir = scratch.path().to_owned();
                (Some(scratch), dir)
            }
        };
        fs::create_dir_all(dir.join("ns"))?;
        // The world mounts over these folders, so they must exist.
        fs::create_dir_all("/run/netns")
            .and_then(|()| fs::create_dir_all("/run/systemd/nspawn"))
            .context("creating folders below /run")?;
        if !options.knobs.is_empty() {
            fs::create_dir_all(dir.join("knobs"))?;
            for (name, content) in &options.knobs {
                fs::write(dir.join("knobs").join(name), content)?;
            }
        }
        let _ = fs::remove_file(dir.join("known_hosts"));
        let _ = fs::remove_file(dir.join("key"));
        run(
            Command::new("ssh-keygen")
                .args(["-q", "-t", "ed25519", "-N", "", "-C", "arcus-lab", "-f"])
                .arg(dir.join("key")),
            None,
        )?;

        let group = Root::find()?.group(&format!("arcus-lab-{id}"));
        for part in ["init", "operator"] {
            fs::create_dir_all(group.path().join(part))
                .with_context(|| format!("creating {}", group.path().display()))?;
        }
        let log = File::create(dir.join("world.log"))?;
        let mut child = Command::new("setsid")
            .args(["sh", "-c", "echo $$ > \"$1\" && shift && exec \"$@\"", "sh"])
            .arg(group.path().join("init/cgroup.procs"))
            .args([
                "unshare",
                "-m",
                "-n",
                "-p",
                "-f",
                "--kill-child",
                "--mount-proc",
                "--propagation",
                "private",
            ])
            .args(["bash", "-c", IN_WORLD, "lab", "init"])
            .arg(&dir)
            .arg(format!("{operator}/24"))
            .arg(if options.keep { "self" } else { "pipe" })
            .stdin(if options.keep {
                Stdio::null()
            } else {
                Stdio::piped()
            })
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .context("running unshare")?;
        // From here on, dropping the world removes it.
        let stdout = child.stdout.take();
        let saved = Saved {
            id,
            dir: dir.clone(),
            base: base.clone(),
            nodes: nodes.to_vec(),
            options: options.clone(),
            init: 0,
            network: PathBuf::new(),
        };
        let pid = child.id();
        let mut world = Self {
            saved,
            group,
            children: Mutex::default(),
            hold: Some(child),
            scratch,
            over: false,
        };
        let mut line = String::new();
        BufReader::new(stdout.context("the process has no output")?).read_line(&mut line)?;
        if line.trim() != "ready" {
            bail!(
                "the world did not start: {}",
                fs::read_to_string(dir.join("world.log"))
                    .unwrap_or_default()
                    .trim()
            );
        }
        world.saved.init = first_process(pid)?;
        world.saved.network = network_of(world.saved.init)?;
        Ok(world)
    }

    fn populate(&self) -> Result<()> {
        self.create_disks(self.specs())?;
        let names: Vec<&str> = self
            .saved
            .nodes
            .iter()
            .map(|node| node.name.as_str())
            .collect();
        self.plug(&names)?;
        if self
            .specs()
            .iter()
            .any(|node| node.system.runs_containers())
        {
            self.serve_images()?;
        }
        self.serve_packages()?;
        for name in &names {
            self.boot(name)?;
        }
        self.wait_ssh(&names, BOOT_LIMIT).map(drop)
    }

    /// Creates the disks of bare nodes.
    pub(crate) fn create_disks(&self, nodes: &[NodeSpec]) -> Result<()> {
        let options = &self.saved.options;
        let mut disks = String::new();
        for node in nodes {
            let data = match (node.is("storage"), options.data_on_drive) {
                (false, _) => "0",
                (true, true) if options.has_xfs => &format!("xfs:drive:{}", options.data_disk),
                (true, false) if options.has_xfs => &format!("xfs:memory:{}", options.data_disk),
                (true, true) => "drive",
                (true, false) => &options.data_disk,
            };
            let base = self
                .saved
                .base
                .clone()
                .with(node.system, &mut |line| eprintln!("{line}"))?;
            let below = base.below(node.system)?;
            disks += &format!(
                "{} {} {data} {}\n",
                node.name,
                node.address,
                below.to_string_lossy()
            );
        }
        self.inside(
            "make",
            [
                self.saved.base.root().as_os_str(),
                options.root_disk.as_ref(),
            ],
            &disks,
        )?;
        let gateway = self.operator_address()?.to_string();
        for node in nodes.iter().filter(|it| it.system == System::Cloud) {
            let address = node.address.to_string();
            self.inside("seed", [&*node.name, &address, &gateway, node.cards()], "")?;
        }
        Ok(())
    }

    /// Starts the registry with the images of Kubernetes. It ends with the world.
    fn serve_images(&self) -> Result<()> {
        let mut images = self.base().layer(System::Kubernetes)?.join("srv/registry");
        if let Some(folder) = &self.options().folder {
            let below = std::mem::replace(&mut images, self.dir().join("registry"));
            let store = Store::on_top_of(&below, &images)?;
            for archive in folder.archives()? {
                let added = store.add(&archive);
                added.with_context(|| format!("reading {}", archive.display()))?;
            }
        }
        let config = serde_json::json!({
            "version": "0.1",
            "log": { "level": "error", "accesslog": { "disabled": true } },
            "storage": { "filesystem": { "rootdirectory": images }, "maintenance": { "readonly": { "enabled": true } } },
            "http": { "addr": self.registry()? },
        });
        // Its format is YAML, which includes JSON.
        let file = self.saved.dir.join("registry.yml");
        fs::write(&file, config.to_string())?;
        let log = File::create(self.saved.dir.join("registry.log"))?;
        let registry = self
            .operator("setsid")
            .args(["docker-registry", "serve"])
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("running docker-registry")?;
        // Nodes cannot have this name.
        self.children().insert("/registry".to_owned(), registry);
        Ok(())
    }

    /// Starts the stand-in for public package repositories, if a system of the nodes has packages there.
    fn serve_packages(&self) -> Result<()> {
        let base = &self.saved.base;
        let systems = [System::Kubernetes, System::El7].into_iter();
        let layers = systems.filter_map(|system| base.layer(system).ok());
        let folders: Vec<_> = layers.map(|layer| layer.join("srv/internet")).collect();
        if folders.is_empty() {
            return Ok(());
        }
        let log = File::create(self.saved.dir.join("internet.log"))?;
        let server = self
            .operator("setsid")
            .args(["python3", "-c", include_str!("internet.py")])
            .arg(self.operator_address()?.to_string())
            .arg(base.root())
            .arg(self.published())
            .args(folders)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("running python3")?;
        self.children().insert("/internet".to_owned(), server);
        Ok(())
    }

    /// Address and port of the registry that worlds with [`System::Kubernetes`] have. It has no TLS.
    pub fn registry(&self) -> Result<String> {
        Ok(format!("{}:5000", self.operator_address()?))
    }

    /// The program `helm`, for operators. Only worlds with [`System::Kubernetes`] have it.
    pub fn helm(&self) -> Result<PathBuf> {
        Ok(self.saved.base.layer(System::Kubernetes)?.join("srv/helm"))
    }

    /// The program `promtool`, as [`World::helm`].
    pub fn promtool(&self) -> Result<PathBuf> {
        Ok(self.helm()?.with_file_name("promtool"))
    }

    /// Connects to a kept world by its folder.
    pub fn attach(dir: &Path) -> Result<Self> {
        let saved = Saved::read(&dir.canonicalize().unwrap_or_else(|_| dir.to_owned()))?;
        let group = Root::find()?.group(&format!("arcus-lab-{}", saved.id));
        Ok(Self {
            saved,
            group,
            children: Mutex::default(),
            hold: None,
            scratch: None,
            over: false,
        })
    }

    /// Ends the kept world in this folder, and removes everything that is left of it.
    pub fn end(dir: &Path) -> Result<()> {
        if let Some(id) = Saved::id_in(dir) {
            end_group(&Root::find()?.group(&format!("arcus-lab-{id}")))?;
        }
        if dir.exists() {
            fs::remove_dir_all(dir).with_context(|| format!("removing {}", dir.display()))?;
        }
        Ok(())
    }

    /// Keeps the nodes running after this value is dropped.
    pub fn leave(mut self) {
        self.over = true;
        // Do not wait for it: it ends with the world.
        drop(self.hold.take());
    }

    /// Ends the world. Fails if something is left.
    pub fn stop(mut self) -> Result<()> {
        self.finish()
    }

    fn finish(&mut self) -> Result<()> {
        if std::mem::replace(&mut self.over, true) {
            return Ok(());
        }
        let ended = end_group(&self.group);
        for mut child in self
            .hold
            .take()
            .into_iter()
            .chain(self.children().drain().map(|(_, child)| child))
        {
            let _ = child.wait();
        }
        match self.scratch.take() {
            Some(scratch) => scratch.close().context("removing the world's folder")?,
            None => fs::remove_dir_all(&self.saved.dir)
                .with_context(|| format!("removing {}", self.saved.dir.display()))?,
        }
        ended
    }

    /// The world's folder, with `key`, `key.pub`, `known_hosts` and the console log of each node.
    pub fn dir(&self) -> &Path {
        &self.saved.dir
    }

    /// The private key for `root`, `ops` and `opspw` on every node.
    pub fn key(&self) -> PathBuf {
        self.saved.dir.join("key")
    }

    /// The nodes' host keys by address, in OpenSSH's format.
    pub fn known_hosts(&self) -> PathBuf {
        self.saved.dir.join("known_hosts")
    }

    /// The operator's address in the nodes' network.
    pub fn operator_address(&self) -> Result<Ipv4Addr> {
        operator_address(&self.saved.nodes)
    }

    /// Settings of stand-ins by file name, for nodes that the lab does not create itself.
    pub fn knobs(&self) -> &BTreeMap<String, String> {
        &self.saved.options.knobs
    }

    pub(crate) fn base(&self) -> &Base {
        &self.saved.base
    }

    pub(crate) fn specs(&self) -> &[NodeSpec] {
        &self.saved.nodes
    }

    pub(crate) fn spec(&self, name: &str) -> Result<&NodeSpec> {
        self.specs()
            .iter()
            .find(|spec| spec.name == name)
            .ok_or_else(|| anyhow!("the lab has no node {name:?}"))
    }

    /// A command that runs a program as the operator: with this machine's files, in the nodes' network. The started
    /// process is the program itself, so signals reach it. It ends with the world.
    pub fn operator(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", "echo $$ > \"$1\" && shift && exec \"$@\"", "sh"])
            .arg(self.group.path().join("operator/cgroup.procs"))
            .arg("nsenter")
            .arg(format!("--net=/proc/{}/ns/net", self.saved.init))
            .arg("--");
        if self.hosts().exists() {
            let with_hosts = "mount --bind \"$0\" /etc/hosts && exec \"$@\"";
            command
                .args(["unshare", "--mount", "sh", "-c", with_hosts])
                .arg(self.hosts())
                .env("SSL_CERT_FILE", self.authority())
                .env("CURL_CA_BUNDLE", self.authority());
        }
        command.arg(program);
        command
    }

    /// A command that runs a program in all of the world's namespaces, with the nodes' mounts and processes. Killing
    /// the started process does not kill the program. Paths must be absolute.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["-t", &self.saved.init.to_string(), "-m", "-n", "-p", "--"])
            .arg(program);
        command
    }

    /// The path by which this process can read a path of the world's mounts, such as [`crate::Node::upper`].
    pub fn outside(&self, path: &Path) -> PathBuf {
        Path::new("/proc")
            .join(self.saved.init.to_string())
            .join("root")
            .join(path.strip_prefix("/").unwrap_or(path))
    }

    /// An `ssh` command to a node as root, with its host key. The node's shell parses the arguments.
    pub fn ssh(&self, node: &str) -> Result<Command> {
        let address = self.node(node)?.address();
        let mut command = self.operator("ssh");
        command.args(self.ssh_args()).arg(format!("root@{address}"));
        Ok(command)
    }

    /// Options of `ssh` to reach the nodes.
    pub fn ssh_args(&self) -> Vec<String> {
        let mut args = vec!["-i".to_owned(), self.key().display().to_string()];
        for option in [
            format!("UserKnownHostsFile={}", self.known_hosts().display()),
            "GlobalKnownHostsFile=/dev/null".into(),
            "StrictHostKeyChecking=yes".into(),
            "IdentitiesOnly=yes".into(),
            "BatchMode=yes".into(),
            "ConnectTimeout=5".into(),
        ] {
            args.extend(["-o".to_owned(), option]);
        }
        args
    }

    /// Runs `f` in a new thread in the nodes' network. Its sockets, and those of threads that it starts, reach the
    /// nodes.
    pub fn in_network<T: Send>(&self, f: impl FnOnce() -> T + Send) -> Result<T> {
        in_network_of(self.saved.init, f)
    }

    /// Waits until these nodes answer by SSH. Returns the time that it took.
    pub fn wait_ssh(&self, names: &[&str], limit: Duration) -> Result<Duration> {
        let addresses: Vec<(String, Ipv4Addr)> = names
            .iter()
            .map(|name| Ok(((*name).to_owned(), self.node(name)?.address())))
            .collect::<Result<_>>()?;
        let began = Instant::now();
        self.in_network(|| -> Result<()> {
            for (name, address) in addresses {
                let left = limit.saturating_sub(began.elapsed());
                wait_until(&format!("ssh of {name}"), left, || Ok(has_banner(address)))
                    .with_context(|| format!("console of {name}:\n{}", self.console_tail(&name)))?;
            }
            Ok(())
        })??;
        Ok(began.elapsed())
    }

    fn console_tail(&self, name: &str) -> String {
        let text = fs::read(self.console(name)).unwrap_or_default();
        String::from_utf8_lossy(&text[text.len().saturating_sub(2000)..]).into_owned()
    }

    fn console(&self, name: &str) -> PathBuf {
        self.saved.dir.join(format!("{name}.console"))
    }

    pub(crate) fn number(&self, name: &str) -> usize {
        self.saved
            .nodes
            .iter()
            .position(|node| node.name == name)
            .unwrap_or(usize::MAX)
    }

    pub(crate) fn group_of(&self, name: &str) -> Group {
        self.group.below(name)
    }

    pub(crate) fn options(&self) -> &Options {
        &self.saved.options
    }

    /// The folder of a node's disks, inside of the world's mounts.
    pub(crate) fn disks_of(&self, name: &str) -> PathBuf {
        self.saved.dir.join("ns").join(name)
    }

    /// Creates the networks of nodes.
    pub(crate) fn plug(&self, names: &[&str]) -> Result<()> {
        let gateway = self.operator_address()?;
        let mut lines = String::new();
        for name in names {
            let spec = self.spec(name)?;
            lines += &format!(
                "{name} {} {}/24 {gateway} {} {}\n",
                self.number(name),
                self.node(name)?.address(),
                spec.cards(),
                spec.system == System::Cloud
            );
        }
        self.inside::<&str>("plug", [], &lines)
    }

    /// Boots a node that has its disks and network.
    pub(crate) fn boot(&self, name: &str) -> Result<()> {
        let group = self.group_of(name);
        for part in ["keeper", "machine"] {
            fs::create_dir_all(group.path().join(part))
                .with_context(|| format!("creating {}", group.path().display()))?;
        }
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.console(name))?;
        let mut command = Command::new("setsid");
        command
            .args([
                "nsenter",
                "-t",
                &self.saved.init.to_string(),
                "-m",
                "-n",
                "-p",
                "--",
            ])
            .args(["/bin/bash", "-c"]);
        let (spec, group) = (
            self.spec(name)?,
            format!("arcus-lab-{}/{name}", self.saved.id),
        );
        if spec.system == System::Vm {
            let address = spec.address.to_string();
            command
                .args([RUN_VM, "lab", &group, name, &address])
                .arg(self.dir())
                .arg(crate::base::qemu(&mut |_| ())?);
        } else {
            let is_cloud = (spec.system == System::Cloud).to_string();
            command.args([RUN_NODE, "lab", &group, name, &is_cloud]);
            self.as_container(&mut command, name)?;
        }
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("running nsenter")?;
        self.children().insert(name.to_owned(), child);
        Ok(())
    }

    /// Adds the arguments of systemd-nspawn.
    fn as_container(&self, command: &mut Command, name: &str) -> Result<()> {
        let disks = self.disks_of(name);
        command
            .args([
                "--quiet",
                "--boot",
                "--keep-unit",
                "--register=no",
                "--private-users=no",
                "--resolv-conf=off",
                "--timezone=off",
            ])
            .args([
                "--link-journal=no",
                "--console=pipe",
                "--capability=CAP_NET_ADMIN,CAP_NET_RAW,CAP_SYS_ADMIN",
                "--bind=/dev/fuse",
            ])
            .arg(format!("--machine={name}"))
            .arg(format!("--directory={}", disks.join("root").display()))
            .arg(format!("--network-namespace-path=/run/netns/{name}"))
            .arg(format!(
                "--bind-ro={}:/srv/standins",
                standins_dir().display()
            ));
        if self.spec(name)?.is("storage") {
            command.arg(format!("--bind={}:/data", disks.join("data").display()));
        }
        if self.spec(name)?.is("second-disk") {
            command.arg(format!(
                "--bind={}:/bricks/2",
                disks.join("data2").display()
            ));
        }
        if self.spec(name)?.system.runs_containers() {
            // runc creates session keys and device rules, kubelet reads the kernel's log, and the layers of images
            // cannot be on the node's overlay.
            command
                .args(["--system-call-filter=@keyring", "--system-call-filter=bpf"])
                .arg("--bind=/dev/null:/dev/kmsg")
                .arg(format!(
                    "--bind={}:/var/lib/containerd",
                    disks.join("containerd").display()
                ));
        }
        Ok(())
    }

    pub(crate) fn reap(&self, name: &str) {
        if let Some(mut child) = self.children().remove(name) {
            let _ = child.wait();
        }
    }

    fn children(&self) -> std::sync::MutexGuard<'_, HashMap<String, Child>> {
        self.children
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Runs a command of `world.sh`.
    pub(crate) fn inside<A: AsRef<OsStr>>(
        &self,
        verb: &str,
        args: impl IntoIterator<Item = A>,
        input: &str,
    ) -> Result<()> {
        let mut command = self.command("/bin/bash");
        command
            .args(["-c", IN_WORLD, "lab", verb])
            .arg(&self.saved.dir)
            .args(args);
        run(&mut command, Some(input)).with_context(|| format!("the lab's {verb}"))
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if self.hold.is_none() && self.scratch.is_none() {
            return; // This process is only connected to the world.
        }
        if let Err(error) = self.finish() {
            eprintln!("lab: {error:#}");
        }
    }
}

/// Runs `f` in a new thread in the network of a process. Its sockets stay there.
pub fn in_network_of<T: Send>(pid: u32, f: impl FnOnce() -> T + Send) -> Result<T> {
    let network = File::open(format!("/proc/{pid}/ns/net")).context("opening the network")?;
    std::thread::scope(|scope| {
        let thread = scope.spawn(move || -> Result<T> {
            use std::os::fd::AsFd;
            move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))
                .context("entering the network")?;
            Ok(f())
        });
        thread
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn end_group(group: &Group) -> Result<()> {
    group.kill()?;
    group.remove()
}

/// The first address of the nodes' /24 network. Also checks the nodes' names and addresses.
fn operator_address(nodes: &[NodeSpec]) -> Result<Ipv4Addr> {
    let first = nodes
        .first()
        .context("the lab has no nodes")?
        .address
        .octets();
    let own = Ipv4Addr::new(first[0], first[1], first[2], 1);
    for node in nodes {
        let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        if node.name.is_empty()
            || node.name.len() > 48
            || node.name.starts_with('-')
            || !node.name.chars().all(plain)
        {
            bail!(
                "{:?} is not a host name for the lab: use at most 48 lower-case letters, digits and dashes",
                node.name
            );
        }
        if node.address.octets()[..3] != first[..3] {
            bail!(
                "{} ({}) is outside of {own}/24; all nodes must be in one network",
                node.name,
                node.address
            );
        }
        if node.address == own {
            bail!("{} has the operator's address, {own}", node.name);
        }
    }
    Ok(own)
}

fn has_banner(address: Ipv4Addr) -> bool {
    let peer = SocketAddr::V4(SocketAddrV4::new(address, 22));
    let Ok(mut stream) = TcpStream::connect_timeout(&peer, Duration::from_millis(300)) else {
        return false;
    };
    let mut banner = [0; 4];
    stream
        .set_read_timeout(Some(Duration::from_secs(2)))
        .is_ok()
        && stream.read_exact(&mut banner).is_ok()
        && banner == *b"SSH-"
}

/// The only child of `unshare --fork`: the first process of the new process namespace.
fn first_process(pid: u32) -> Result<u32> {
    let text = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"))
        .context("reading a process's children")?;
    text.split_whitespace()
        .next()
        .and_then(|child| child.parse().ok())
        .context("the world's first process has ended")
}

pub(crate) fn run(command: &mut Command, input: Option<&str>) -> Result<()> {
    let mut child = command
        .stdin(if input.is_some() {
            Stdio::piped()
        } else {
            Stdio::null()
        })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("running {}", command.get_program().to_string_lossy()))?;
    if let (Some(input), Some(mut stdin)) = (input, child.stdin.take()) {
        // If the program ends early, its error output says why.
        let _ = stdin.write_all(input.as_bytes());
    }
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!(
            "{} ({})",
            String::from_utf8_lossy(&output.stderr).trim(),
            output.status
        );
    }
    Ok(())
}

/// Removes what killed test programs left: control groups and folders named after processes that no longer exist.
fn remove_leftovers() {
    let dead = |name: &str| {
        let pid = name
            .strip_prefix("arcus-lab-")
            .and_then(|rest| rest.split('-').next()?.parse::<i32>().ok());
        pid.and_then(Pid::from_raw)
            .is_some_and(|pid| rustix::process::test_kill_process(pid).is_err())
    };
    let names = |dir: &Path| -> Vec<String> {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        entries
            .map(|entry| entry.file_name().to_string_lossy().into_owned())
            .filter(|name| dead(name))
            .collect()
    };
    let Ok(root) = Root::find() else { return };
    for name in names(root.path()) {
        let group = root.group(&name);
        if group.is_empty() {
            let _ = group.remove();
        }
    }
    for name in names(&std::env::temp_dir()) {
        let id: Vec<&str> = name.splitn(5, '-').take(4).collect();
        if !root.group(&id.join("-")).path().exists() {
            let _ = fs::remove_dir_all(std::env::temp_dir().join(name));
        }
    }
}
