//! Controls one node from outside, without its SSH server.

use std::ffi::OsStr;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::clusterfile::NodeSpec;
use crate::system::System;
use crate::world::{World, run};

/// `kubectl` with the rights of the administrator, on a control plane.
pub const KUBECTL: &str = "kubectl --kubeconfig=/etc/kubernetes/admin.conf";
/// Maximum time from power-on until SSH answers.
const ON_LIMIT: Duration = Duration::from_secs(420);
/// Interval for continuing a stopped `nsenter`; see [`output`].
const CONTINUE_INTERVAL: Duration = Duration::from_millis(500);

/// A node of a running world.
#[derive(Clone, Copy)]
pub struct Node<'w> {
    world: &'w World,
    spec: &'w NodeSpec,
}

/// The result of a command on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The exit status. 128 or more: a signal ended the command.
    pub status: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Answer {
    /// The output of a command that must succeed.
    pub fn ok(self) -> Result<String> {
        if self.status != 0 {
            bail!("status {}: {}{}", self.status, self.stdout, self.stderr);
        }
        Ok(self.stdout)
    }
}

impl World {
    /// All nodes, in the order of the cluster file.
    pub fn nodes(&self) -> Vec<Node<'_>> {
        self.specs()
            .iter()
            .map(|spec| Node { world: self, spec })
            .collect()
    }

    /// The node that has this address now, such as a virtual one.
    pub fn holder(&self, address: Ipv4Addr) -> Result<Node<'_>> {
        let has_it = |node: &Node<'_>| {
            node.sh("ip -4 addr show eth0")
                .is_ok_and(|shown| shown.contains(&format!(" {address}/")))
        };
        let mut nodes = self.nodes().into_iter();
        nodes
            .find(has_it)
            .with_context(|| format!("no node has the address {address}"))
    }

    /// The node with this name.
    pub fn node(&self, name: &str) -> Result<Node<'_>> {
        Ok(Node {
            world: self,
            spec: self.spec(name)?,
        })
    }
}

