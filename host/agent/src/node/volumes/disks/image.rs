//! The file of a disk: creates it, and prepares it for a mount.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use rustix::mount::MountFlags;
use rustix::thread::{CapabilitySet, capabilities};

use super::device::Device;
use super::header::{BLOCK, Header};
use super::{check, places, run};
use crate::config::Config;
use crate::node::system::directory::Presence;
use crate::node::system::machine::Places;
use crate::node::system::{kernel, mounting};
use crate::node::volumes::{folders, usage};

/// Has unfinished disks, and in the shared directory also notes. Backups leave it out.
pub const WORK: &str = ".arcus-disks";

/// A file with this name beside the volumes.
pub fn work(shared: &Path, name: &str) -> Result<PathBuf> {
    folders::private(&shared.join(WORK))?;
    folders::path(&shared.join(WORK), name)
}

/// The path by which other programs reach an open folder.
pub fn path_of(folder: &File) -> PathBuf {
    format!("/proc/{}/fd/{}", std::process::id(), folder.as_raw_fd()).into()
}

/// The file of a disk, or the folder of a volume that has none. For commands beside the running agent.
pub fn find(config: &Config, volume: &str) -> Result<PathBuf> {
    Places::of(volume, places::shared(config)?, place(config))?.find(volume)
}

/// The place for disks, if the storage in use has one. Fails unless it is mounted.
pub fn place(config: &Config) -> Result<Option<&Path>> {
    let mounted = |path| {
        ensure!(
            kernel::mount_at(path).is_some(),
            "{} is not mounted; run `arcus apply`",
            path.display()
        );
        Ok(path)
    };
    let is_current = |path: &&Path| mounting::presence(config, path) != Presence::Migrated;
    let disks = config.disk_directory.as_deref().filter(is_current);
    disks.map(mounted).transpose()
}

/// Makes `new` a disk of `bytes` with the files of a folder.
pub fn pack(folder: &Path, new: &Path, volume: &str, bytes: u64) -> Result<()> {
    let [used, _] = usage::count(folder);
    if used > 0 {
        places::ensure_room(new.parent().unwrap_or(new), used.min(bytes))?;
    }
    File::create(new)?.set_len(bytes.next_multiple_of(BLOCK))?;
    run("mkfs.ext4", &arcus_backup::mkfs_options(bytes), new)?;
    let copy = || {
        let (device, _held) = Device::attach(new, Some(volume))?;
        let root = device.open_root(MountFlags::empty())?;
        // PostgreSQL would refuse a folder that is not empty.
        fs::remove_dir(path_of(&root).join("lost+found"))?;
        let source = folder.join(".");
        run("cp", &["-a", &source.to_string_lossy()], &path_of(&root).join("."))
            .context("cannot copy the files to a disk; if they need more space, enlarge the claim and delete its pod")?;
        anyhow::Ok(rustix::fs::syncfs(&root)?)
    };
    let copied = copy();
    copied.and(Device::wait_for_end(volume))
}

fn holder_note(shared: &Path, volume: &str) -> String {
    let read = || anyhow::Ok(fs::read_to_string(work(shared, volume)?)?);
    read().unwrap_or_default()
}

/// The node that has last mounted the disk.
pub fn holder(shared: &Path, volume: &str) -> Option<String> {
    Some(holder_note(shared, volume).split_once(' ')?.0.to_owned())
}

/// Notes that the present mount is that of this node.
pub fn note_holder(shared: &Path, volume: &str, node: &str, disk: &File) -> Result<()> {
    let text = format!("{node} {}", Header::read(disk)?.mount);
    Ok(fs::write(work(shared, volume)?, text)?)
}

/// Checks an unmounted disk if it needs that or `has_failed`. Enlarges it to `bytes` if [`grow_to_claim`] cannot.
/// `fenced`: nodes whose mounts cannot write.
pub fn prepare(
    (shared, volume): (&Path, &str),
    (file, device, disk): (&Path, &Device, &File),
    fenced: &BTreeSet<String>,
    has_failed: bool,
    bytes: u64,
) -> Result<()> {
    let header = Header::read(disk)?;
    let (host, now) = (rustix::system::uname(), Timestamp::now().as_second());
    let holder = holder_note(shared, volume);
    if header.is_abandoned(
        &holder,
        fenced,
        host.nodename().to_bytes(),
        now.unsigned_abs(),
    ) {
        run("tune2fs", &["-f", "-E", "clear_mmp"], &device.path())?;
        eprintln!("{volume}: its last user has ended");
    }
    // resize2fs 1.47 can damage an unmounted disk that grows more than 1024 times.
    let is_small = !can_grow_mounted()
        && header.is_smaller_than(bytes, file.metadata()?.len())
        && bytes / 1024 <= header.bytes;
    if has_failed || header.needs_check() || is_small || header.checked < check::demanded(shared)? {
        check::safely(Command::new("e2fsck"), volume, &device.path())?;
    }
    if is_small {
        grow(file, device, bytes).context("cannot enlarge the disk to the size of its claim")?;
        eprintln!("{volume}: enlarged the disk to {} MiB", bytes >> 20);
    }
    Ok(())
}

