//! The file of a disk: creates it, and prepares it for a mount.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use jiff::Timestamp;
use rustix::mount::MountFlags;

use super::device::Device;
use super::run;
use crate::node::folders;

/// In the shared directory: unfinished disks, and notes. Backups leave it out.
pub const WORK: &str = ".arcus-disks";
const BLOCK: u64 = 4096;
/// Named one by one, so that the programs of every node can check what another one has created.
const FEATURES: &str = "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,\
    large_file,huge_file,dir_nlink,extra_isize,metadata_csum,mmp";
/// Values of `mmp_seq`: nobody uses the file system; e2fsck does.
const CLEAN: u64 = 0xff4d_4d50;
const CHECKING: u64 = 0xe24d_4d50;
/// e2fsck renews its mark about once a minute. After this many seconds, it has ended.
const STALE_S: u64 = 600;

/// A file with this name beside the volumes.
pub fn work(shared: &Path, name: &str) -> Result<PathBuf> {
    folders::private(&shared.join(WORK))?;
    folders::path(&shared.join(WORK), name)
}

/// The path by which other programs reach an open folder.
pub fn path_of(folder: &File) -> PathBuf {
    format!("/proc/{}/fd/{}", std::process::id(), folder.as_raw_fd()).into()
}

/// The file of a disk. A new volume is an empty folder, and a restored one has files: both become a disk of `bytes`.
pub fn open(shared: &Path, volume: &str, bytes: Option<u64>) -> Result<PathBuf> {
    let path = folders::path(&shared.join(folders::CLAIMS), volume)?;
    let new = work(shared, &format!("{volume}.new"))?;
    let old = work(shared, &format!("{volume}.old"))?;
    if path.is_dir() {
        let bytes = bytes.context("the size of the disk is not known; delete its pod")?;
        if old.try_exists()? {
            fs::remove_dir_all(&old)?;
        }
        pack(&path, &new, volume, bytes)?;
        fs::rename(&path, &old)?;
    }
    // Both exist only if the new one is complete.
    if !path.try_exists()? && old.try_exists()? && new.try_exists()? {
        fs::rename(&new, &path)?;
        std::thread::spawn(|| fs::remove_dir_all(old));
    }
    folders::open(shared, volume)
}

