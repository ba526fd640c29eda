//! Keeps the shared directory mounted, and ends its mount when this node is fenced.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::io::Errno;
use rustix::mount::{UnmountFlags, unmount};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::Instant;

use super::fence::Fences;
use super::kernel;
use super::machine::Machine;
use super::recovery::Recovery;
use crate::config::Config;

pub const TICK: Duration = Duration::from_millis(500);
/// Pause after a mount has failed. systemd refuses a unit that starts more often.
pub const RETRY: Duration = Duration::from_secs(3);
/// The directory may hang for this long and still count as working. It does while the storage loses another node.
const PATIENCE: Duration = Duration::from_secs(25);

pub struct Mount {
    /// Name of this node.
    pub node: &'static str,
    /// `None`: this node does not need the directory.
    path: Option<&'static Path>,
    disks: Option<&'static Path>,
    /// It is a folder of this node's own disk.
    is_local: bool,
    machine: &'static dyn Machine,
    pub fences: &'static Fences,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// When the directory last answered. `None`: it is not mounted.
    answered: Option<Instant>,
    /// Its last answer.
    space: Option<Space>,
    /// The loss for which the mount was ended.
    ended_for: Option<String>,
    /// The devices of FUSE mounts at the time of a fence. Pods that still have one may run elsewhere by now.
    fenced: BTreeSet<String>,
    /// By [`Chore`]: the folders that need it, and those of them that are done.
    chores: [(BTreeSet<String>, BTreeSet<String>); 2],
}

/// In bytes.
#[derive(Clone, Copy, Default)]
pub struct Space {
    pub size: u64,
    pub free: u64,
}

/// What the controller asks one node to do with the folder of a volume.
#[derive(Clone, Copy)]
pub enum Chore {
    Create,
    Archive,
}

impl Mount {
    pub fn new(
        config: &'static Config,
        machine: &'static dyn Machine,
        fences: &'static Fences,
    ) -> Self {
        let me = config.me();
        Self {
            node: &config.own,
            path: config.shared.as_deref().filter(|_| me.runs_pods),
            disks: config.disk_directory.as_deref(),
            is_local: me.stores_directory,
            machine,
            fences,
            seen: Mutex::default(),
        }
    }

