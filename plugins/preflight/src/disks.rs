//! Disk space. Paths on the same file system share its size, so their requirements are added.

use crate::observations::Observations;
use crate::sizes::{FOR_A_TRIAL, enough, tenths};
use arcus_sdk::prelude::*;

const GB: u64 = 1_000_000_000;

/// File systems that container runtimes and etcd support.
const LOCAL: [&str; 5] = ["ext4", "xfs", "btrfs", "ext3", "zfs"];

/// Needed to install packages.
const FREE: u64 = GB;

/// Paths on the system's file systems.
const SYSTEM: [&str; 3] = ["/", "/var/lib", "/usr"];

/// Disk space that a path needs.
struct Need {
    /// The path, and where a symbolic link leads.
    label: String,
    /// The path without symbolic links.
    place: String,
    gb: u32,
    kind: DiskKind,
}

/// The largest requirement for each path.
fn needs<'a>(disks: impl Iterator<Item = &'a (&'a Disk, String)>) -> Vec<Need> {
    let mut needs: Vec<Need> = Vec::new();
    for (disk, place) in disks {
        let label = if disk.path == *place {
            place.clone()
        } else {
            format!("{} ({place})", disk.path)
        };
        match needs.iter_mut().find(|known| known.label == label) {
            Some(known) => known.gb = known.gb.max(disk.gb),
            None => needs.push(Need {
                label,
                place: place.clone(),
                gb: disk.gb,
                kind: disk.kind,
            }),
        }
    }
    needs
}

/// The checks `disk-size`, `disk-type` and `disk-free`.
pub fn check(observed: &Observations<'_>, checks: &mut Checks) {
    let is_minimum = |(disk, _): &&(&Disk, String)| {
        observed
            .minimum
            .iter()
            .any(|machine| machine.disks.contains(disk))
    };
    let (minimum, needs) = (
        needs(observed.disks.iter().filter(is_minimum)),
        needs(observed.disks.iter()),
    );
    if !needs.is_empty() {
        checks
            .on(observed.node, "disk-size")
            .evaluate(&observed.facts.mounts, |mounts| {
                disk_size(&minimum, &needs, mounts)
            });
    }
    let local: Vec<&Need> = needs
        .iter()
        .filter(|need| need.kind == DiskKind::Local)
        .collect();
    if !local.is_empty() {
        checks
            .on(observed.node, "disk-type")
            .evaluate(&observed.facts.mounts, |mounts| types(&local, mounts));
    }
    checks
        .on(observed.node, "disk-free")
        .evaluate(&observed.facts.mounts, |mounts| {
            let holders = SYSTEM.iter().filter_map(|path| holder(mounts, path));
            let Some(mount) = holders.min_by_key(|mount| mount.free_bytes) else {
                return arcus_sdk::unknown("no file system is mounted at /");
            };
            let detail = format!(
                "{} has {} of {} GB free ({})",
                mount.target,
                tenths(mount.free_bytes, GB),
                tenths(mount.size_bytes, GB),
                mount.source
            );
            if mount.free_bytes >= FREE {
                passed(detail)
            } else {
                failed(format!("{detail}: free at least {} GB", FREE / GB))
            }
        });
}

/// Fails if the minimum does not fit, or a path lacks its own file system. Warns if only the rest does not fit.
fn disk_size(minimum: &[Need], all: &[Need], mounts: &[Mounted]) -> arcus_sdk::Finding {
    if let Some(need) = all
        .iter()
        .find(|need| holder(mounts, &need.place).is_none())
    {
        return arcus_sdk::unknown(format!("no file system holds {}", need.label));
    }
    let is_missing =
        |need: &Need| need.kind == DiskKind::Separate && own_mount(mounts, &need.place).is_none();
    match sizes(all, mounts) {
        Ok(detail) => passed(detail),
        Err(detail) if all.iter().any(is_missing) || sizes(minimum, mounts).is_err() => failed(
            format!("{detail}: use larger disks, mount separate ones, or relax `disk-size`"),
        ),
        Err(detail) => warned(format!("{detail}: {FOR_A_TRIAL}")),
    }
}

