//! What an agent does for a backup. All that a session has made ends with its connection.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt as _;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use arcus_agent_types::clones::StoredCopy;
use arcus_backup::reading::{Obstacle, Refusal, SETTLED_S, Walk, stamp};
use rustix::fs::{Mode, OFlags};
use rustix::mount::{UnmountFlags, unmount};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::copy::{self, LocalCopy};
use super::hold::Hold;
use super::link::{FRAME, Link, PATIENCE};
use crate::config::Config;
use crate::node::volumes::disks::mounted::MountedDisk;
use crate::node::volumes::disks::{device, image};
use crate::node::volumes::{folders, read_only};

/// A program of the storage plugin. docs/writing-plugins/backups.md describes it.
const STORAGE_CLONE: &str = "/usr/local/sbin/arcus-storage-clone";
/// While a clone exists, changed blocks take space twice. It ends when less than this is free, in percent.
const RESERVE: u64 = 5;
const TICK: Duration = Duration::from_millis(200);
/// No backup takes longer.
const LONGEST: Duration = Duration::from_hours(24);
/// The client of GlusterFS remembers times and small files for one second.
const CACHE: Duration = Duration::from_millis(1100);

/// Each gets a result as JSON, except `Read`.
#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    /// Of a disk that a pod of this node has.
    Stamp(String),
    /// What this server stores of a disk.
    Inspect {
        volume: String,
        key: Option<String>,
    },
    /// Clones a stored copy, or brings its clone up to date.
    Clone {
        volume: String,
        key: String,
        copy: String,
        folder: PathBuf,
    },
    /// Gets a frame with these bytes of a clone, or an empty one.
    Read {
        volume: String,
        copy: String,
        offset: u64,
        length: u64,
    },
    Freeze {
        volumes: Vec<String>,
        limit_ms: u64,
    },
    Pause {
        path: String,
        limit_ms: u64,
    },
    /// Fails if a freeze or a pause has already ended.
    Resume,
    /// Copies disks or a folder, until the changes that are left fit into a pause.
    Copy {
        volumes: Vec<String>,
        are_disks: bool,
        kib: u64,
        limit_ms: u64,
    },
    /// Copies the last changes, while the writers are stopped.
    Update {
        limit_ms: u64,
    },
    /// Returns the folder with the copies.
    Finish,
    /// Fails if a clone or a copy was dropped. It also lets the agent end them before its answer.
    End,
}

/// The side of the backup.
pub struct Peer {
    pub name: String,
    link: Link,
}

impl Peer {
    pub fn open(shared: &Path, name: &str, address: std::net::IpAddr) -> Result<Self> {
        let link = Link::open(shared, address, "")?;
        let mut link = link.with_context(|| format!("the agent of {name} does not answer"))?;
        link.read()?;
        // A first copy can take long. Other limits end a connection whose node has died.
        link.stream.set_read_timeout(Some(6 * PATIENCE))?;
        Ok(Self {
            name: name.into(),
            link,
        })
    }

    pub fn send(&mut self, order: &Order) -> Result<()> {
        self.link.write(serde_json::to_vec(order)?)
    }

    pub fn bytes(&mut self) -> Result<Vec<u8>> {
        (self.link.read()).with_context(|| format!("the connection to {} has ended", self.name))
    }

    pub fn receive<T: DeserializeOwned>(&mut self) -> Result<T> {
        let result: Result<T, Refusal> = serde_json::from_slice(&self.bytes()?)?;
        result.with_context(|| format!("on {}", self.name))
    }

    pub fn ask<T: DeserializeOwned>(&mut self, order: &Order) -> Result<T> {
        self.send(order).and_then(|()| self.receive())
    }
}

enum Source {
    Disk(String),
    Folder(File),
}

struct Session<'a> {
    config: &'a Config,
    shared: &'a Path,
    hold: Option<(Hold, Duration)>,
    /// By volume and copy. They have no name, so they also end with a crash.
    clones: BTreeMap<(String, String), File>,
    copies: Vec<(Source, LocalCopy)>,
    has_dropped: bool,
}

