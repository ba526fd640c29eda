//! Makes a new file with ext4, and fills it.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::system::archive::Size;
use crate::system::process::{self, Limit};
use crate::system::{notes, storage};

const MIB: u64 = 1 << 20;
/// Named one by one, so that the programs of every node can check what another one has created.
pub const FEATURES: &str = "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,\
    large_file,huge_file,dir_nlink,extra_isize,metadata_csum,mmp";
const HOLES: &str = "nodiscard,lazy_itable_init=1,lazy_journal_init=1";
const MOUNT_POINT: &str = "/run/arcus-backup.disk";

/// The options of `mkfs.ext4` for a disk of this size. The agent uses them, too.
pub fn mkfs_options(bytes: u64) -> [&'static str; 10] {
    // A commit needs fewer requests to GlusterFS if the journal is in the first shard. `packed_meta_blocks` would push it
    // out, and with `sparse_super2` Linux cannot enlarge a mounted disk.
    let journal = if bytes < 1024 * MIB {
        "location=1"
    } else {
        "size=24,location=1"
    };
    [
        "-qF",
        "-Tdefault",
        "-b4096",
        "-m0",
        "-O",
        FEATURES,
        "-E",
        HOLES,
        "-J",
        journal,
    ]
}

pub struct Shape {
    bytes: u64,
    options: Vec<String>,
}

impl Shape {
    pub fn exactly(bytes: u64) -> Self {
        Self {
            bytes,
            options: Vec::new(),
        }
    }

    /// Large enough for these files. `claimed` is 0 if it is not known.
    pub fn around(files: &Size, claimed: u64) -> Self {
        let (mut bytes, mut options) = ((files.kib * 1024 * 11 / 10).max(claimed), Vec::new());
        if claimed == 0 {
            // Its claim can have any size, and resize2fs 1.47.0 damages a disk that grows beyond its reserved descriptor blocks.
            // They take 4 MiB with each copy of the superblock.
            options.push(format!("-E{HOLES},resize=4000000000"));
            bytes += 4 * MIB + (bytes / 32).min(32 * MIB);
        }
        bytes = (bytes + 16 * MIB).max(32 * MIB);
        // A disk keeps its inodes per 128 MiB when the agent enlarges it. mkfs gives 8192 to a large one.
        options.push(format!(
            "-N{}",
            ((bytes / (128 * MIB) + 1) * 8192).max(files.entries * 11 / 10)
        ));
        Self { bytes, options }
    }
}

fn run(program: &str, words: &[&str]) -> Result<String> {
    process::output(Command::new(program).args(words), Limit::Seconds(3600))
}

/// `fill` gets the root of the new file system.
pub fn write(file: &Path, shape: &Shape, fill: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    notes::remove(file)?;
    File::create(file)?.set_len(shape.bytes.next_multiple_of(4096))?;
    let name = file.to_string_lossy();
    let options = Vec::from_iter(shape.options.iter().map(String::as_str));
    run(
        "mkfs.ext4",
        &[&mkfs_options(shape.bytes)[..], &options, &[&name]].concat(),
    )?;

    let device = run(
        "losetup",
        &["--find", "--show", "--sector-size=4096", &name],
    )?;
    let (device, held) = (device.trim(), File::open(device.trim())?);
    // Without it, each block would be a request of its own to the storage.
    let _ = run("losetup", &["--direct-io=on", device]);
    // So the kernel frees the device and ends the mount with this program, however that ends.
    run("losetup", &["--detach", device])?;
    fs::create_dir_all(MOUNT_POINT)?;
    let options = "nodev,nosuid,errors=remount-ro,data_err=abort,noinit_itable";
    run(
        "mount",
        &["-n", "-t", "ext4", "-o", options, device, MOUNT_POINT],
    )?;
    let root = File::open(MOUNT_POINT)?;
    run("umount", &["-n", "--lazy", MOUNT_POINT])?;

    // PostgreSQL would refuse a folder that is not empty.
    fs::remove_dir(storage::path_of(&root).join("lost+found"))?;
    fill(&storage::path_of(&root))?;
    rustix::fs::syncfs(root)?;
    wait_for_unmount(device)?;
    held.sync_all()?;
    Ok(File::open(file)?.sync_all()?)
}

/// After a write has failed, ext4 leaves its journal open, or notes an error.
fn wait_for_unmount(device: &str) -> Result<()> {
    for _ in 0..30 {
        let header = run("dumpe2fs", &["-h", device]);
        if header.is_ok_and(|it| !it.contains("needs_recovery") && !it.contains("with errors")) {
            return Ok(());
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    bail!("the storage has not taken all writes to the new disk")
}
