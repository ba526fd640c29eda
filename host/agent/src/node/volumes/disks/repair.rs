//! Brings pods back after their disk has failed, for example because the storage was away.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::device::{self, Device};
use super::{Busy, GUARD, InProgress, cover};
use crate::node::mount::Mount;
use crate::node::system::{kernel, pause};
use crate::node::volumes::{failures, recovery};

/// Pause after a repair has failed.
const RETRY: Duration = Duration::from_secs(5);

/// Exists if the node was fenced while it had this disk. Another node may have it by now.
pub fn fence_note(volume: &str) -> Result<PathBuf> {
    device::note(&format!("{volume}.fenced"))
}

/// Exists from the failure of a disk until its check. ext4 cannot note the failure while the storage is away.
pub fn failure_note(volume: &str) -> Result<PathBuf> {
    device::note(&format!("{volume}.failed"))
}

/// The mount points of each disk of this node's pods, and whether one of them lacks it.
pub fn targets() -> BTreeMap<String, (Vec<PathBuf>, bool)> {
    let (all, mut found) = (kernel::mounts("self"), BTreeMap::<_, (Vec<_>, bool)>::new());
    for guard in all.iter().filter(|it| it.origin == GUARD) {
        if let Some(volume) = recovery::volume(&guard.target) {
            let (targets, is_bare) = found.entry(volume).or_default();
            targets.push(guard.target.clone());
            *is_bare |= all.iter().filter(|it| it.target == guard.target).count() == 1;
        }
    }
    found
}

/// Keeps the present disks from being mounted again for their present pods.
pub fn give_up() -> Result<()> {
    (targets().keys()).try_for_each(|volume| Ok(fs::write(fence_note(volume)?, "")?))
}

/// Watches the disks for ever.
pub fn watch(mount: &'static Mount) {
    // A disk without a thread was first seen in the last round. Others may be in the middle of an unmount.
    let mut failed = BTreeMap::<String, Option<JoinHandle<()>>>::new();
    loop {
        thread::sleep(Duration::from_secs(1));
        let mut now = targets();
        now.retain(|volume, (targets, is_bare)| {
            let has_failed = *is_bare || Device::of(volume).is_some_and(|it| it.has_errors());
            if !has_failed {
                targets
                    .iter()
                    .for_each(|it| failures::of_this_node().forget(it));
            }
            has_failed
        });
        failed.retain(|volume, it| {
            it.as_ref()
                .map_or(now.contains_key(volume), |it| !it.is_finished())
        });
        for volume in now.into_keys() {
            let name = volume.clone();
            let work = move || {
                report(&name, &repair(mount, &name));
                thread::sleep(RETRY);
            };
            let seen = failed.entry(volume).and_modify(|it| {
                it.get_or_insert_with(|| thread::spawn(work));
            });
            seen.or_insert(None);
        }
    }
}

fn report(volume: &str, result: &Result<()>) {
    for target in targets().remove(volume).unwrap_or_default().0 {
        failures::of_this_node().note(volume, &target, result);
    }
}

fn repair(mount: &Mount, volume: &str) -> Result<()> {
    ensure!(
        !fence_note(volume)?.exists(),
        "this node was fenced while the pod had the disk; delete the pod"
    );
    // Before the storage is asked, because it can hang.
    let is_reported = failures::of_this_node().has(volume);
    if !is_reported && Device::of(volume).is_some_and(|it| it.has_errors()) {
        report(volume, &Err(anyhow!("ext4 has stopped after an error")));
    }
    mount
        .inside(rustix::fs::statfs)?
        .context("the shared directory does not answer")?;
    // A fence can have begun meanwhile.
    ensure!(
        !fence_note(volume)?.exists() && !pause::is_shutting_down()?,
        InProgress
    );
    let _busy = Busy::take(volume)?;
    let Some((targets, is_bare)) = targets().remove(volume) else {
        return Ok(());
    };
    let failed = Device::of(volume).filter(Device::has_errors);
    if let Some(device) = &failed {
        eprintln!("{volume}: the disk has failed; ending its containers");
        fs::write(failure_note(volume)?, "")?;
        // Also each `subPath`: the kubelet binds that again when the container starts.
        device.unmount();
        let users = kernel::processes().filter(|id| recovery::is_container(*id));
        let users = users.filter(|id| !device.mounts(&id.to_string()).is_empty());
        for id in users.filter_map(Pid::from_raw) {
            let _ = kill_process(id, Signal::KILL);
        }
    }
    if is_bare || failed.is_some() {
        // Only the kubelet repeats a copy that has failed, because it waits longer each time.
        cover(mount, volume, &targets, |_, _| Err(InProgress.into()))?;
        eprintln!("{volume}: mounted the disk again");
    }
    Ok(())
}