pub fn serve(config: &Config, shared: &Path, mut link: Link) -> Result<()> {
    let mut session = Session {
        config,
        shared,
        hold: None,
        clones: BTreeMap::new(),
        copies: Vec::new(),
        has_dropped: false,
    };
    link.write(Vec::new())?;
    let (begun, mut watched) = (Instant::now(), Instant::now());
    while begun.elapsed() < LONGEST {
        if watched.elapsed() >= TICK {
            session.keep_room();
            watched = Instant::now();
        }
        link.stream.set_read_timeout(Some(TICK))?;
        match link.stream.peek(&mut [0]) {
            Ok(0) => break,
            Err(error)
                if [ErrorKind::WouldBlock, ErrorKind::Interrupted].contains(&error.kind()) =>
            {
                continue;
            }
            other => other?,
        };
        link.stream.set_read_timeout(Some(PATIENCE))?;
        let answer = match serde_json::from_slice(&link.read()?)? {
            Order::Read {
                volume,
                copy,
                offset,
                length,
            } => session
                .read(&(volume, copy), offset, length)
                .unwrap_or_default(),
            order => serde_json::to_vec(&session.perform(order).map_err(|it| Refusal::of(&it)))?,
        };
        link.write(answer)?;
    }
    Ok(())
}

fn has_room(clone: &File) -> bool {
    rustix::fs::fstatvfs(clone).is_ok_and(|it| it.f_bavail >= it.f_blocks / 100 * RESERVE)
}

fn clone_program(words: &[&str], output: Stdio) -> Result<Vec<u8>> {
    let mut command = Command::new("timeout");
    command.args(["600", STORAGE_CLONE]).args(words);
    let ended = command.stdin(Stdio::null()).stdout(output).output()?;
    ensure!(
        ended.status.success(),
        "{}",
        String::from_utf8_lossy(&ended.stderr).trim()
    );
    Ok(ended.stdout)
}