/// Compares the size of each file system with all paths on it. `Err`: those that are too small.
fn sizes(needs: &[Need], mounts: &[Mounted]) -> Result<String, String> {
    let (mut small, mut large) = (Vec::new(), Vec::new());
    let mut add = |mount: &Mounted, needs: &[&Need]| {
        let wanted: u64 = needs.iter().map(|need| u64::from(need.gb)).sum();
        let paths: Vec<String> = needs
            .iter()
            .map(|need| format!("{} {}", need.label, need.gb))
            .collect();
        let detail = format!(
            "{} has {} GB, needed: {}",
            mount.target,
            tenths(mount.size_bytes, GB),
            paths.join(" + ")
        );
        match enough(mount.size_bytes, wanted * GB) {
            true => large.push(detail),
            false => small.push(detail),
        }
    };
    let (separate, shared): (Vec<&Need>, Vec<&Need>) = needs
        .iter()
        .partition(|need| need.kind == DiskKind::Separate);
    let mut without = Vec::new();
    for need in separate {
        match own_mount(mounts, &need.place) {
            Some(mount) => add(mount, &[need]),
            None => without.push(format!(
                "{} has no file system of its own; it needs one with {} GB",
                need.label, need.gb
            )),
        }
    }
    let mut targets: Vec<&str> = Vec::new();
    for need in &shared {
        let Some(mount) = holder(mounts, &need.place) else {
            continue;
        };
        if targets.contains(&mount.target.as_str()) {
            continue;
        }
        targets.push(&mount.target);
        let on_it: Vec<&Need> = shared
            .iter()
            .copied()
            .filter(|other| {
                holder(mounts, &other.place).is_some_and(|found| found.target == mount.target)
            })
            .collect();
        add(mount, &on_it);
    }
    small.extend(without);
    if small.is_empty() {
        Ok(large.join("; "))
    } else {
        Err(small.join("; "))
    }
}

fn types(needs: &[&Need], mounts: &[Mounted]) -> arcus_sdk::Finding {
    let found: Vec<(&str, &Mounted)> = needs
        .iter()
        .filter_map(|need| Some((need.label.as_str(), holder(mounts, &need.place)?)))
        .collect();
    let remote = |fstype: &str| {
        fstype.starts_with("nfs")
            || fstype.starts_with("fuse.")
            || fstype == "cifs"
            || fstype == "ceph"
    };
    let describe = |(path, mount): &(&str, &Mounted)| {
        format!("{path} is on {} ({})", mount.fstype, mount.source)
    };
    if let Some(one) = found.iter().find(|(_, mount)| remote(&mount.fstype)) {
        return failed(format!("{}: mount a local disk there", describe(one)));
    }
    match found
        .iter()
        .find(|(_, mount)| !LOCAL.contains(&mount.fstype.as_str()))
    {
        Some(one) => warned(format!(
            "{}: not tested with containers and etcd; use ext4 or xfs",
            describe(one)
        )),
        None => passed(found.iter().map(describe).collect::<Vec<_>>().join(", ")),
    }
}

/// The largest live mount at the path or below it, or the one that contains it if the system is not on that.
fn own_mount<'a>(mounts: &'a [Mounted], path: &str) -> Option<&'a Mounted> {
    let below = format!("{path}/");
    let own = mounts
        .iter()
        .filter(|mount| mount.live && (mount.target == path || mount.target.starts_with(&below)))
        .max_by_key(|mount| mount.size_bytes);
    let is_system = |mount: &&Mounted| {
        SYSTEM
            .iter()
            .any(|path| holder(mounts, path).is_some_and(|system| system.target == mount.target))
    };
    own.or_else(|| holder(mounts, path).filter(|mount| !is_system(mount)))
}

/// The live mount that contains a path.
fn holder<'a>(mounts: &'a [Mounted], path: &str) -> Option<&'a Mounted> {
    let holds = |mount: &&Mounted| {
        let target = mount.target.trim_end_matches('/');
        mount.live
            && (path == mount.target
                || path
                    .strip_prefix(target)
                    .is_some_and(|rest| rest.starts_with('/')))
    };
    // The last of several mounts at one point hides the others; `max_by_key` returns it.
    mounts
        .iter()
        .filter(holds)
        .max_by_key(|mount| mount.target.trim_end_matches('/').len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mount(target: &str) -> Mounted {
        Mounted {
            source: "/dev/x".into(),
            target: target.into(),
            fstype: "ext4".into(),
            options: vec![],
            size_bytes: GB,
            free_bytes: GB,
            live: true,
            fstab: None,
            boot_file: None,
        }
    }

    #[test]
    fn a_path_is_on_the_deepest_mount_above_it() {
        let mounts = ["/", "/var", "/var/lib", "/var/lib/dock"].map(mount);
        assert_eq!(
            holder(&mounts, "/var/lib/docker").unwrap().target,
            "/var/lib"
        );
        assert_eq!(holder(&mounts, "/opt/x").unwrap().target, "/");
        assert_eq!(holder(&mounts, "/").unwrap().target, "/");
        assert!(holder(&[], "/").is_none());
    }

    #[test]
    fn a_separate_path_is_not_on_the_file_systems_of_the_system() {
        let mounts = ["/", "/var", "/bricks/b1"].map(mount);
        let own = |path: &str| own_mount(&mounts, path).map(|mount| mount.target.as_str());
        for path in ["/bricks", "/bricks/b1", "/bricks/b1/a/brick"] {
            assert_eq!(own(path), Some("/bricks/b1"), "{path}");
        }
        for path in ["/srv/brick", "/var/lib/brick", "/bricks/b2"] {
            assert_eq!(own(path), None, "{path}");
        }
    }
}
