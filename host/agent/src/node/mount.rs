//! Keeps the shared directory and the place for disks mounted, and ends their mounts when this node is fenced.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rustix::io::Errno;

use crate::config::Config;
use crate::node::network::fence::Fences;
use crate::node::system::directory::{Directory, Presence};
use crate::node::system::machine::{Chore, Machine, Places, Space};

pub const TICK: Duration = Duration::from_millis(500);
/// Pause after a mount has failed. systemd refuses a unit that starts more often.
pub const RETRY: Duration = Duration::from_secs(3);

pub struct Mount {
    /// Name of this node.
    pub node: &'static str,
    config: &'static Config,
    /// `None`: this node does not need the directory.
    shared: Option<Directory>,
    disks: Option<Directory>,
    /// They are folders of this node's own disk.
    is_local: bool,
    machine: &'static dyn Machine,
    pub fences: &'static Fences,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// The last answer of the shared directory.
    space: Option<Space>,
    /// The loss for which the mounts were ended.
    ended_for: Option<String>,
    /// The devices of FUSE mounts at the time of a fence. Pods that still have one may run elsewhere by now.
    fenced: BTreeSet<String>,
    /// By [`Chore`]: the folders that need it, and those of them that are done.
    chores: [(BTreeSet<String>, BTreeSet<String>); 2],
}

impl Mount {
    pub fn new(
        config: &'static Config,
        machine: &'static dyn Machine,
        fences: &'static Fences,
    ) -> Self {
        let me = config.me();
        let needed =
            |path: Option<&'static Path>| path.filter(|_| me.runs_pods).map(Directory::new);
        Self {
            node: &config.own,
            config,
            shared: needed(config.shared.as_deref()),
            disks: needed(config.disk_directory.as_deref()),
            is_local: me.stores_directory,
            machine,
            fences,
            seen: Mutex::default(),
        }
    }

    fn directories(&self) -> impl Iterator<Item = &Directory> {
        self.shared.iter().chain(&self.disks)
    }

