//! How much space volumes use, for the kubelet's metrics.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use arcus_agent_types::{FULL, Fill};

/// Counting the files of a folder keeps the storage busy. So the next count waits this many times as long.
const REST: u32 = 100;
/// The kubelet asks once a minute while a pod runs.
const FORGOTTEN: Duration = Duration::from_secs(600);

/// Bytes and files.
type Count = [u64; 2];

/// Where a folder is mounted, when the kubelet last asked, and the last count.
type Folder = (PathBuf, Instant, Option<Count>);

/// By volume.
static FOLDERS: Mutex<BTreeMap<String, Folder>> = Mutex::new(BTreeMap::new());

/// The disks that were almost full when the kubelet last asked, by volume.
static FULL_DISKS: Mutex<BTreeMap<String, Fill>> = Mutex::new(BTreeMap::new());

pub fn full_disks() -> std::sync::MutexGuard<'static, BTreeMap<String, Fill>> {
    FULL_DISKS.lock().expect("a panic ends the program")
}

/// `None`: it has enough room.
fn fill(both: [(u64, u64); 2]) -> Option<Fill> {
    let [bytes, inodes] = both.map(|(used, free)| used * 100 / (used + free).max(1));
    let fill = Fill {
        percent: bytes.max(inodes),
        inodes: inodes > bytes,
    };
    (fill.percent >= FULL).then_some(fill)
}

/// Used and free, for bytes and for files. A folder can use all that the storage has free.
pub fn of(volume: &str, target: &Path, is_disk: bool) -> Result<[(u64, u64); 2]> {
    let all = rustix::fs::statvfs(target)?;
    // A file system without a limit, such as CephFS, reports more free files than CSI can count.
    let free_files = all.f_ffree.min(1 << 62);
    let mut used = [
        all.f_blocks.saturating_sub(all.f_bfree) * all.f_frsize,
        all.f_files.saturating_sub(free_files),
    ];
    if !is_disk {
        let mut folders = FOLDERS.lock().expect("a panic ends the program");
        let last = folders.get(volume).and_then(|it| it.2);
        folders.insert(volume.into(), (target.into(), Instant::now(), last));
        used = last.context("the files are not counted yet")?;
    }
    let both = [
        (used[0], all.f_bavail * all.f_frsize),
        (used[1], free_files),
    ];
    match fill(both).filter(|_| is_disk) {
        Some(fill) => full_disks().insert(volume.into(), fill),
        None => full_disks().remove(volume),
    };
    Ok(both)
}

/// Counts the folders that the kubelet asks for, one after the other, for ever.
pub fn keep() {
    let folders = || FOLDERS.lock().expect("a panic ends the program");
    loop {
        folders().retain(|_, (_, asked, _)| asked.elapsed() < FORGOTTEN);
        let (all, begun) = (folders().clone(), Instant::now());
        for (volume, (target, ..)) in all {
            let counted = count(&target);
            folders()
                .entry(volume)
                .and_modify(|it| it.2 = Some(counted));
        }
        std::thread::sleep(Duration::from_secs(20).max(begun.elapsed() * REST));
    }
}

pub fn count(top: &Path) -> Count {
    let (mut open, mut sum) = (vec![top.to_owned()], [0, 0]);
    while let Some(folder) = open.pop() {
        for entry in folder.read_dir().into_iter().flatten().flatten() {
            let Ok(found) = entry.metadata() else {
                continue;
            };
            sum = [sum[0] + found.blocks() * 512, sum[1] + 1];
            open.extend(found.is_dir().then(|| entry.path()));
        }
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_almost_full_of_bytes_or_of_inodes() {
        let of = |bytes, inodes| fill([bytes, inodes]).map(|it| (it.percent, it.unit()));
        assert_eq!(of((849, 151), (0, 0)), None);
        assert_eq!(of((850, 150), (1, 9)), Some((85, "bytes")));
        assert_eq!(of((1, 9), (7, 0)), Some((100, "inodes")));
    }

    #[test]
    fn links_and_holes_count_nothing() {
        let top = tempfile::tempdir().unwrap();
        let inner = top.path().join("a");
        std::fs::create_dir(&inner).unwrap();
        std::fs::write(inner.join("full"), vec![1; 1 << 20]).unwrap();
        std::fs::File::create(inner.join("empty"))
            .unwrap()
            .set_len(1 << 30)
            .unwrap();
        std::os::unix::fs::symlink("/usr", inner.join("link")).unwrap();
        let [bytes, files] = count(top.path());
        assert!(
            (1 << 20..2 << 20).contains(&bytes) && files == 4,
            "{bytes} {files}"
        );
    }
}
