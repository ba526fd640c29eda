//! Volumes that are disks: ext4 in one file of the storage. README.md says how a second mount is prevented.
//!
//! Below each mount of a pod lies a dead one. While a disk is repaired, containers meet that, and do not start.

pub mod check;
pub mod device;
pub mod header;
pub mod image;
pub mod ioctl;
pub mod mounted;
pub mod places;
pub mod repair;
pub mod salvage;
#[cfg(test)]
mod tests;
pub mod trim;
pub mod undelete;

use std::collections::BTreeSet;
use std::ffi::CString;
use std::fs;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use anyhow::{Context, Result, ensure};
use rustix::io::Errno;
use rustix::mount::{MountFlags, UnmountFlags, mount_remount, unmount};

use super::failures::{Damaged, InProgress};
use super::folders;
use super::recovery::GUARD;
use crate::node::mount::Mount;
use crate::node::system::kernel;
use crate::node::system::machine::Places;
use device::Device;

/// The volumes that a thread works on.
static BUSY: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// While it exists, the volume is neither mounted nor unmounted.
pub struct Busy(String);

impl Busy {
    pub fn take(volume: &str) -> Result<Self> {
        folders::check_name(volume)?;
        let is_free = BUSY
            .lock()
            .expect("a panic ends the program")
            .insert(volume.into());
        ensure!(is_free, InProgress);
        Ok(Self(volume.into()))
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        BUSY.lock()
            .expect("a panic ends the program")
            .remove(&self.0);
    }
}

/// Runs a program whose last argument is a path. Returns its output.
pub fn run(program: &str, words: &[&str], path: &Path) -> Result<String> {
    let output = Command::new(program).args(words).arg(path).output();
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    let said = said.trim().lines().last().unwrap_or_default();
    ensure!(output.status.success(), "{program} failed: {said}");
    Ok(String::from_utf8_lossy(&output.stdout).into())
}

fn guard_at(target: &Path) -> Option<kernel::Mounted> {
    let mut all = kernel::mounts("self").into_iter();
    all.find(|it| it.target == target && it.origin == GUARD)
}

/// Whether this node has the volume as a disk.
pub fn has(volume: &str, target: &Path) -> bool {
    guard_at(target).is_some() || Device::of(volume).is_some()
}

/// Mounts the disk for a pod. `bytes`: the size of its claim.
pub fn publish(
    mount: &Mount,
    volume: &str,
    target: &Path,
    bytes: u64,
    read_only: bool,
) -> Result<()> {
    let _busy = Busy::take(volume)?;
    fs::write(size_note(volume)?, bytes.to_string())?;
    if guard_at(target).is_none() {
        fs::create_dir_all(target)?;
        // FUSE without a program. The kubelet's folder must not get files of the pod.
        let fuse = fs::File::options()
            .read(true)
            .write(true)
            .open("/dev/fuse")?;
        let options = format!(
            "fd={},rootmode=40000,user_id=0,group_id=0",
            fuse.as_raw_fd()
        );
        let flags = if read_only {
            MountFlags::RDONLY
        } else {
            MountFlags::empty()
        };
        rustix::mount::mount(
            "arcus-disk",
            target,
            "fuse",
            flags,
            &*CString::new(options)?,
        )?;
    }
    // Kubernetes has attached the volume to this node, so an earlier fence no longer counts.
    if Device::of(volume).is_none() {
        let _ = fs::remove_file(repair::fence_note(volume)?);
    }
    let pack = |folder: &Path, new: &Path| image::pack(folder, new, volume, bytes);
    cover(mount, volume, &[target.to_owned()], pack)
}

/// Has the size that the kubelet has last asked for. The agent's own tries to mount need it too.
fn size_note(volume: &str) -> Result<PathBuf> {
    device::note(&format!("{volume}.bytes"))
}

/// 0 if an agent of release 4 has mounted the disk.
fn claimed_bytes(volume: &str) -> Result<u64> {
    let text = fs::read_to_string(size_note(volume)?).unwrap_or_default();
    Ok(text.parse().unwrap_or_default())
}