    /// Whether applications can use the directory here.
    pub fn health(&self) -> Result<(), &'static str> {
        match self.seen().answered {
            _ if self.fences.own().is_some() => Err("this node is fenced"),
            // During a migration, no gateway has the directory. Moving the address would not help.
            _ if self.path.is_none() || self.machine.is_paused() => Ok(()),
            None => Err("the shared directory is not mounted"),
            Some(time) if time.elapsed() > PATIENCE => Err("the shared directory does not answer"),
            Some(_) => Ok(()),
        }
    }

    /// The directory, if pods may get volumes in it now. Never the bare mount point.
    pub fn usable(&self) -> Result<&'static Path> {
        let path = self.path.context("this cluster has no shared directory")?;
        ensure!(self.fences.own().is_none(), "this node is fenced");
        ensure!(
            !self.machine.is_paused(),
            "the shared directory moves to another storage"
        );
        let is_there = self.is_local || self.machine.is_mounted(path);
        ensure!(is_there, "{} is not mounted", path.display());
        Ok(path)
    }

    /// The place for disks, if the storage has one. An error if it cannot be used now. Never the bare mount point.
    pub fn disk_directory(&self) -> Result<Option<&'static Path>> {
        self.usable()?;
        if let Some(path) = self.disks {
            ensure!(
                self.machine.is_mounted(path),
                "{} is not mounted",
                path.display()
            );
        }
        Ok(self.disks)
    }

    /// Works in the directory. The result counts only if it is still mounted: a mount that the storage refuses exists for
    /// a moment, and then the bare mount point answers in its place.
    pub fn inside<T>(&self, work: impl FnOnce(&'static Path) -> T) -> Result<T> {
        let result = work(self.usable()?);
        self.usable().map(|_| result)
    }

    /// `None`: the directory has not answered yet.
    pub fn space(&self) -> Option<Space> {
        self.seen().space
    }

    /// Whether nothing of the mount is left that existed before this loss of the node.
    pub fn has_ended_for(&self, loss: &str) -> bool {
        self.seen().ended_for.as_deref() == Some(loss)
    }

    /// Sets the folders for which this node does the chore. Returns those that are done.
    pub fn assign(&self, chore: Chore, folders: BTreeSet<String>) -> BTreeSet<String> {
        let mut seen = self.seen();
        let (wanted, done) = &mut seen.chores[chore as usize];
        done.retain(|name| folders.contains(name));
        *wanted = folders;
        done.clone()
    }

    /// Mounts and unmounts, for ever. It does not use the directory, so a storage that hangs cannot stop it.
    pub fn keep(&self) {
        let mut last = String::new();
        loop {
            let result = self.converge();
            let error = result.as_ref().err().map(|error| format!("{error:#}"));
            if let Some(error) = error.filter(|error| *error != last) {
                eprintln!("{error}");
                last = error;
            }
            std::thread::sleep(if result.is_ok() { TICK } else { RETRY });
        }
    }

    /// One round of [`Self::keep`].
    pub fn converge(&self) -> Result<()> {
        let path = self.path.filter(|_| !self.is_local);
        if let Some(loss) = self.fences.own() {
            if !self.has_ended_for(&loss) {
                self.machine.give_up_disks()?;
                let devices = self.machine.fuse_devices();
                self.seen().fenced.extend(devices);
                path.map(|path| self.machine.unmount(path)).transpose()?;
                eprintln!("this node is fenced, and has ended its mount");
                let mut seen = self.seen();
                (seen.answered, seen.ended_for) = (None, Some(loss));
            }
        } else if let Some(path) =
            path.filter(|it| !self.machine.is_paused() && !self.machine.is_mounted(it))
        {
            self.machine.mount(path)?;
            eprintln!("mounted {}", path.display());
        }
        Ok(())
    }

    /// Asks the directory for ever, and does the chores.
    pub fn watch(&self) {
        loop {
            std::thread::sleep(2 * TICK);
            self.probe();
        }
    }

    /// One round of [`Self::watch`].
    pub fn probe(&self) {
        let Ok((path, answer)) = self.inside(|path| (path, self.machine.statfs(path))) else {
            self.seen().answered = None;
            return;
        };
        match answer {
            Ok(space) => {
                let mut seen = self.seen();
                (seen.answered, seen.space) = (Some(Instant::now()), Some(space));
            }
            // Its program has died. Without the mount, `keep` starts a new one.
            Err(Errno::NOTCONN) if is_abandoned(path) => drop(self.machine.unmount(path)),
            Err(_) => return,
        }
        for chore in [Chore::Create, Chore::Archive] {
            let (wanted, done) = self.seen().chores[chore as usize].clone();
            for name in &wanted - &done {
                let performed = self.inside(|path| self.machine.perform(chore, path, &name));
                match performed.flatten() {
                    Ok(()) => drop(self.seen().chores[chore as usize].1.insert(name)),
                    Err(error) => eprintln!("{error:#}"),
                }
            }
        }
    }

    /// Gives pods the new mount after the client of the old one has died, for ever. Anybody may have mounted it.
    pub fn recover(&self) {
        let (mut recovery, mut last) = (Recovery::default(), String::new());
        loop {
            std::thread::sleep(2 * TICK);
            let Ok(path) = self.usable() else { continue };
            let Some(current) = kernel::mount_at(path).filter(|it| it.is_fuse) else {
                continue;
            };
            let fenced = {
                let mut seen = self.seen();
                if self.fences.own().is_none() {
                    seen.fenced.remove(&current.device);
                }
                seen.fenced.clone()
            };
            let result = recovery.run(&current, &fenced);
            let error = result.err().map(|error| format!("{error:#}"));
            if let Some(error) = error.filter(|error| *error != last) {
                eprintln!("{error}");
                last = error;
            }
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().expect("a panic ends the program")
    }
}

fn is_abandoned(path: &Path) -> bool {
    kernel::mount_at(path).is_some_and(|it| it.is_fuse) && kernel::fuse_clients(path).is_empty()
}

/// Mounts as at boot. Through systemd, so that the storage's client does not end with the agent.
pub fn start(path: &Path) -> Result<()> {
    let mut command = Command::new("timeout");
    command.env_remove("NOTIFY_SOCKET");
    let output = command
        .args(["120", "systemctl", "start", "--"])
        .arg(path)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cannot mount {}: {}",
        path.display(),
        printed.trim()
    );
    Ok(())
}

/// Ends the mount for good. The mounts of pods stay, and every access to them fails: without them, an old pod could
/// write to the node's own disk.
pub fn end(path: &Path) -> Result<()> {
    // A client would open its files again after the fence, and send what it has buffered.
    let clients = kernel::fuse_clients(path);
    for client in clients.iter().filter_map(|id| Pid::from_raw(*id)) {
        let _ = kill_process(client, Signal::KILL);
    }
    while kernel::mount_at(path).is_some() {
        unmount(path, UnmountFlags::FORCE | UnmountFlags::DETACH)
            .with_context(|| format!("cannot unmount {}", path.display()))?;
    }
    for _ in 0..20 {
        if kernel::fuse_clients(path).is_empty() {
            return Ok(());
        }
        std::thread::sleep(TICK);
    }
    bail!("the client of {} does not end", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{in_empty_cluster, machine};

    #[test]
    fn work_does_not_count_if_the_mount_has_ended_meanwhile() {
        in_empty_cluster(async {
            let (config, own) = (&*Box::leak(Box::new(Config::example("k1"))), machine(0));
            let fences = Box::leak(Box::new(Fences::restore(config, own).unwrap()));
            let mount = Mount::new(config, own, fences);
            mount.converge().unwrap();
            assert_eq!(mount.inside(|_| 7).unwrap(), 7);
            let error = mount.inside(|path| own.unmount(path)).unwrap_err();
            assert!(error.to_string().ends_with("is not mounted"), "{error}");
        });
    }
}
