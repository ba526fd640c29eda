//! Mounts the clone of a disk, whose parts stay on their servers. FUSE shows them as one file, so only what restic reads is sent.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use arcus_backup::reading::Refusal;
use fuser::{
    Errno, FileAttr, FileHandle, FileType, Filesystem, INodeNo, LockOwner, OpenFlags, ReplyAttr,
    ReplyData, ReplyWrite, Request, Session, SessionACL, WriteFlags,
};
use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};

use super::clones::Cloning;
use super::link::FRAME;
use super::session::{Order, Peer};
use crate::node::system::kernel;
use crate::node::volumes::{disks, folders};

/// Has the clones at the same paths as the shared directory has the disks.
pub const FOLDER: &str = "/run/arcus-agent-clones";

pub type Servers = Arc<Mutex<Vec<Peer>>>;

/// A server has not answered, so errors of ext4 say nothing about the disk.
static HAS_FAILED: AtomicBool = AtomicBool::new(false);

struct Joined {
    servers: Servers,
    clone: Cloning,
    ranges: BTreeMap<u64, (u64, usize)>,
    bytes: u64,
}

impl Joined {
    fn content(&self, mut offset: u64, end: u64) -> Result<Vec<u8>> {
        let mut data = Vec::new();
        while offset < end {
            let range = self
                .ranges
                .range(..=offset)
                .next_back()
                .filter(|it| offset < it.1.0);
            let Some((_, &(range_end, place))) = range else {
                let next = self
                    .ranges
                    .range(offset..end)
                    .next()
                    .map_or(end, |it| *it.0);
                data.extend(vec![0; usize::try_from(next - offset)?]);
                offset = next;
                continue;
            };
            let ((server, copy), length) = (
                &self.clone.chosen[place],
                (range_end.min(end) - offset).min(FRAME),
            );
            let mut servers = self.servers.lock().expect("a panic ends the program");
            let server = servers.get_mut(*server).context("the clone has ended")?;
            server.send(&Order::Read {
                volume: self.clone.volume.clone(),
                copy: copy.id.clone(),
                offset,
                length,
            })?;
            let mut part = server.bytes()?;
            ensure!(
                part.len() as u64 == length,
                "{} has dropped the clone",
                server.name
            );
            data.append(&mut part);
            offset += length;
        }
        Ok(data)
    }
}

impl Filesystem for Joined {
    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let attributes = FileAttr {
            ino,
            size: self.bytes,
            blocks: 0,
            atime: UNIX_EPOCH,
            mtime: UNIX_EPOCH,
            ctime: UNIX_EPOCH,
            crtime: UNIX_EPOCH,
            kind: FileType::RegularFile,
            perm: 0o600,
            nlink: 1,
            uid: 0,
            gid: 0,
            rdev: 0,
            blksize: 4096,
            flags: 0,
        };
        reply.attr(&Duration::from_hours(24), &attributes);
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.content(offset, self.bytes.min(offset + u64::from(size))) {
            Ok(data) => reply.data(&data),
            Err(_) => {
                HAS_FAILED.store(true, Relaxed);
                reply.error(Errno::EIO);
            }
        }
    }

    /// ext4 counts errors only on a device that it can write. All that it writes is dropped.
    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        _: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        reply.written(u32::try_from(data.len()).unwrap_or(u32::MAX));
    }
}

/// `bytes`: the size of the disk's file.
pub fn show(servers: &Servers, clone: Cloning, bytes: u64) -> Result<()> {
    let (image, target) = (
        Path::new(FOLDER).join("image"),
        Path::new(FOLDER).join(folders::CLAIMS).join(&clone.volume),
    );
    let joined = Joined {
        servers: Arc::clone(servers),
        ranges: clone.ranges()?,
        clone,
        bytes,
    };
    folders::private(FOLDER.as_ref())?;
    fs::create_dir_all(&target)?;
    File::create(&image)?;
    let fuse = File::options().read(true).write(true).open("/dev/fuse")?;
    let options = format!(
        "fd={},rootmode=100000,user_id=0,group_id=0",
        fuse.as_raw_fd()
    );
    mount(
        "arcus-clone",
        &image,
        "fuse",
        MountFlags::empty(),
        &*CString::new(options)?,
    )?;
    let mounted = || {
        let session = Session::from_fd(
            joined,
            fuse.into(),
            SessionACL::All,
            fuser::Config::default(),
        )?;
        std::thread::Builder::new().spawn(|| session.run())?;
        // Not in this process: if it were killed, it would wait for its own answer for ever. A frozen journal is empty.
        let device = disks::run("losetup", &["--find", "--show"], &image)?;
        let options = "ro,noload,nodev,nosuid,noexec,errors=continue";
        let words = ["-n", "-t", "ext4", "-o", options, device.trim()];
        let mounted = disks::run("mount", &words, &target);
        // The device now ends with the mount.
        disks::run("losetup", &["--detach"], device.trim().as_ref())?;
        mounted.map(drop)
    };
    let mounted = mounted();
    unmount(&image, UnmountFlags::DETACH)?;
    mounted
}

/// Ends all mounts, also those of a reader that was killed. Fails if ext4 has found damage in one.
pub fn hide_all() -> Result<()> {
    let mut is_sound = true;
    for mounted in kernel::mounts("self")
        .iter()
        .rev()
        .filter(|it| it.target.starts_with(FOLDER))
    {
        let device = mounted.origin.rsplit('/').next().unwrap_or_default();
        let errors = fs::read_to_string(format!("/sys/fs/ext4/{device}/errors_count"));
        is_sound &= errors.is_err() || errors.is_ok_and(|it| it.trim() == "0");
        unmount(&mounted.target, UnmountFlags::DETACH)?;
    }
    disks::places::remove(FOLDER.as_ref())?;
    ensure!(
        !HAS_FAILED.swap(false, Relaxed),
        "a server has not sent the clone"
    );
    ensure!(is_sound, Refusal::damage());
    Ok(())
}
