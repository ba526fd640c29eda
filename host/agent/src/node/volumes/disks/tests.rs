//! Tests disks with real loop devices and e2fsprogs, on local files.

use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;

use super::*;
use crate::config::Config;
use crate::node::network::fence::Fences;
use crate::simulation::{in_empty_cluster, machine};

const MIB: u64 = 1 << 20;

/// A node with a place for disks, one new volume, and the mount point of one pod.
struct Node {
    config: &'static Config,
    mount: Mount,
    volume: String,
    target: PathBuf,
    place: PathBuf,
    _top: TempDir,
}

fn on_a_node(test: fn(&Node)) {
    in_empty_cluster(async {
        // `/tmp` can be a file system without direct I/O.
        let top =
            TempDir::with_prefix_in("disk", std::env::current_exe().unwrap().parent().unwrap())
                .unwrap();
        let [shared, place, target] = ["shared", "place", "pod"].map(|it| top.path().join(it));
        let volume = top.path().file_name().unwrap().to_str().unwrap().to_owned();
        fs::create_dir(&shared).unwrap();
        fs::create_dir(&place).unwrap();
        rustix::mount::mount_bind(&place, &place).unwrap();
        folders::create(&shared, &volume).unwrap();
        let config = &*Box::leak(Box::new(Config {
            shared: Some(shared),
            disk_directory: Some(place.clone()),
            ..Config::example("k1")
        }));
        let fences = Box::leak(Box::new(Fences::restore(config, machine(0)).unwrap()));
        let mount = Mount::new(config, machine(0), fences);
        mount.converge().unwrap();
        mount.probe();
        test(&Node {
            config,
            mount,
            volume,
            target,
            place,
            _top: top,
        });
    });
}

impl Node {
    fn start(&self, mib: u64) -> Result<()> {
        publish(&self.mount, &self.volume, &self.target, mib * MIB, false)
    }

    fn stop(&self) {
        unpublish(&self.volume, &self.target).unwrap();
    }

    fn file(&self) -> PathBuf {
        self.place.join("claims").join(&self.volume)
    }

    /// Leaves an unmounted disk of 32 MiB with the rows of a database.
    fn fill(&self) {
        self.start(32).unwrap();
        write_rows(&self.target);
        self.stop();
    }

    fn count(&self, folder: &str) -> usize {
        self.target.join(folder).read_dir().unwrap().count()
    }

    fn overwrite(&self, offset: u64, bytes: &[u8]) {
        let file = File::options().write(true).open(self.file()).unwrap();
        file.write_all_at(bytes, offset).unwrap();
    }

    /// Sets the flag in the superblock, and its CRC32C. After an error in a real mount, e2fsck would wait much longer.
    fn note_error(&self) {
        let mut top = fs::read(self.file()).unwrap()[1024..2044].to_vec();
        top[0x3a] |= 2;
        top.extend(header::checksum(&top));
        self.overwrite(1024, &top);
    }

    fn repair(&self) -> Result<()> {
        salvage::repair(self.config, &self.volume)
    }

    #[track_caller]
    fn assert_damaged(&self, finding: &str) {
        let error = self.start(32).unwrap_err();
        assert!(
            error.is::<Damaged>() && error.to_string().contains(finding),
            "{error:#}"
        );
        assert!(self.target.read_dir().is_err());
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = unpublish(&self.volume, &self.target);
        let _ = unmount(&self.place, UnmountFlags::DETACH);
    }
}

fn write_rows(top: &Path) {
    fs::create_dir_all(top.join("db")).unwrap();
    for row in 0..100 {
        fs::write(top.join(format!("db/row{row}")), "row").unwrap();
    }
}

/// All at once, because each e2fsck first sleeps for 11 s.
#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn disks_are_repaired_enlarged_and_trimmed() {
    std::thread::scope(|scope| {
        for test in [
            a_damaged_disk_waits_for_its_repair,
            a_lost_superblock_is_repaired_from_its_copy,
            a_restored_disk_is_no_longer_damaged,
            a_half_copied_disk_is_neither_checked_nor_marked,
            a_smaller_disk_grows_and_a_larger_one_stays,
            a_trim_frees_deleted_files_and_skips_unused_groups,
        ] {
            scope.spawn(move || on_a_node(test));
        }
    });
}

