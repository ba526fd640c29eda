//! Mounts: those of the kernel with their sizes, and those of the next boot.
use std::collections::HashMap;

use arcus_contract::facts::{Fact, Mounted};
use arcus_contract::types::Problem;

use super::boot::{BootMount, boot_mounts};
use super::{Parts, ProbeScript, unreadable};
use crate::library::Piece;
use crate::quote::from_fstab_field;
use crate::{Layout, NodeResponse};

pub fn render(all: &mut ProbeScript, indexes: &[usize], layout: &Layout) {
    if indexes.is_empty() {
        return;
    }
    let fstab = layout.fstab.clone();
    let indexes = indexes.to_vec();
    all.ask(indexes, Piece::Mounts, &["mounts"], move |parts, id| {
        read(parts, id, &fstab)
            .map(Fact::Mounts)
            .map(NodeResponse::Fact)
    });
}

fn read(parts: &Parts, id: u32, fstab: &str) -> Result<Vec<Mounted>, Problem> {
    let both = parts.get(id)?;
    let text = both.text();
    if both.status != 0 {
        return Err(unreadable(&text));
    }
    let lines_of = |file: &str| {
        text.lines()
            .filter_map(|line| line.strip_prefix(file)?.strip_prefix(':'))
            .collect::<Vec<_>>()
            .join("\n")
    };
    Ok(merge(
        &lines_of("/proc/self/mounts"),
        &lines_of("/proc/self/mountinfo"),
        boot_mounts(&lines_of(fstab), &text),
        &parts.get(id + 1)?.text(),
    ))
}

