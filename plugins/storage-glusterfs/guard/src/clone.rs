//! `arcus-storage-clone`: clones the shards that the bricks of this node have of a disk, with reflinks.
//! docs/writing-plugins/backups.md describes its commands.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{ErrorKind, stdout};
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use anyhow::{Context, Result, bail, ensure};
use arcus_agent_types::clones::StoredCopy;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

use crate::{REPORT, Report, counter};

const STATE: &str = "/var/lib/glusterd";

/// A brick of this node.
struct Brick {
    /// As the other bricks name it in their attributes.
    id: String,
    path: PathBuf,
    set: usize,
    sets: usize,
    /// The ids of its set.
    copies: Vec<String>,
    is_arbiter: bool,
}

pub fn run(volume: &str, words: &[&str]) -> Result<()> {
    // A brick that has gone back in time has missed writes that nobody has recorded.
    let report: Report =
        serde_json::from_slice(&fs::read(REPORT).context("the guard does not run")?)?;
    ensure!(
        !report.closed,
        "the guard has closed the bricks of this node"
    );
    let mut bricks = bricks(Path::new(STATE), volume)?;
    bricks.retain(|it| counter::is_brick(&it.path.to_string_lossy()));
    match *words {
        ["inspect", name] | ["inspect", name, _] => {
            let all = bricks
                .iter()
                .map(|it| it.inspect(name, words.get(2).copied()));
            let all = all.collect::<Result<Vec<_>>>()?;
            // A shard that moves to another set could be in neither clone.
            let moving = Command::new("pgrep")
                .args(["-f", &format!("volfile-id rebalance/{volume} ")])
                .output()?;
            ensure!(
                !moving.status.success(),
                "the volume {volume} is being rebalanced"
            );
            Ok(serde_json::to_writer(stdout(), &all)?)
        }
        ["make", name, key, id] => {
            let brick = bricks
                .iter()
                .find(|it| it.id == id)
                .context("this node has no such brick")?;
            brick.clone_to(name, key, &stdout().as_fd().try_clone_to_owned()?.into())
        }
        _ => bail!("usage: arcus-storage-clone inspect NAME [KEY] | make NAME KEY COPY"),
    }
}

fn settings(path: &Path) -> Result<BTreeMap<String, String>> {
    let text =
        fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let pairs = text.lines().filter_map(|it| it.split_once('='));
    Ok(pairs
        .map(|(key, value)| (key.into(), value.into()))
        .collect())
}

/// From the files of glusterd, because its command would take the lock of the pool.
fn bricks(state: &Path, volume: &str) -> Result<Vec<Brick>> {
    let folder = state.join("vols").join(volume);
    let (info, own) = (
        settings(&folder.join("info"))?,
        settings(&state.join("glusterd.info"))?,
    );
    let number = |key: &str| {
        info.get(key)
            .and_then(|it| it.parse::<usize>().ok())
            .unwrap_or(0)
    };
    let files = (0..).map_while(|place| info.get(&format!("brick-{place}")));
    let all = files
        .map(|it| settings(&folder.join("bricks").join(it)))
        .collect::<Result<Vec<_>>>()?;
    ensure!(
        number("replica_count") == 3,
        "the volume {volume} has no quorum"
    );
    let mut found = Vec::new();
    for (set, members) in all.chunks(3).enumerate() {
        let ids = members.iter().map(|it| it.get("brick-id").cloned());
        let copies = ids
            .collect::<Option<Vec<_>>>()
            .context("a brick has no id")?;
        for (place, brick) in members
            .iter()
            .enumerate()
            .filter(|it| it.1.get("uuid") == own.get("UUID"))
        {
            found.push(Brick {
                id: copies[place].clone(),
                path: brick.get("path").context("a brick has no path")?.into(),
                set,
                sets: all.len() / 3,
                copies: copies.clone(),
                is_arbiter: place == 2 && number("arbiter_count") > 0,
            });
        }
    }
    Ok(found)
}