impl Session<'_> {
    fn keep_room(&mut self) {
        let is_full = !self.copies.is_empty() && copy::require_room(0).is_err();
        if is_full || !self.clones.values().all(has_room) {
            self.has_dropped = true;
            self.clones.clear();
            self.copies.clear();
        }
    }

    fn read(&self, key: &(String, String), offset: u64, length: u64) -> Option<Vec<u8>> {
        let (clone, mut data) = (
            self.clones.get(key)?,
            vec![0; length.min(FRAME).try_into().ok()?],
        );
        let stored = clone
            .metadata()
            .ok()?
            .len()
            .saturating_sub(offset)
            .min(data.len() as u64);
        clone
            .read_exact_at(&mut data[..stored.try_into().ok()?], offset)
            .ok()?;
        Some(data)
    }

    fn perform(&mut self, order: Order) -> Result<Value> {
        let time = Duration::from_millis;
        match order {
            Order::Stamp(volume) => return Ok(json!(stamp_of(&volume))),
            Order::Inspect { volume, key } => {
                return Ok(json!(self.inspect(&volume, key.as_deref())?));
            }
            Order::Clone {
                volume,
                key,
                copy,
                folder,
            } => self.make_clone(volume, &key, copy, &folder)?,
            Order::Read { .. } => bail!("a read has no result"),
            Order::Freeze { volumes, limit_ms } => {
                return Ok(self.keep(Hold::of_disks(&volumes, time(limit_ms))?, limit_ms));
            }
            Order::Pause { path, limit_ms } => {
                return Ok(self.keep(Hold::of_folder(&path, time(limit_ms))?, limit_ms));
            }
            Order::Resume => (self.hold.take()).map_or(Ok(()), |(hold, limit)| hold.end(limit))?,
            Order::Copy {
                volumes,
                are_disks,
                kib,
                limit_ms,
            } => {
                if self.copies.is_empty() {
                    copy::require_room(kib.saturating_mul(1024))?;
                    let start = |it: &String| self.start_copy(it, are_disks);
                    self.copies = volumes.iter().map(start).collect::<Result<_>>()?;
                }
                self.catch_up(time(limit_ms))?;
            }
            Order::Update { limit_ms } => _ = self.update(Some(Instant::now() + time(limit_ms)))?,
            Order::Finish => {
                for (source, copy) in &mut self.copies {
                    copy.finish(match source {
                        Source::Disk(volume) => Some(volume),
                        Source::Folder(_) => None,
                    })?;
                }
                return Ok(json!(self.copies.first().map(|it| &it.1.folder)));
            }
            Order::End => {
                (self.hold, self.clones, self.copies) = Default::default();
                ensure!(!self.has_dropped, "its disk has become too full");
            }
        }
        Ok(Value::Null)
    }

    /// Returns whether it has stopped anything.
    fn keep(&mut self, hold: Hold, limit_ms: u64) -> Value {
        let has_stopped = !hold.is_empty();
        self.hold = Some((hold, Duration::from_millis(limit_ms)));
        json!(has_stopped)
    }

    fn inspect(&self, volume: &str, key: Option<&str>) -> Result<Vec<StoredCopy>> {
        folders::check_name(volume)?;
        if self.config.disk_directory.is_none() || !Path::new(STORAGE_CLONE).exists() {
            return Ok(Vec::new());
        }
        let words = Vec::from_iter(["inspect", volume].into_iter().chain(key));
        Ok(serde_json::from_slice(&clone_program(
            &words,
            Stdio::piped(),
        )?)?)
    }

    fn make_clone(&mut self, volume: String, key: &str, copy: String, folder: &Path) -> Result<()> {
        folders::check_name(&volume)?;
        let name = (volume, copy);
        let new = || {
            rustix::fs::open(
                folder,
                OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC,
                Mode::RUSR,
            )
        };
        let file = self
            .clones
            .remove(&name)
            .map_or_else(|| new().map(File::from), Ok)?;
        ensure!(
            has_room(&file),
            "{} has less than {RESERVE} % free",
            folder.display()
        );
        clone_program(&["make", &name.0, key, &name.1], file.try_clone()?.into())?;
        self.clones.insert(name, file);
        Ok(())
    }

    fn start_copy(&self, volume: &str, is_disk: bool) -> Result<(Source, LocalCopy)> {
        let mut parts = Path::new(volume).components();
        ensure!(
            parts.all(|it| matches!(it, Component::Normal(_))),
            "this is no volume"
        );
        let copy = LocalCopy::new(volume, is_disk)?;
        if is_disk {
            return Ok((Source::Disk(volume.into()), copy));
        }
        // With a client of its own, the pods of this node do not fill its cache.
        let target = device::note(&format!(".{:?}", std::thread::current().id()))?;
        fs::create_dir_all(&target)?;
        let opened = read_only::bind(self.shared, &self.shared.join(volume), &target)
            .and_then(|()| Ok(File::open(&target)?));
        let _ = unmount(&target, UnmountFlags::DETACH);
        fs::remove_dir(target)?;
        Ok((Source::Folder(opened?), copy))
    }

    /// The pause has one more round, and a comparison.
    fn catch_up(&mut self, limit: Duration) -> Result<()> {
        for _ in 0..5 {
            if self.update(None)? < limit * 2 / 3 {
                let has_cache = self
                    .copies
                    .iter()
                    .any(|it| matches!(it.0, Source::Folder(_)));
                std::thread::sleep(if has_cache { CACHE } else { Duration::ZERO });
                return Ok(());
            }
        }
        let message = format!(
            "its changes take longer to copy than the {} ms of a pause",
            limit.as_millis()
        );
        bail!(Obstacle::TooBusy.because(message))
    }

    /// `end`: that of the pause. Returns the time without the syncs, which a frozen disk does not need.
    fn update(&mut self, end: Option<Instant>) -> Result<Duration> {
        let mut time = Duration::ZERO;
        ensure!(
            !self.has_dropped,
            Obstacle::TooLarge.because("the disk has become too full for the copy")
        );
        for (source, copy) in &mut self.copies {
            let (disk, root) = match source {
                Source::Folder(root) => (None, root.try_clone()?),
                Source::Disk(volume) => {
                    let disk = MountedDisk::of(volume).context("the pod has ended")?;
                    let root = disk.open()?;
                    // After this, each write to a mapped page changes the ctime again.
                    rustix::fs::syncfs(&root)?;
                    (Some(disk), root)
                }
            };
            let (begun, mut watcher) = (Instant::now(), disk.as_ref().map(MountedDisk::watcher));
            copy.update(&root, &mut || {
                let is_late = end.is_some_and(|it| Instant::now() > it);
                ensure!(
                    !is_late,
                    Obstacle::TooBusy.because("its last changes take longer to copy than a pause")
                );
                ensure!(watcher.as_mut().is_none_or(|it| it()), "the pod has ended");
                copy::require_room(0)
            })?;
            time += begun.elapsed();
            match &disk {
                Some(disk) => ensure!(!disk.device.has_errors(), "the disk has failed"),
                None => ensure!(
                    end.is_none() || copy.is_current(&root),
                    Obstacle::TooBusy.because("it has changed while its pods were paused")
                ),
            }
        }
        Ok(time)
    }
}

fn stamp_of(volume: &str) -> Option<u64> {
    let disk = MountedDisk::of(volume)?;
    let (root, mut is_mounted) = (disk.open().ok()?, disk.watcher());
    // A mapped page that is already dirty could change later without a new ctime.
    rustix::fs::syncfs(&root).ok()?;
    let top = image::path_of(&root).join("");
    let entries = Walk::new(top.clone(), |_| true).take_while(|_| is_mounted());
    let found = stamp(&top, entries, SETTLED_S);
    found.filter(|_| is_mounted() && !disk.device.has_errors())
}