impl Node<'_> {
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    pub fn address(&self) -> Ipv4Addr {
        let changed = std::fs::read_to_string(self.address_file()).ok();
        changed
            .and_then(|it| it.parse().ok())
            .unwrap_or(self.spec.address)
    }

    fn address_file(&self) -> PathBuf {
        self.world.dir().join(format!("{}.address", self.name()))
    }

    /// Gives the machine another address, whether it is on or off. Only the first address is in the lab's `known_hosts`.
    pub fn set_address(&self, new: Ipv4Addr) -> Result<()> {
        if self.is_on() {
            let gateway = self.world.operator_address()?;
            self.sh(&format!("ip -4 address flush eth0 && ip address add {new}/24 dev eth0 && ip route add default via {gateway}"))?;
        }
        Ok(std::fs::write(self.address_file(), new.to_string())?)
    }

    pub fn spec(&self) -> &NodeSpec {
        self.spec
    }

    /// The folder with the node's changes to the base (the overlay's upper folder), for [`World::command`].
    pub fn upper(&self) -> PathBuf {
        self.world.disks_of(self.name()).join("up")
    }

    /// The folder that a storage node mounts at `/data`, for [`World::command`].
    pub fn data(&self) -> PathBuf {
        self.world.disks_of(self.name()).join("data")
    }

    /// The node's control group on this machine.
    pub fn group_path(&self) -> PathBuf {
        self.world.group_of(self.name()).path().to_owned()
    }

    /// Whether the node is running. SSH may not answer yet.
    pub fn is_on(&self) -> bool {
        match self.spec.system {
            System::Vm => {
                self.group_path().exists() && !self.world.group_of(self.name()).is_empty()
            }
            _ => self.init().is_ok(),
        }
    }

    /// Simulates a power loss: cuts the network first, then ends all processes at once. No address answers afterwards.
    /// The disks keep their content.
    pub fn power_off(&self) -> Result<()> {
        if self.has_link() {
            self.cut()?;
        }
        self.crash()?;
        self.unplug()
    }

    /// Removes the node's network.
    fn unplug(&self) -> Result<()> {
        let number = self.world.number(self.name()).to_string();
        self.world.inside("unplug", [self.name(), &number], "")
    }

    /// Boots the node with its old disks, and waits until SSH answers. Returns the time that it took.
    pub fn power_on(&self) -> Result<Duration> {
        if self.is_on() {
            bail!("{} is on", self.name());
        }
        if self.has_link() {
            // After `crash`, the old network still answers.
            self.unplug()?;
        }
        self.world.group_of(self.name()).remove()?;
        self.world.plug(&[self.name()])?;
        self.world.boot(self.name())?;
        self.world.wait_ssh(&[self.name()], ON_LIMIT)
    }

    /// Replaces the machine by a bare one with the same name and address, and another host key. Returns the time that it
    /// took to boot.
    pub fn reinstall(&self) -> Result<Duration> {
        self.reinstall_as(self.spec.system)
    }

    /// As [`Node::reinstall`], but this time with another system. Both must be containers of the same kind.
    pub fn reinstall_as(&self, system: System) -> Result<Duration> {
        let kind = |it: System| (it == System::Vm, it == System::Cloud, it.runs_containers());
        if kind(system) != kind(self.spec.system) {
            bail!("{} cannot run {system:?}", self.name());
        }
        self.erase(system)?;
        self.power_on()
    }

    /// As [`Node::reinstall`], but with the data disks of `old`, which is off. That can be this node.
    pub fn reinstall_with_disks_of(&self, old: &Node<'_>) -> Result<Duration> {
        self.world
            .inside("move_disks", [old.name(), ".shelf"], "")?;
        self.erase(self.spec.system)?;
        self.world
            .inside("move_disks", [".shelf", self.name()], "")?;
        self.power_on()
    }

    /// The path by which this process reads a file of the running node.
    pub fn path(&self, inside: &str) -> Result<PathBuf> {
        Ok(format!("/proc/{}/root{inside}", self.init()?).into())
    }

    fn erase(&self, system: System) -> Result<()> {
        if self.is_on() {
            self.power_off()?;
        }
        let address = self.address().to_string();
        self.world.inside("discard", [self.name(), &address], "")?;
        self.world.create_disks(&[self.spec.clone().like(system)])
    }

    /// Kills all processes of the node at once. Its kernel continues, so its addresses still answer pings, also virtual
    /// ones. For a power loss use [`Node::power_off`].
    pub fn crash(&self) -> Result<()> {
        self.world.group_of(self.name()).kill()?;
        self.world.reap(self.name());
        Ok(())
    }

    /// Disconnects the node from all others.
    pub fn cut(&self) -> Result<()> {
        self.ip(&["link", "set", &self.link(), "down"])
    }

    /// Connects the node again.
    pub fn heal(&self) -> Result<()> {
        self.ip(&["link", "set", &self.link(), "up"])
    }

    /// Pauses the machine, as a hypervisor does: it neither runs nor answers, and notices nothing.
    pub fn pause(&self) -> Result<()> {
        self.cut()?;
        self.freeze("1")
    }

    /// Lets a paused machine continue.
    pub fn resume(&self) -> Result<()> {
        self.heal()?;
        self.freeze("0")
    }

    fn freeze(&self, state: &str) -> Result<()> {
        let file = self.group_path().join("cgroup.freeze");
        fs::write(&file, state).with_context(|| file.display().to_string())
    }

    /// Limits the bandwidth of the node in both directions. The minimum is 8 kbit/s.
    pub fn slow(&self, kbit: u32) -> Result<()> {
        let rate = format!("{}kbit", kbit.max(8));
        let limit = [
            "root", "tbf", "rate", &rate, "burst", "16kb", "latency", "400ms",
        ];
        self.tc(&["qdisc", "replace", "dev", &self.link()], &limit)?;
        let netns = ["-n", self.name(), "qdisc", "replace", "dev", "eth0"];
        self.tc(&netns, &limit)
    }

    /// Removes the bandwidth limit.
    pub fn unslow(&self) -> Result<()> {
        self.tc(&["qdisc", "del", "dev", &self.link(), "root"], &[])?;
        self.tc(
            &["-n", self.name(), "qdisc", "del", "dev", "eth0", "root"],
            &[],
        )
    }

    /// Fills the root disk, or with `data` the disk at `/data`. Writes fail afterwards.
    pub fn fill_disk(&self, data: bool) -> Result<()> {
        self.world.inside("shrink", [self.disk(data)], "")
    }

    /// Makes the disk's space available again.
    pub fn free_disk(&self, data: bool) -> Result<()> {
        let options = self.world.options();
        let size = if data {
            &options.data_disk
        } else {
            &options.root_disk
        };
        let mut command = self.world.command("/bin/mount");
        run(
            command
                .arg("-o")
                .arg(format!("remount,size={size}"))
                .arg(self.disk(data)),
            None,
        )
    }

    fn disk(&self, data: bool) -> PathBuf {
        if data {
            self.data()
        } else {
            self.world.disks_of(self.name())
        }
    }

    /// A command that runs a program on the node as root, without SSH. The started process is not the program itself.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Result<Command> {
        let init = self.init()?;
        let group = self.world.group_of(self.name());
        let mut command = Command::new("sh");
        command
            .args(["-c", "echo $$ > \"$1\" && shift && exec \"$@\"", "sh"])
            .arg(group.path().join("machine/payload/init.scope/cgroup.procs"))
            .args([
                "nsenter",
                "-t",
                &init.to_string(),
                "-m",
                "-u",
                "-i",
                "-n",
                "-p",
                "-C",
                "-r",
                "-w",
                "--",
                "/usr/bin/env",
                "-i",
            ])
            .args([
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                "HOME=/root",
                "LANG=C.UTF-8",
            ])
            .arg(program);
        Ok(command)
    }

    /// Runs a program on the node as root, for at most three minutes. Only a virtual machine needs SSH for that.
    pub fn exec<S: AsRef<OsStr>>(&self, argv: impl IntoIterator<Item = S>) -> Result<Answer> {
        let limit = ["--kill-after=5", "180"];
        let mut command;
        if self.spec.system == System::Vm {
            let quoted = |word: S| {
                format!(
                    "'{}'",
                    word.as_ref().to_string_lossy().replace('\'', r"'\''")
                )
            };
            command = self.world.operator("timeout");
            command
                .args(limit)
                .args(["ssh", "-oConnectTimeout=60"])
                .args(self.world.ssh_args());
            command
                .arg(format!("root@{}", self.address()))
                .args(argv.into_iter().map(quoted));
        } else {
            command = self.command("timeout")?;
            command.args(limit).args(argv);
        }
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let output = output(&mut command)
            .with_context(|| format!("running a command on {}", self.name()))?;
        Ok(Answer {
            status: output.status.code().unwrap_or(128),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }

    /// Runs a shell command on the node. Returns its output, or an error if it fails.
    pub fn sh(&self, line: &str) -> Result<String> {
        self.exec(["sh", "-c", line])?
            .ok()
            .with_context(|| format!("on {}: {line}", self.name()))
    }

    /// Adds the package repository of a version of Kubernetes, as an operator does by hand.
    pub fn add_kubernetes_repository(&self, version: &str) -> Result<()> {
        let minor = version.rsplit_once('.').map_or(version, |(minor, _)| minor);
        let url = format!("https://pkgs.k8s.io/core:/stable:/v{minor}/deb/");
        let key = "/etc/apt/keyrings/kubernetes.asc";
        self.sh(&format!(
            "curl -fsS {url}Release.key > {key} && \
             echo 'deb [signed-by={key}] {url} /' > /etc/apt/sources.list.d/kubernetes.list"
        ))
        .map(drop)
    }

    /// Runs `kubectl` as the administrator, on a control plane.
    pub fn kubectl(&self, words: &str) -> Result<String> {
        self.sh(&format!("{KUBECTL} {words}"))
    }

    /// The id, outside of the node, of the process that is 1 inside. It may not be the lowest id in the group: ids
    /// start again at low numbers, and the group also has processes that entered the node.
    fn init(&self) -> Result<u32> {
        let file = self
            .world
            .group_of(self.name())
            .path()
            .join("machine/payload/init.scope/cgroup.procs");
        let text = fs::read_to_string(&file).unwrap_or_default();
        let first = text
            .lines()
            .filter_map(|line| line.parse().ok())
            .find(|pid| is_first_inside(*pid));
        first.with_context(|| format!("{} is off", self.name()))
    }

    fn link(&self) -> String {
        format!("v{}", self.world.number(self.name()))
    }

    fn has_link(&self) -> bool {
        self.ip(&["link", "show", &self.link()]).is_ok()
    }

    fn ip(&self, args: &[&str]) -> Result<()> {
        run(self.world.command("/sbin/ip").args(args), None)
    }

    fn tc(&self, before: &[&str], after: &[&str]) -> Result<()> {
        run(
            self.world.command("/sbin/tc").args(before).args(after),
            None,
        )
    }
}

/// Whether a process is the first in its process namespace; see `NSpid` in proc_pid_status(5).
fn is_first_inside(pid: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    status
        .lines()
        .find_map(|line| line.strip_prefix("NSpid:"))
        .is_some_and(|numbers| numbers.split_whitespace().last() == Some("1"))
}

/// Waits for a command inside of a node. A node that shuts down first stops all processes, and nsenter(1) then stops
/// itself. This function continues it, or both would wait forever.
fn output(command: &mut Command) -> std::io::Result<std::process::Output> {
    let child = command.spawn()?;
    let entered = Pid::from_child(&child);
    let (done, ended) = std::sync::mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(CONTINUE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // Continuing a running process has no effect.
                let _ = kill_process(entered, Signal::CONT);
            }
        });
        let output = child.wait_with_output();
        drop(done);
        output
    })
}