/// `None`: the file or the attribute does not exist.
fn attribute(path: &Path, name: &str) -> Result<Option<Vec<u8>>> {
    let mut value = [0; 256];
    match rustix::fs::lgetxattr(path, name, &mut value) {
        Ok(length) => Ok(Some(value[..length].into())),
        Err(Errno::NODATA | Errno::NOENT) => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Such an entry only says that another set has the file.
fn is_stored(path: &Path) -> Result<bool> {
    Ok(path.try_exists()? && attribute(path, "trusted.glusterfs.dht.linkto")?.is_none())
}

/// The id that the names of its shards have, and their size, as `ID.BYTES`.
fn key_of(first: &Path) -> Result<Option<String>> {
    let (id, size) = (
        attribute(first, "trusted.gfid")?,
        attribute(first, "trusted.glusterfs.shard.block-size")?,
    );
    let Some((id, size)) = id.zip(size).filter(|_| is_stored(first).unwrap_or(false)) else {
        return Ok(None);
    };
    let mut id = format!("{:032x}", u128::from_be_bytes(id[..].try_into()?));
    for place in [20, 16, 12, 8] {
        id.insert(place, '-');
    }
    Ok(Some(format!(
        "{id}.{}",
        u64::from_be_bytes(size[..].try_into()?)
    )))
}

impl Brick {
    fn first(&self, name: &str) -> PathBuf {
        self.path.join("claims").join(name)
    }

    /// The size of a shard, and the files by their numbers.
    fn shards(&self, name: &str, key: &str) -> Result<(u64, BTreeMap<u64, PathBuf>)> {
        let (id, size) = key.split_once('.').context("this is no key")?;
        let mut all = BTreeMap::new();
        if key_of(&self.first(name))?.is_some_and(|it| it == key) {
            all.insert(0, self.first(name));
        }
        let entries = match fs::read_dir(self.path.join(".shard")) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            other => Some(other?),
        };
        for entry in entries.into_iter().flatten() {
            let (entry, number) = entry.map(|it| (it.path(), it.file_name()))?;
            let number = number
                .to_str()
                .and_then(|it| it.strip_prefix(id)?.strip_prefix('.')?.parse().ok());
            if let Some(number) = number
                && is_stored(&entry)?
            {
                all.insert(number, entry);
            }
        }
        Ok((size.parse()?, all))
    }

    /// The other bricks of which this one knows that they lack a change of these entries.
    fn blamed<'a>(&self, paths: impl IntoIterator<Item = &'a PathBuf>) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for path in paths {
            for id in &self.copies {
                let counters = attribute(path, &format!("trusted.afr.{id}"))?.unwrap_or_default();
                if counters.iter().any(|it| *it != 0) && !found.contains(id) {
                    found.push(id.clone());
                }
            }
        }
        Ok(found)
    }

    fn inspect(&self, name: &str, key: Option<&str>) -> Result<StoredCopy> {
        // Healing moves a mark from a folder to its entries, so they are read in that order.
        let above = [
            self.path.clone(),
            self.path.join("claims"),
            self.path.join(".shard"),
            self.first(name),
        ];
        let mut outdated = self.blamed(&above)?;
        let (size, shards) = key
            .map(|it| self.shards(name, it))
            .transpose()?
            .unwrap_or_default();
        outdated.extend(self.blamed(shards.values())?);
        let folder = self.path.join(".glusterfs");
        Ok(StoredCopy {
            id: self.id.clone(),
            part: self.set,
            parts: self.sets,
            witnesses: 2,
            outdated,
            key: key_of(&self.first(name))?,
            folder: (!self.is_arbiter && has_reflinks(&folder)).then_some(folder),
            ranges: shards.keys().map(|it| (it * size, size)).collect(),
        })
    }

    /// The mtime of an earlier clone is its start. Only the shards that have changed since are cloned again.
    fn clone_to(&self, name: &str, key: &str, clone: &File) -> Result<()> {
        let (earlier, begun) = (clone.metadata()?, SystemTime::now());
        let since = if earlier.len() > 0 {
            earlier.mtime() - 1
        } else {
            0
        };
        let (size, shards) = self.shards(name, key)?;
        for (number, path) in shards {
            let shard = File::open(path)?;
            let (found, mut from, mut to) = (shard.metadata()?, 0, number * size);
            let length = if found.ctime() < since {
                0
            } else {
                found.len().min(size)
            };
            // XFS and Btrfs share the blocks.
            while from < length {
                let left = usize::try_from(length - from)?;
                let copied = rustix::fs::copy_file_range(
                    &shard,
                    Some(&mut from),
                    clone,
                    Some(&mut to),
                    left,
                )?;
                ensure!(copied > 0, "a shard has become shorter");
            }
        }
        Ok(clone.set_modified(begun)?)
    }
}

fn has_reflinks(folder: &Path) -> bool {
    let new = || {
        rustix::fs::open(
            folder,
            OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC,
            Mode::RUSR,
        )
    };
    new()
        .and_then(|it| rustix::fs::ioctl_ficlone(new()?, it))
        .is_ok()
}