fn a_damaged_disk_waits_for_its_repair(node: &Node) {
    node.fill();
    assert!(node.repair().is_err());
    let block = run("debugfs", &["-R", "bmap db 0"], &node.file()).unwrap();
    node.overwrite(
        block.trim().parse::<u64>().unwrap() * header::BLOCK,
        &[7; 4096],
    );
    node.note_error();
    node.assert_damaged("irectory");
    let damaged = fs::read(node.file()).unwrap();
    node.stop();
    node.assert_damaged("irectory");

    let note = check::damage_note(node.mount.usable().unwrap(), &node.volume).unwrap();
    let other = File::open(&note).unwrap();
    flock(&other, FlockOperation::LockExclusive).unwrap();
    assert!(
        node.repair()
            .unwrap_err()
            .to_string()
            .contains("another repair")
    );
    flock(&other, FlockOperation::Unlock).unwrap();
    let copy = image::work(&node.place, &(node.volume.clone() + places::COPY)).unwrap();
    fs::write(&copy, "of an interrupted repair").unwrap();
    node.repair().unwrap();
    node.start(32).unwrap();
    assert_eq!(node.count("lost+found"), 100);
    assert!(!note.exists() && !copy.exists());
    assert!(node.file().metadata().unwrap().blocks() * 512 < 8 * MIB);
    let kept = run(
        "sh",
        &["-c", r#"printf %s "$0"/deleted-claims/*/*[0-9]"#],
        &node.place,
    )
    .unwrap();
    assert!(fs::read(kept).unwrap() == damaged);
}

fn a_lost_superblock_is_repaired_from_its_copy(node: &Node) {
    node.start(256).unwrap();
    node.fill();
    node.overwrite(1024, &[0; 1024]);
    node.assert_damaged("no superblock");
    node.repair().unwrap();
    node.start(256).unwrap();
    assert_eq!(node.count("db"), 100);
}

fn a_restored_disk_is_no_longer_damaged(node: &Node) {
    node.fill();
    let saved = fs::read(node.file()).unwrap();
    // The kernel refuses a disk without its root, and notes nothing.
    let place = run("debugfs", &["-R", "imap <2>"], &node.file()).unwrap();
    let block = place
        .split_once("at block ")
        .unwrap()
        .1
        .split(',')
        .next()
        .unwrap();
    node.overwrite(
        block.parse::<u64>().unwrap() * header::BLOCK + 256,
        &[0; 256],
    );
    assert!(node.start(32).is_err());
    node.assert_damaged("Root inode");
    node.stop();
    fs::write(node.file(), saved).unwrap();
    node.start(32).unwrap();
    assert_eq!(node.count("db"), 100);
}

fn a_half_copied_disk_is_neither_checked_nor_marked(node: &Node) {
    node.fill();
    let whole = fs::read(node.file()).unwrap();
    let note = check::damage_note(node.mount.usable().unwrap(), &node.volume).unwrap();
    for length in [0, 1024, whole.len() / 2, whole.len() / 2] {
        fs::write(node.file(), &whole[..length]).unwrap();
        let error = node.start(32).unwrap_err();
        assert!(error.to_string().contains("is incomplete"), "{error:#}");
        assert!(!note.exists() && fs::read(node.file()).unwrap() == whole[..length]);
    }
    // As release 5 did.
    let disk = File::open(node.file()).unwrap();
    let marked = check::unless_damaged(&note, &disk, || {
        check::safely(Command::new("e2fsck"), &node.volume, &node.file())
    });
    assert!(marked.unwrap_err().is::<Damaged>() && note.exists());
    node.overwrite(whole.len() as u64 / 2, &whole[whole.len() / 2..]);
    node.start(32).unwrap();
    assert_eq!(node.count("db"), 100);
}

fn a_smaller_disk_grows_and_a_larger_one_stays(node: &Node) {
    node.fill();
    for claim in [256, 64] {
        node.start(claim).unwrap();
        let size = rustix::fs::statvfs(&node.target).unwrap();
        assert!(size.f_blocks * size.f_frsize > 230 * MIB);
        assert_eq!((node.count(""), node.count("db")), (1, 100));
        node.stop();
    }
}

fn a_trim_frees_deleted_files_and_skips_unused_groups(node: &Node) {
    node.start(200 << 10).unwrap();
    let used = || node.file().metadata().unwrap().blocks() * 512 / MIB;
    let trim = |hour: i64| trim::if_due(node.config, &node.volume, hour * 3600).unwrap();
    trim(0);
    fs::write(node.target.join("large"), vec![1; 32 << 20]).unwrap();
    fs::write(node.target.join("kept"), "row").unwrap();
    node.stop();
    // A discard would remove this mark from a group that ext4 has never used.
    let (unused, mut mark) = (1001 * header::GROUP, [0]);
    node.overwrite(unused, &[7]);
    node.start(200 << 10).unwrap();
    fs::remove_file(node.target.join("large")).unwrap();
    let before = used();
    trim(11);
    assert!(used() >= before);
    trim(13);
    assert!(used() + 30 <= before, "{} of {before} MiB", used());
    assert_eq!(fs::read(node.target.join("kept")).unwrap(), b"row");
    let file = File::open(node.file()).unwrap();
    file.read_exact_at(&mut mark, unused).unwrap();
    assert!(mark == [7] && header::used_groups(&file).unwrap().len() < 120);
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn reads_that_fail_during_a_check_lose_nothing_and_are_no_damage() {
    let top = tempfile::tempdir().unwrap();
    let (files, disk) = (top.path().join("files"), top.path().join("disk"));
    write_rows(&files);
    File::create(&disk).unwrap().set_len(32 * MIB).unwrap();
    // Without `mmp`, to save its waits.
    let features = arcus_backup::FEATURES.trim_end_matches(",mmp");
    run(
        "mkfs.ext4",
        &[
            "-qF",
            "-b4096",
            "-O",
            features,
            "-d",
            files.to_str().unwrap(),
        ],
        &disk,
    )
    .unwrap();
    let mut failed = 0;
    for first in 1..20 {
        let mut strace = Command::new("strace");
        strace
            .args(["-f", "-o/dev/null", "-einject=read:error=EIO", "-P"])
            .arg(&disk);
        strace
            .arg(format!(
                "-einject=pread64:error=EIO:when={first}..{}",
                first + 7
            ))
            .arg("e2fsck");
        if let Err(error) = check::safely(strace, "db", &disk) {
            assert!(
                error.to_string().contains("cannot use the disk now"),
                "{first}: {error:#}"
            );
            failed += 1;
        }
    }
    assert!(failed > 10, "{failed}");
    check::safely(Command::new("e2fsck"), "db", &disk).unwrap();
    assert_eq!(
        run("debugfs", &["-R", "ls db"], &disk)
            .unwrap()
            .matches("row")
            .count(),
        100
    );
}
