//! The loop device of a disk. The kernel frees it when its last mount ends.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};

use super::{ioctl, run};
use crate::node::system::kernel;

/// Has a note for each volume that has had a device since the boot.
const NOTES: &str = "/run/arcus-agent";
/// A write that fails stops the file system. The holes of a new file are zeros, so nothing needs to write them.
const OPTIONS: &std::ffi::CStr = c"errors=remount-ro,data_err=abort,noinit_itable";
const NO_DIRECT_IO: &str =
    "this storage or kernel has no direct I/O for loop devices; use a claim with ReadWriteMany";

/// By its name, such as `loop3`.
pub struct Device(String);

/// A file that lasts until the next boot.
pub fn note(name: &str) -> Result<PathBuf> {
    fs::create_dir_all(NOTES)?;
    Ok(Path::new(NOTES).join(name))
}

impl Device {
    /// The device through which this node can still write to the volume.
    pub fn of(volume: &str) -> Option<Self> {
        let noted = fs::read_to_string(Path::new(NOTES).join(volume)).ok()?;
        let (name, sequence) = noted.split_once(' ')?;
        let device = Self(name.to_owned());
        // The kernel gives the name to the next file.
        let is_same = device.property("loop/backing_file").contains(volume)
            && device.property("diskseq") == sequence;
        is_same.then_some(device)
    }

    /// Attaches the file of this volume. Without `volume`, the device is read-only. It stays while the result is open.
    pub fn attach(file: &Path, volume: Option<&str>) -> Result<(Self, File)> {
        // losetup before 2.38 omits `O_DIRECT`. The storage's client then confirms writes before it has sent them.
        let access = volume.map_or(OFlags::RDONLY, |_| OFlags::RDWR);
        let opened = match rustix::fs::open(
            file,
            access | OFlags::DIRECT | OFlags::CLOEXEC,
            Mode::empty(),
        ) {
            Err(Errno::INVAL) => bail!(NO_DIRECT_IO),
            opened => opened.with_context(|| format!("cannot open {}", file.display()))?,
        };
        let (device, held) = Self::bind(&opened.into())?;
        if let Some(volume) = volume {
            let text = format!("{} {}", device.0, device.property("diskseq"));
            fs::write(note(volume)?, text).context("cannot note the loop device")?;
        }
        // With a cache in between, ext4 would not see that another node has mounted the file.
        ensure!(device.property("loop/dio") == "1", NO_DIRECT_IO);
        Ok((device, held))
    }

    /// Gives the file to a free device. Another program can take that first, or read it while it is set up.
    fn bind(file: &File) -> Result<(Self, File)> {
        for _ in 0..100 {
            let free = Self(format!(
                "loop{}",
                ioctl::free_device().context("cannot get a loop device; run `modprobe loop`")?
            ));
            let bound = || {
                let control = File::from(rustix::fs::open(
                    free.path(),
                    OFlags::RDWR | OFlags::CLOEXEC,
                    Mode::empty(),
                )?);
                ioctl::bind(&control, file)?;
                ioctl::configure(&control).inspect_err(|_| _ = free.detach())?;
                // Some kernels mount no device that is open for writing.
                rustix::fs::open(free.path(), OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())
            };
            match bound() {
                Ok(held) => return Ok((free, held.into())),
                Err(Errno::BUSY | Errno::AGAIN | Errno::NXIO) => {
                    std::thread::sleep(Duration::from_millis(50))
                }
                Err(Errno::INVAL) => bail!(NO_DIRECT_IO),
                Err(error) => bail!("cannot set up {}: {error}", free.path().display()),
            }
        }
        bail!("other programs take each free loop device; `losetup` shows them")
    }

    /// While the device is in use, this only marks it.
    fn detach(&self) -> Result<()> {
        run("losetup", &["--detach"], &self.path()).map(drop)
    }

    pub fn path(&self) -> PathBuf {
        Path::new("/dev").join(&self.0)
    }

    fn property(&self, name: &str) -> String {
        let text = fs::read_to_string(format!("/sys/block/{}/{name}", self.0));
        text.unwrap_or_default().trim().to_owned()
    }

    /// Whether ext4 has stopped. Its protection writes every 5 s, so it also notices an outage while the pod is idle.
    pub fn has_errors(&self) -> bool {
        let count = fs::read_to_string(format!("/sys/fs/ext4/{}/errors_count", self.0));
        count.is_ok_and(|it| it.trim() != "0")
    }

    /// Its mounts that a process sees, by its id or `self`.
    pub fn mounts(&self, process: &str) -> Vec<kernel::Mounted> {
        let origin = format!("ext4 {}", self.path().display());
        let mut all = kernel::mounts(process);
        all.retain(|it| it.origin == origin);
        all
    }

    pub fn mount(&self, target: &Path) -> Result<()> {
        mount(self.path(), target, "ext4", MountFlags::NODEV, OPTIONS).context(
            "ext4 refuses the disk: another node has mounted it, or the storage fails; `dmesg` on this node says which",
        )
    }

    /// Ends its mounts on the node. Running containers keep theirs.
    pub fn unmount(&self) {
        for mounted in self.mounts("self").iter().rev() {
            let _ = unmount(
                &mounted.target,
                UnmountFlags::DETACH | UnmountFlags::NOFOLLOW,
            );
        }
    }

    /// The root of its file system. No path leads there, so the mount ends with the last program that uses it.
    pub fn open_root(&self, flags: MountFlags) -> Result<File> {
        let target = note(&format!(".{}", self.0))?;
        fs::create_dir_all(&target)?;
        mount(
            self.path(),
            &target,
            "ext4",
            flags | MountFlags::NODEV,
            OPTIONS,
        )?;
        let root = File::open(&target);
        unmount(&target, UnmountFlags::DETACH)?;
        fs::remove_dir(&target)?;
        Ok(root?)
    }

    /// Waits until the kernel has unmounted the volume everywhere, and has closed its file.
    pub fn wait_for_end(volume: &str) -> Result<()> {
        for _ in 0..200 {
            let Some(device) = Self::of(volume) else {
                return Ok(());
            };
            // An agent of release 4 was killed before it could mark the device.
            if device.property("loop/autoclear") == "0" {
                device.detach()?;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        bail!("a program on this node still uses the disk; `losetup` shows its device")
    }
}