    /// Whether applications can use the storage here.
    pub fn health(&self) -> Result<(), &'static str> {
        let (shared, disks) = (self.shared.as_ref(), self.disks.as_ref());
        match shared.filter(|it| !it.works()) {
            _ if self.fences.own().is_some() => Err("this node is fenced"),
            // During a migration, no gateway has the directory. Moving the address would not help.
            _ if self.machine.is_paused() => Ok(()),
            Some(it) if it.has_answered() => Err("the shared directory does not answer"),
            Some(_) => Err("the shared directory is not mounted"),
            None if disks.is_none_or(Directory::works) => Ok(()),
            None => Err("the place for disks is not mounted, or does not answer"),
        }
    }

    /// Whether this node lacks its connection to the storage. A storage that is full or slow is still connected.
    pub fn is_disconnected(&self) -> bool {
        !self.machine.is_paused() && self.directories().any(Directory::is_disconnected)
    }

    /// The shared directory, if pods may get volumes in it now. Never the bare mount point.
    pub fn usable(&self) -> Result<&'static Path> {
        let shared = self.shared.as_ref();
        self.connected(shared.context("this cluster has no shared directory")?)
    }

    /// The place for disks, if the storage has one. An error if it cannot be used now. Never the bare mount point.
    pub fn disk_directory(&self) -> Result<Option<&'static Path>> {
        let disks = self.disks.as_ref();
        let disks = disks.filter(|it| self.presence(it) != Presence::Migrated);
        disks.map(|it| self.connected(it)).transpose()
    }

    fn presence(&self, directory: &Directory) -> Presence {
        self.machine.presence(self.config, directory.path)
    }

    fn connected(&self, directory: &Directory) -> Result<&'static Path> {
        let path = self.mounted(directory)?;
        ensure!(
            !directory.is_disconnected(),
            "{} has no connection to the storage",
            path.display()
        );
        Ok(path)
    }

    fn mounted(&self, &Directory { path, .. }: &Directory) -> Result<&'static Path> {
        ensure!(self.fences.own().is_none(), "this node is fenced");
        ensure!(
            !self.machine.is_paused(),
            "the shared directory moves to another storage"
        );
        let is_there = self.is_local || self.machine.is_mounted(path);
        ensure!(is_there, "{} is not mounted", path.display());
        Ok(path)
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

    /// Whether nothing of the mounts is left that existed before this loss of the node.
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
        match self.fences.own() {
            None => self.for_each_mount(|it| self.start(it)),
            Some(loss) if self.has_ended_for(&loss) => Ok(()),
            Some(loss) => {
                self.machine.give_up_disks()?;
                let devices = self.machine.fuse_devices();
                self.seen().fenced.extend(devices);
                self.for_each_mount(|it| self.end(it))?;
                eprintln!("this node is fenced, and has ended its mount");
                self.seen().ended_for = Some(loss);
                Ok(())
            }
        }
    }

    /// Tries all, and returns the first error.
    fn for_each_mount(&self, act: impl Fn(&Directory) -> Result<()>) -> Result<()> {
        let mut result = Ok(());
        for directory in self.directories().filter(|_| !self.is_local) {
            result = result.and(act(directory));
        }
        result
    }

    fn start(&self, directory: &Directory) -> Result<()> {
        let path = directory.path;
        let is_needed = !self.machine.is_paused()
            && !self.machine.is_mounted(path)
            && !directory.is_excused()
            && self.presence(directory) == Presence::Installed;
        if is_needed {
            let result = self.machine.mount(path);
            directory.note_mount(result.is_ok());
            result?;
            eprintln!("mounted {}", path.display());
        }
        Ok(())
    }

    fn end(&self, directory: &Directory) -> Result<()> {
        directory.note_unmounted();
        self.machine.unmount(directory.path)
    }

    /// Asks the directories for ever, and does the chores. Each has a thread, so that their waits do not add up.
    pub fn watch(&'static self) {
        for probe in [Self::probe_disks, Self::probe_shared, Self::probe_servers] {
            std::thread::spawn(move || {
                loop {
                    std::thread::sleep(2 * TICK);
                    probe(self);
                }
            });
        }
    }

    /// One round of [`Self::watch`].
    #[cfg(test)]
    pub fn probe(&self) {
        self.probe_disks();
        self.probe_shared();
    }

    /// A client of a storage outside the cluster can wait for its servers without an error.
    pub fn probe_servers(&self) {
        if let Some((shared, servers)) = self.shared.as_ref().zip(self.config.outside())
            && shared.is_quiet()
            && !self.machine.reaches(servers)
        {
            shared.note_refusal();
        }
    }

    fn probe_disks(&self) {
        if let Some(disks) = &self.disks {
            self.ask(disks);
        }
    }

    fn probe_shared(&self) {
        let space = self.shared.as_ref().and_then(|it| self.ask(it));
        if space.is_some() {
            self.seen().space = space;
            self.do_chores();
        }
    }

    /// Notes how the directory answers. `None`: it does not work.
    fn ask(&self, directory: &Directory) -> Option<Space> {
        if self.presence(directory) != Presence::Installed {
            directory.note_absent();
            return None;
        }
        let answer = self.mounted(directory).map(|it| self.machine.ask(it));
        // Otherwise the bare mount point may have answered.
        let (Ok(answer), Ok(path)) = (answer, self.mounted(directory)) else {
            directory.note_unmounted();
            return None;
        };
        match answer {
            Ok(_) => directory.note_answer(),
            // Without the mount, `keep` starts a new client.
            Err(Errno::NOTCONN) if self.machine.is_abandoned(path) => {
                drop(self.machine.unmount(path))
            }
            Err(Errno::SHUTDOWN) => {
                eprintln!("the storage has ended the session of {}", path.display());
                drop(self.machine.unmount(path))
            }
            Err(Errno::NOTCONN) => directory.note_refusal(),
            Err(_) => {}
        }
        answer.ok()
    }

    fn do_chores(&self) {
        for chore in [Chore::Create, Chore::Archive] {
            let (wanted, done) = self.seen().chores[chore as usize].clone();
            for name in &wanted - &done {
                match self.perform(chore, &name) {
                    Ok(()) => drop(self.seen().chores[chore as usize].1.insert(name)),
                    Err(error) => eprintln!("{error:#}"),
                }
            }
        }
    }

    fn places(&self) -> Result<Places<'static>> {
        Ok(Places {
            shared: self.usable()?,
            disks: self.disk_directory()?,
        })
    }

    fn perform(&self, chore: Chore, folder: &str) -> Result<()> {
        self.machine.perform(chore, self.places()?, folder)?;
        // As in `inside`.
        self.places().map(drop)
    }

    /// The devices of mounts that a fence has ended. Linux can give the number of one to the `current` mount.
    pub fn fenced_devices(&self, current: &str) -> BTreeSet<String> {
        let mut seen = self.seen();
        if self.fences.own().is_none() {
            seen.fenced.remove(current);
        }
        seen.fenced.clone()
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().expect("a panic ends the program")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::{DISKS, Kind, config, in_empty_cluster, machine, world};

    /// The mounts of k1, with a place for disks in its settings.
    fn started(place: Presence) -> Mount {
        world(|world| (world.scenario.has_place, world.place) = (true, place));
        let (config, own) = (config(0), machine(0));
        let fences = Box::leak(Box::new(Fences::restore(config, own).unwrap()));
        let mount = Mount::new(config, own, fences);
        mount.converge().unwrap();
        mount
    }

    async fn run(mount: &Mount, seconds: u32) {
        for _ in 0..seconds {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let _ = mount.converge();
            mount.probe();
        }
    }

    #[test]
    fn work_does_not_count_if_the_mount_has_ended_meanwhile() {
        in_empty_cluster(async {
            let mount = started(Presence::Installed);
            assert_eq!(mount.inside(|_| 7).unwrap(), 7);
            let error = mount.inside(|path| machine(0).unmount(path)).unwrap_err();
            assert!(error.to_string().ends_with("is not mounted"), "{error}");
        });
    }

    #[test]
    fn a_place_that_is_being_added_is_neither_a_fault_nor_empty() {
        in_empty_cluster(async {
            let mount = started(Presence::Awaited);
            run(&mount, 60).await;
            assert!(mount.usable().is_ok() && mount.disk_directory().is_err());
            world(|world| world.place = Presence::Installed);
            for _ in 0..40 {
                assert!(mount.health().is_ok() && !mount.is_disconnected());
                run(&mount, 1).await;
            }
            assert!(mount.disk_directory().unwrap().is_some());
        });
    }

    #[test]
    fn the_place_of_the_old_storage_is_not_used_after_a_migration() {
        in_empty_cluster(async {
            let mount = started(Presence::Migrated);
            run(&mount, 40).await;
            assert_eq!(mount.disk_directory().unwrap(), None);
            assert!(mount.health().is_ok());
            assert_eq!(world(|world| world.nodes[0].mounts[DISKS]), None);
        });
    }

    #[test]
    fn only_the_mount_whose_client_has_died_is_replaced() {
        in_empty_cluster(async {
            let mount = started(Presence::Installed);
            for dead in 0..2 {
                let before = world(|world| world.nodes[0].mounts);
                world(|world| world.nodes[0].abandoned = before[dead]);
                run(&mount, 2).await;
                let after = world(|world| world.nodes[0].mounts);
                assert!(after[dead] > before[dead] && after[1 - dead] == before[1 - dead]);
            }
        });
    }

    #[test]
    fn a_mount_with_one_brick_gives_no_disk_and_raises_the_alert() {
        in_empty_cluster(async {
            let mount = started(Presence::Installed);
            for kind in [Kind::BrickDown, Kind::DiskBrickDown] {
                for is_down in [true, false] {
                    world(|world| [1, 2].map(|node| world.set(node, kind, is_down)));
                    run(&mount, 1).await;
                    assert_eq!(mount.is_disconnected(), is_down);
                    assert_eq!(mount.disk_directory().is_err(), is_down);
                    run(&mount, 26).await;
                    assert_eq!(mount.health().is_err(), is_down);
                }
            }
        });
    }
}
