//! Finds out whether this machine can run a cluster, before the user waits for the compiler.

#[path = "../../tests/lab/src/cache.rs"]
mod cache;
#[path = "../../tests/lab/src/kernel.rs"]
mod kernel;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

const GB: u64 = 1_000_000_000;
/// For three Kubernetes nodes, whose disks are in memory.
const MEMORY: u64 = 7 * GB;
/// Space for the first build, and for the systems of the nodes.
const BUILD: u64 = 8 * GB;
const CACHE: u64 = 4 * GB;

/// What this machine lacks, each with its remedy.
pub fn missing(target: &Path) -> Vec<String> {
    let mut missing = Vec::new();
    if fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0) {
        missing.extend(kernel::missing_features());
    } else {
        missing.push("root: the nodes are containers; use a root shell that has rustup (`cargo xtask test` needs no root)".into());
    }
    if !Path::new("/etc/debian_version").exists() {
        missing.push("Debian: the lab installs packages with apt-get; use Debian 12, for example in a virtual machine".into());
    }
    let read = |file| fs::read_to_string(file).unwrap_or_default();
    missing.extend(memory(
        &read("/proc/meminfo"),
        &read("/sys/fs/cgroup/memory.max"),
    ));
    let cache = cache::folder();
    let mut cached = fs::read_dir(&cache).into_iter().flatten().flatten();
    let has_systems = cached.any(|it| it.file_name().to_string_lossy().starts_with("kubernetes-"));
    let build = (!target.join("debug/arcus").exists()).then_some((target, BUILD));
    let systems = (!has_systems).then_some((cache.as_path(), CACHE));
    missing.extend(space(build.into_iter().chain(systems)));
    missing
}

/// `limit` is that of a container, in bytes.
fn memory(meminfo: &str, limit: &str) -> Option<String> {
    let (_, rest) = meminfo.split_once("MemAvailable:")?;
    let kibibytes: u64 = rest.split_whitespace().next()?.parse().ok()?;
    let free = (kibibytes * 1024).min(limit.trim().parse().unwrap_or(u64::MAX));
    let shortage = shortage(free, MEMORY)?;
    Some(format!(
        "memory: {shortage}; stop other programs, or use a larger machine"
    ))
}

/// Folders on the same file system share its free space.
fn space<'a>(folders: impl IntoIterator<Item = (&'a Path, u64)>) -> Vec<String> {
    let mut mounts = BTreeMap::new();
    for (folder, bytes) in folders {
        if let Some((mount, free)) = file_system(folder) {
            let (_, needed) = mounts.entry(mount).or_insert((free, 0));
            *needed += bytes;
        }
    }
    let line = |(mount, (free, needed))| {
        let shortage = shortage(free, needed)?;
        Some(format!(
            "disk space on {mount}: {shortage}; delete files there"
        ))
    };
    mounts.into_iter().filter_map(line).collect()
}

/// The mount point and the free bytes for a folder, which need not exist yet.
fn file_system(folder: &Path) -> Option<(String, u64)> {
    let existing = folder.ancestors().find(|it| it.exists())?;
    let mut df = Command::new("df");
    df.args(["--block-size=1", "--output=avail,target", "--"]);
    let table = String::from_utf8(df.arg(existing).output().ok()?.stdout).ok()?;
    let (free, mount) = table.lines().nth(1)?.trim().split_once(' ')?;
    Some((mount.into(), free.parse().ok()?))
}

fn shortage(free: u64, needed: u64) -> Option<String> {
    let gigabytes = free as f64 / GB as f64;
    (free < needed).then(|| {
        format!(
            "{} GB are needed, and {gigabytes:.1} GB are free",
            needed / GB
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_a_container_counts_like_the_memory_of_a_machine() {
        let large = "MemTotal: 32000000 kB\nMemAvailable:   16000000 kB\n";
        assert_eq!(memory(large, "max\n"), None);
        for (meminfo, limit) in [(large, "2000000000\n"), ("MemAvailable: 2000000 kB\n", "")] {
            assert!(memory(meminfo, limit).unwrap().contains("2.0 GB are free"));
        }
    }

    #[test]
    fn folders_on_one_disk_need_the_sum_of_their_space() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("not/yet");
        let (_, free) = file_system(&folder).unwrap();
        let most = (folder.as_path(), free / 10 * 7);
        assert_eq!(space([most]).len(), 0);
        assert_eq!(space([most, most]).len(), 1);
    }
}
