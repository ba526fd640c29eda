//! Gives the space of deleted files back to the storage, for mounted disks in the place for disks.
//!
//! `fstrim` would discard all free blocks in one go, and GlusterFS creates each shard that a discard touches. So this
//! leaves out the block groups that were never used, and rests after each of the others.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use k8s_openapi::jiff::Timestamp;

use super::header::{self, GROUP};
use super::mounted::MountedDisk;
use super::{image, ioctl, places, repair};
use crate::config::Config;
use crate::node::mount::Mount;

/// Seconds between two passes over a disk.
const PERIOD_S: u64 = 12 * 3600;
/// Pause between two searches for new mounts, and between two notes of the progress.
const TICK: Duration = Duration::from_secs(5);
/// The note of a disk that stays mounted is read again after this time.
const RECHECK: Duration = Duration::from_secs(900);

/// Trims the disks of this node when they are due, for ever.
pub fn keep(config: &Config, mount: &Mount) {
    let mut seen = BTreeMap::<String, Instant>::new();
    loop {
        sleep(TICK);
        let volumes = mounted();
        seen.retain(|volume, time| volumes.contains(volume) && time.elapsed() < RECHECK);
        for volume in volumes {
            if !seen.contains_key(&volume) && matches!(mount.disk_directory(), Ok(Some(_))) {
                if let Err(error) = if_due(config, &volume, Timestamp::now().as_second()) {
                    eprintln!("{volume}: {error:#}");
                }
                seen.insert(volume, Instant::now());
            }
        }
    }
}

/// `arcus-agent trim`: trims the disks of this node now.
pub fn all(config: &Config) -> Result<()> {
    let one = |volume: &str| {
        if is_in_place(config, volume)? {
            trim(volume, 0, |_| Ok(()))?;
            println!("{volume}: trimmed");
        } else {
            println!("{volume}: skipped, because it is in the shared directory");
        }
        anyhow::Ok(())
    };
    let mut result = Ok(());
    for volume in mounted() {
        result = result.and(one(&volume).context(volume));
    }
    result
}

fn mounted() -> Vec<String> {
    let all = repair::targets().into_iter();
    all.filter_map(|(volume, (_, is_bare))| (!is_bare).then_some(volume))
        .collect()
}

fn is_in_place(config: &Config, volume: &str) -> Result<bool> {
    let file = image::find(config, volume)?;
    Ok((config.disk_directory.as_ref()).is_some_and(|it| file.starts_with(it)))
}

/// The note has the time of the last whole pass, and the group at which the next one goes on. It is in the shared
/// directory, so neither a restart nor another node begins anew.
pub fn if_due(config: &Config, volume: &str, now: i64) -> Result<()> {
    if !is_in_place(config, volume)? {
        return Ok(());
    }
    let note = image::work(places::shared(config)?, &format!("{volume}.trimmed"))?;
    let write = |time: i64, group: u64| Ok(fs::write(&note, format!("{time} {group}"))?);
    // Without a note the disk is new, and has nothing to give back yet.
    if note.try_exists()? {
        let (last, first) = read(&note).unwrap_or_default();
        if now.abs_diff(last) < PERIOD_S {
            return Ok(());
        }
        trim(volume, first, |next| write(last, next))?;
    }
    write(now, 0)
}

fn read(note: &Path) -> Option<(i64, u64)> {
    let text = fs::read_to_string(note).ok()?;
    let (time, group) = text.split_once(' ')?;
    Some((time.parse().ok()?, group.parse().ok()?))
}

/// Trims the groups from `first` on. From time to time, `progress` gets the next one.
fn trim(volume: &str, first: u64, progress: impl Fn(u64) -> Result<()>) -> Result<()> {
    const ENDED: &str = "the disk was unmounted before it was trimmed";
    let disk = MountedDisk::of(volume).context(ENDED)?;
    // Only for one group at a time, because an open folder keeps the disk from its next node.
    let (root, device) = (|| disk.open().context(ENDED), &disk.device);
    // The blocks of a deleted file are free only after the next commit of the journal.
    rustix::fs::syncfs(root()?)?;
    let groups = header::used_groups(&File::open(device.path())?)?;
    let mut noted = Instant::now();
    for group in groups.into_iter().filter(|it| *it >= first) {
        let begun = Instant::now();
        ioctl::trim(&root()?, group * GROUP, GROUP)
            .context("the storage does not take space back")?;
        // The pod's writes wait behind a discard.
        sleep((3 * begun.elapsed()).min(TICK));
        if noted.elapsed() > TICK {
            progress(group + 1)?;
            noted = Instant::now();
        }
    }
    Ok(())
}