/// Combines the mounts of the kernel with those of the next boot. The size is 0 if a file system hangs.
fn merge(live: &str, info: &str, boot: Vec<BootMount>, sizes: &str) -> Vec<Mounted> {
    let sizes: HashMap<&str, (u64, u64)> = sizes
        .lines()
        .filter_map(|line| {
            let mut fields = line.splitn(4, ' ');
            let block: u64 = fields.next()?.parse().ok()?;
            let (all, free): (u64, u64) =
                (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
            Some((
                fields.next()?,
                (block.saturating_mul(all), block.saturating_mul(free)),
            ))
        })
        .collect();
    let mut mounts = Vec::new();
    for line in live.lines() {
        let Some((source, target, fstype, options)) = fields(line) else {
            continue;
        };
        let (size_bytes, free_bytes) = sizes.get(target.as_str()).copied().unwrap_or_default();
        mounts.push(Mounted {
            source,
            target,
            fstype,
            options,
            size_bytes,
            free_bytes,
            live: true,
            fstab: None,
            boot_file: None,
        });
    }
    // The directory of the file system that is mounted. Of several mounts on one mount point, the last one counts.
    let roots: HashMap<String, String> = info
        .lines()
        .filter_map(|line| {
            let mut fields = line.split_ascii_whitespace().skip(3);
            let (root, target) = (fields.next()?, fields.next()?);
            Some((from_fstab_field(target), from_fstab_field(root)))
        })
        .collect();
    for defined in boot {
        let BootMount {
            source,
            target,
            fstype,
            options,
            at_boot,
            file,
        } = defined;
        // For a bind mount, the kernel names the device as source, not the directory. Take the directory from fstab if
        // the mounted directory fits.
        if options.iter().any(|option| option == "bind")
            && roots
                .get(&target)
                .is_some_and(|root| root != "/" && source.ends_with(root.as_str()))
            && let Some(mount) = mounts
                .iter_mut()
                .rev()
                .find(|mount| mount.live && mount.target == target)
        {
            mount.source.clone_from(&source);
        }
        // Some clients of FUSE show only their own name: `ceph-fuse` of the type `fuse.ceph-fuse`, for `fuse.ceph`.
        let is_unnamed = |it: &&mut Mounted| {
            it.live
                && it.target == target
                && it.fstype == format!("{fstype}-fuse")
                && it.fstype == format!("fuse.{}", it.source)
        };
        if let Some(mount) = mounts.iter_mut().rfind(is_unnamed) {
            (mount.source, mount.fstype) = (source.clone(), fstype.clone());
        }
        let fstab = at_boot.then(|| options.clone());
        // Of several mounts on one mount point, the last one counts.
        match mounts.iter_mut().rev().find(|mount| {
            mount.live
                && mount.target == target
                && target != "none"
                && same_source(&mount.source, &source)
        }) {
            Some(mount) => (mount.fstab, mount.boot_file) = (fstab, file),
            None => mounts.push(Mounted {
                source,
                target,
                fstype,
                options,
                size_bytes: 0,
                free_bytes: 0,
                live: false,
                fstab,
                boot_file: file,
            }),
        }
    }
    mounts
}

/// Whether a mount has the source of an fstab line. Gluster omits the slash before the volume name. Labels and UUIDs
/// are not resolved, so they match every source.
pub(super) fn same_source(live: &str, fstab: &str) -> bool {
    let plain = |source: &str| {
        source
            .replacen(":/", ":", 1)
            .trim_end_matches('/')
            .to_owned()
    };
    plain(live) == plain(fstab) || fstab.contains('=') || fstab.starts_with("/dev/disk/by-")
}

/// Source, target, type and options in a line of fstab or `/proc/self/mounts`.
pub(super) fn fields(line: &str) -> Option<(String, String, String, Vec<String>)> {
    let mut fields = line.split_ascii_whitespace();
    let (source, target, fstype) = (fields.next()?, fields.next()?, fields.next()?);
    let options = fields.next().unwrap_or("defaults");
    Some((
        from_fstab_field(source),
        from_fstab_field(target),
        fstype.into(),
        options.split(',').map(from_fstab_field).collect(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_of_the_kernel_and_fstab_are_combined() {
        let mounts = merge(
            "/dev/vda / ext4 rw,relatime 0 0\nstorage01:data /shared fuse.glusterfs rw 0 0\ntmpfs /a\\040b tmpfs rw 0 0\n",
            "",
            boot_mounts(
                "# comment\nUUID=abc / ext4 defaults 0 1\nstorage01:/data /shared glusterfs defaults,_netdev 0 0\nnfs:/x /y nfs ro\n",
                "",
            ),
            "4096 100 50 /\n4096 1 1 /a b\n",
        );
        let by = |target: &str| {
            mounts
                .iter()
                .filter(|m| m.target == target)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            (
                by("/").len(),
                by("/")[0].fstab.is_some(),
                by("/")[0].size_bytes
            ),
            (1, true, 409_600)
        );
        assert_eq!(
            (
                by("/shared").len(),
                by("/shared")[0].live,
                by("/shared")[0].fstab.clone().unwrap().join(",")
            ),
            (1, true, "defaults,_netdev".into())
        );
        assert_eq!(by("/a b")[0].size_bytes, 4096);
        assert!(!by("/y")[0].live && by("/y")[0].fstab.is_some());
    }

    #[test]
    fn bind_mounts_have_their_directory_as_source() {
        let live = "/dev/vda / ext4 rw 0 0\n/dev/vda /shared ext4 ro,relatime 0 0\n";
        let boot = || boot_mounts("/shared /shared none bind,ro 0 0\n", "");
        let merged = |info: &str| merge(live, info, boot(), "");
        let bound = merged(
            "22 1 254:0 / / rw - ext4 /dev/vda rw\n40 22 254:0 /shared /shared ro - ext4 /dev/vda rw\n",
        );
        assert_eq!(bound.len(), 2);
        assert!(
            bound[1].source == "/shared" && bound[1].live && bound[1].fstab.is_some(),
            "{bound:?}"
        );
        // Another directory is mounted there.
        let other = merged(
            "22 1 254:0 / / rw - ext4 /dev/vda rw\n40 22 254:0 /elsewhere /shared ro - ext4 /dev/vda rw\n",
        );
        assert!(
            other.len() == 3 && other[1].source == "/dev/vda" && !other[2].live,
            "{other:?}"
        );
    }

    #[test]
    fn a_client_that_shows_only_its_name_is_the_mount_of_fstab() {
        let live = "ceph-fuse /shared fuse.ceph-fuse rw 0 0\n";
        let merged = |line: &str| merge(live, "", boot_mounts(line, ""), "");
        let [one] = &merged("shop:/ /shared fuse.ceph ceph.id=a 0 0\n")[..] else {
            panic!("two mounts");
        };
        assert!(one.live && one.source == "shop:/" && one.fstab.is_some());
        assert_eq!(merged("nas:/ /shared nfs ro 0 0\n").len(), 2);
    }

    #[test]
    fn another_source_in_fstab_is_a_mount_of_its_own() {
        let mounts = merge(
            "nfs:/old /shared nfs4 rw 0 0\n",
            "",
            boot_mounts("s1:/data /shared glusterfs defaults 0 0\n", ""),
            "",
        );
        assert_eq!(mounts.len(), 2);
        assert!(
            mounts[0].live
                && mounts[0].fstab.is_none()
                && !mounts[1].live
                && mounts[1].fstab.is_some()
        );
    }
}