/// Works in the directories of a volume. The result counts only if they are still mounted.
fn in_places<T>(
    mount: &Mount,
    volume: &str,
    work: impl FnOnce(Places<'_>) -> Result<T>,
) -> Result<T> {
    mount.inside(|shared| {
        let places = Places::of(volume, shared, mount.disk_directory())?;
        let result = work(places);
        if places.disks.is_some() {
            mount.disk_directory()?;
        }
        result
    })?
}

/// Gives the file a device, and prepares it for its first mount on this node.
fn attach(mount: &Mount, volume: &str, file: &Path) -> Result<(Device, fs::File)> {
    let shared = mount.usable()?;
    let (device, disk) = Device::attach(file, Some(volume))?;
    ensure!(
        !header::is_cut_off(&disk)?,
        "the file of the disk is incomplete; wait until it is copied, or stop its pod and run `arcus restore --claim`, with --deleted if it came from `deleted-claims`"
    );
    let (note, mut ended) = (
        repair::failure_note(volume)?,
        mount.fences.confirmed_others(),
    );
    // This agent has seen its own mount end.
    ended.extend(note.exists().then(|| mount.node.to_owned()));
    let bytes = claimed_bytes(volume)?;
    check::unless_damaged(&check::damage_note(shared, volume)?, &disk, || {
        image::prepare(
            (shared, volume),
            (file, &device, &disk),
            &ended,
            note.exists(),
            bytes,
        )
    })?;
    let _ = fs::remove_file(note);
    Ok((device, disk))
}

/// Mounts the disk on these guards. `pack` makes a disk of a folder.
fn cover(
    mount: &Mount,
    volume: &str,
    targets: &[PathBuf],
    pack: impl FnOnce(&Path, &Path) -> Result<()>,
) -> Result<()> {
    let shared = mount.usable()?;
    let (device, disk) = match Device::of(volume).filter(|it| !it.mounts("self").is_empty()) {
        Some(device) => {
            ensure!(
                !device.has_errors(),
                "the disk has failed, and an earlier pod still has it"
            );
            (device, None)
        }
        None => {
            Device::wait_for_end(volume)?;
            let file = in_places(mount, volume, |it| it.open(volume, pack))?;
            let (device, disk) = attach(mount, volume, &file)?;
            (device, Some((file, disk)))
        }
    };
    for target in targets {
        let Some(guard) = kernel::mount_at(target).filter(|it| it.origin == GUARD) else {
            continue;
        };
        if let Err(error) = device.mount(target) {
            // ext4 notes no error in a disk that it refuses. The next try begins with a check.
            if let Some(&(Errno::UCLEAN | Errno::BADMSG | Errno::INVAL)) = error.downcast_ref() {
                fs::write(repair::failure_note(volume)?, "")?;
            }
            return Err(error);
        }
        // e2fsck creates it. It stays if it has files.
        if disk.is_some() {
            let _ = fs::remove_dir(target.join("lost+found"));
        }
        if guard.is_read_only {
            mount_remount(
                target,
                MountFlags::BIND | MountFlags::RDONLY | MountFlags::NODEV,
                "",
            )?;
        }
    }
    if let Some((file, disk)) = disk {
        // Backups need the note, and no later try would write it.
        if let Err(error) = image::note_holder(shared, volume, mount.node, &disk) {
            device.unmount();
            return Err(error);
        }
        // An error that was only in the journal shows now.
        ensure!(
            !device.has_errors(),
            "ext4 has noted an error; wait for the agent's check"
        );
        // The pod can work with the old size, and `arcus verify` warns of it.
        if let Err(error) = image::grow_to_claim((&file, &device, &disk), claimed_bytes(volume)?) {
            eprintln!("{volume}: cannot enlarge the disk: {error:#}");
        }
        in_places(mount, volume, |it| {
            it.clean(volume);
            Ok(())
        })?;
    }
    // A fence or a migration may have begun meanwhile.
    mount.usable().map(drop)
}

/// Ends the mount of a pod. After the last one, it succeeds only when this node can no longer write to the file. Until
/// then the kubelet reports the volume as in use, so no other node gets it.
pub fn unpublish(volume: &str, target: &Path) -> Result<()> {
    let _busy = Busy::take(volume)?;
    while kernel::mount_at(target).is_some() {
        unmount(target, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW)?;
    }
    // This also ends the copies of the mount in other containers.
    let _ = fs::remove_dir(target);
    match Device::of(volume) {
        Some(device)
            if device
                .mounts("self")
                .iter()
                .any(|it| guard_at(&it.target).is_some()) =>
        {
            Ok(())
        }
        _ => Device::wait_for_end(volume),
    }
}

/// Enlarges the volume, if it is a disk.
pub fn grow(mount: &Mount, volume: &str, bytes: u64) -> Result<()> {
    let _busy = Busy::take(volume)?;
    let file = in_places(mount, volume, |it| it.find(volume))?;
    if file.is_dir() {
        return Ok(());
    }
    let device = Device::of(volume).context("the disk is not mounted")?;
    image::grow(&file, &device, bytes)
}