/// A node in a container can lack this right.
fn can_grow_mounted() -> bool {
    capabilities(None).is_ok_and(|it| it.effective.contains(CapabilitySet::SYS_RESOURCE))
}

/// Enlarges a mounted disk that has less than `bytes`. The journal makes this safe against an interruption.
pub fn grow_to_claim((file, device, disk): (&Path, &Device, &File), bytes: u64) -> Result<()> {
    if can_grow_mounted() && Header::read(disk)?.is_smaller_than(bytes, file.metadata()?.len()) {
        grow(file, device, bytes)?;
    }
    Ok(())
}

/// Enlarges a disk that is mounted, or has just been checked.
pub fn grow(file: &Path, device: &Device, bytes: u64) -> Result<()> {
    let file = File::options().write(true).open(file)?;
    if file.metadata()?.len() < bytes {
        file.set_len(bytes.next_multiple_of(BLOCK))?;
    }
    file.sync_all()?;
    run("losetup", &["--set-capacity"], &device.path())?;
    run("resize2fs", &[], &device.path()).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unpacked(release: u8, name: &str) -> tempfile::TempDir {
        let own = env!("CARGO_MANIFEST_DIR");
        let archive = format!("{own}/../../tests/fixtures/release-{release}/disk/{name}.tar.gz");
        let folder = tempfile::tempdir().unwrap();
        run(
            "tar",
            &["--no-same-owner", "-xzf", archive.as_str(), "-C"],
            folder.path(),
        )
        .unwrap();
        folder
    }

    #[test]
    fn a_disk_of_release_4_opens_and_is_free_after_the_fence_of_its_node() {
        let (shared, place) = (unpacked(4, "shared"), tempfile::tempdir().unwrap());
        assert_disk_of_k1(shared.path(), place.path(), shared.path());
    }

    #[test]
    fn a_disk_in_shards_opens_and_is_free_after_the_fence_of_its_node() {
        for release in [5, 6] {
            let [shared, place] = ["shared", "arcus-disks"].map(|it| unpacked(release, it));
            assert_disk_of_k1(shared.path(), place.path(), place.path());
        }
    }

    /// The directories were recorded while k1 had the disk mounted. `home` is the one that has its file.
    fn assert_disk_of_k1(shared: &Path, place: &Path, home: &Path) {
        let mut claims = fs::read_dir(home.join(folders::CLAIMS)).unwrap();
        let volume = claims.next().unwrap().unwrap().file_name();
        let volume = volume.to_str().unwrap();

        let places = Places {
            shared,
            disks: Some(place),
        };
        let disk = File::open(places.open(volume, |_, _| unreachable!()).unwrap()).unwrap();
        assert_eq!(disk.metadata().unwrap().len(), 32 << 20);
        let header = Header::read(&disk).unwrap();
        assert!(!header.needs_check() && !header.is_smaller_than(32 << 20, 32 << 20));
        assert!(matches!(&header.renewed.1[..], b"desk" | b"vm"));
        assert_eq!(holder(shared, volume).as_deref(), Some("k1"));
        let note = holder_note(shared, volume);
        for (fenced, is_free) in [("k1", true), ("k3", false)] {
            let fenced = BTreeSet::from([fenced.to_owned()]);
            let found = header.is_abandoned(&note, &fenced, b"k2", header.renewed.0);
            assert_eq!(found, is_free, "{fenced:?}");
        }
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn the_header_is_that_of_mkfs() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(1 << 25).unwrap();
        assert!(Header::read(file.as_file()).is_err());
        run(
            "/sbin/mkfs.ext4",
            &["-qF", "-b4096", "-O", arcus_backup::FEATURES],
            file.path(),
        )
        .unwrap();
        let header = Header::read(file.as_file()).unwrap();
        assert!(header.bytes == 1 << 25 && !header.needs_check());
        assert_eq!(
            header.renewed.1,
            rustix::system::uname().nodename().to_bytes()
        );
    }
}