fn pack(folder: &Path, new: &Path, volume: &str, bytes: u64) -> Result<()> {
    File::create(new)?.set_len(bytes.next_multiple_of(BLOCK))?;
    let holes = "nodiscard,lazy_itable_init=1,lazy_journal_init=1";
    let words = [
        "-qF",
        "-Tdefault",
        "-b4096",
        "-m0",
        "-O",
        FEATURES,
        "-E",
        holes,
    ];
    run("mkfs.ext4", &words, new)?;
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

/// What the superblock and the block of the protection against a second mount say. Offsets: ext4(5) and the kernel's
/// `Documentation/filesystems/ext4`.
struct Header {
    /// Time and number of the last mount.
    mount: String,
    has_errors: bool,
    sequence: u64,
    /// When the protection was last renewed, and by which host.
    renewed: (u64, Vec<u8>),
}

impl Header {
    fn read(disk: &File) -> Result<Self> {
        let block = |offset| {
            let mut bytes = [0; 1024];
            disk.read_exact_at(&mut bytes, offset).map(|()| bytes)
        };
        let number = |bytes: &[u8]| bytes.iter().rfold(0, |sum, it| sum << 8 | u64::from(*it));
        let top = block(1024).context("cannot read the disk")?;
        if number(&top[0x38..0x3a]) != 0xef53 || number(&top[0x60..0x64]) & 0x100 == 0 {
            bail!("the file of this volume is no disk of Arcus; run `arcus restore --claim`");
        }
        let guard = block(number(&top[0x168..0x170]).saturating_mul(BLOCK))?;
        let host = guard[16..80].split(|it| *it == 0).next();
        Ok(Self {
            mount: format!("{} {}", number(&top[0x2c..0x30]), number(&top[0x34..0x36])),
            has_errors: top[0x3a] & 2 != 0 || number(&top[0x194..0x198]) > 0,
            sequence: number(&guard[4..8]),
            renewed: (number(&guard[8..16]), host.unwrap_or_default().into()),
        })
    }

    /// Whether the mark of the last user may go. Otherwise ext4 watches it for 42 s, and refuses the disk if it changes.
    /// `holder`: the note of [`note_holder`]. It counts only if nobody has mounted the disk since.
    fn is_abandoned(
        &self,
        holder: &str,
        fenced: &BTreeSet<String>,
        own_host: &[u8],
        now: u64,
    ) -> bool {
        match self.sequence {
            CLEAN => false,
            // This mark never ends by itself.
            CHECKING => self.renewed.1 == own_host || now.saturating_sub(self.renewed.0) > STALE_S,
            _ => (fenced.iter()).any(|node| holder == format!("{node} {}", self.mount)),
        }
    }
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

/// Repairs an unmounted disk if it needs that, or if it `has_failed`. `fenced`: nodes whose mounts cannot write.
pub fn prepare(
    (shared, volume): (&Path, &str),
    (device, disk): (&Device, &File),
    fenced: &BTreeSet<String>,
    has_failed: bool,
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
    if !(has_failed || header.has_errors || header.sequence == CHECKING) {
        return Ok(());
    }
    // First only the safe repairs. The status 4 means that errors are left.
    for answers in ["-p", "-y"] {
        let mut e2fsck = Command::new("e2fsck");
        let output = e2fsck.args(["-f", answers]).arg(device.path()).output()?;
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        eprintln!("{volume}: e2fsck {answers}: {said}");
        match output.status.code() {
            Some(0..4) => return Ok(()),
            Some(4) => {}
            _ => break,
        }
    }
    bail!("e2fsck cannot repair the disk yet; see `journalctl -u arcus-agent` on this node")
}

/// Enlarges a mounted disk.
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

    #[test]
    fn only_the_mark_of_a_fenced_mount_or_of_an_ended_check_may_go() {
        let fenced = BTreeSet::from(["k1".to_owned()]);
        for (sequence, holder, host, now, may_go) in [
            (7, "k1 100 3", "k2", 1000, true),
            // Somebody has mounted it by hand since.
            (7, "k1 90 2", "k2", 1000, false),
            (7, "k3 100 3", "k3", 9000, false),
            (7, "", "k2", 1000, false),
            (CHECKING, "k1 100 3", "k2", 1000, false),
            (CHECKING, "", "k3", 1000, true),
            (CHECKING, "", "k2", 2000, true),
        ] {
            let header = Header {
                mount: "100 3".into(),
                has_errors: false,
                sequence,
                renewed: (1000, "k3".into()),
            };
            let found = header.is_abandoned(holder, &fenced, host.as_bytes(), now);
            assert_eq!(found, may_go, "{sequence} {holder} {host} {now}");
        }
    }

    /// The shared directory was recorded while k1 had the disk mounted.
    #[test]
    fn a_disk_of_release_4_opens_and_is_free_after_the_fence_of_its_node() {
        let archive = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../tests/fixtures/release-4/disk/shared.tar.gz"
        );
        let shared = tempfile::tempdir().unwrap();
        let shared = shared.path();
        run("tar", &["-xzf", archive, "-C"], shared).unwrap();
        let mut claims = fs::read_dir(shared.join(folders::CLAIMS)).unwrap();
        let volume = claims.next().unwrap().unwrap().file_name();
        let volume = volume.to_str().unwrap();

        let disk = File::open(open(shared, volume, None).unwrap()).unwrap();
        assert_eq!(disk.metadata().unwrap().len(), 32 << 20);
        let header = Header::read(&disk).unwrap();
        assert!(!header.has_errors);
        assert_eq!(header.renewed.1, b"desk");
        assert_eq!(holder(shared, volume).as_deref(), Some("k1"));
        let note = holder_note(shared, volume);
        for (fenced, is_free) in [("k1", true), ("k3", false)] {
            let fenced = BTreeSet::from([fenced.to_owned()]);
            let found = header.is_abandoned(&note, &fenced, b"k2", header.renewed.0);
            assert_eq!(found, is_free, "{fenced:?}");
        }
    }

    #[test]
    fn an_interrupted_exchange_continues_and_a_lost_disk_stays_lost() {
        let shared = tempfile::tempdir().unwrap();
        let shared = shared.path();
        folders::private(&shared.join(folders::CLAIMS)).unwrap();
        fs::write(work(shared, "db.new").unwrap(), "complete").unwrap();
        assert!(open(shared, "db", Some(1 << 25)).is_err());
        fs::create_dir(work(shared, "db.old").unwrap()).unwrap();
        let file = open(shared, "db", None).unwrap();
        assert_eq!(fs::read(file).unwrap(), b"complete");
    }

    #[test]
    #[ignore = "needs root and system packages: cargo xtask test --lab"]
    fn the_header_is_that_of_mkfs() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(1 << 25).unwrap();
        assert!(Header::read(file.as_file()).is_err());
        run(
            "/sbin/mkfs.ext4",
            &["-qF", "-b4096", "-O", FEATURES],
            file.path(),
        )
        .unwrap();
        let header = Header::read(file.as_file()).unwrap();
        assert!(header.sequence == CLEAN && !header.has_errors);
        assert_eq!(
            header.renewed.1,
            rustix::system::uname().nodename().to_bytes()
        );
    }
}
