//! Reads what ext4 notes about itself. Offsets: the kernel's `Documentation/filesystems/ext4`.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;

use anyhow::{Context, Result, ensure};
use ring::digest::{SHA256, digest};

use super::Damaged;

pub const BLOCK: u64 = 4096;
/// Bytes of a block group.
pub const GROUP: u64 = 8 * BLOCK * BLOCK;
/// Bytes of the descriptor of a group.
const DESCRIPTOR: u64 = 64;
/// Values of `mmp_seq`: nobody uses the file system; e2fsck does.
const CLEAN: u64 = 0xff4d_4d50;
const CHECKING: u64 = 0xe24d_4d50;
/// e2fsck renews its mark about once a minute. After this many seconds, it has ended.
const STALE_S: u64 = 600;

fn read<const N: usize>(disk: &File, offset: u64) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    disk.read_exact_at(&mut bytes, offset)
        .context("cannot read the disk")?;
    Ok(bytes)
}

fn superblock(disk: &File) -> Result<[u8; 1024]> {
    read(disk, 1024)
}

fn number(bytes: &[u8]) -> u64 {
    bytes.iter().rfold(0, |sum, it| sum << 8 | u64::from(*it))
}

/// The CRC32C that ends a superblock, from the bytes before it.
pub fn checksum(bytes: &[u8]) -> [u8; 4] {
    let mut sum = u32::MAX;
    for byte in bytes {
        sum ^= u32::from(*byte);
        for _ in 0..8 {
            sum = (sum >> 1) ^ ((sum & 1) * 0x82f6_3b78);
        }
    }
    sum.to_le_bytes()
}

/// The size of the file system.
fn bytes(top: &[u8; 1024]) -> u64 {
    (number(&top[0x150..0x154]) << 32 | number(&top[4..8])).saturating_mul(BLOCK)
}

/// Whether the disk ends before its file system, as while somebody copies it. A damaged superblock proves nothing.
pub fn is_cut_off(mut disk: &File) -> Result<bool> {
    let length = disk.seek(SeekFrom::End(0))?;
    if length < BLOCK {
        return Ok(true);
    }
    let top = superblock(disk)?;
    Ok(checksum(&top[..1020]) == top[1020..] && length < bytes(&top))
}

/// Changes when anybody mounts the disk for writing, repairs it, or replaces it.
pub fn fingerprint(disk: &File) -> Result<String> {
    let sum = digest(&SHA256, &superblock(disk)?);
    Ok(format!("{:016x}", number(&sum.as_ref()[..8])))
}

/// The numbers of the block groups that can have been written.
pub fn used_groups(disk: &File) -> Result<Vec<u64>> {
    let (top, mut used) = (superblock(disk)?, Vec::new());
    let has_meta_bg = top[0x60] & 0x10 != 0;
    for group in 0..Header::read(disk)?.bytes.div_ceil(GROUP) {
        let (block, place) = (group / (BLOCK / DESCRIPTOR), group % (BLOCK / DESCRIPTOR));
        // A disk that has outgrown its table of descriptors has the further ones among their groups.
        let start = match has_meta_bg && block >= number(&top[0x104..0x108]).max(1) {
            true => (group - place) * GROUP,
            false => (1 + block) * BLOCK,
        };
        let it: [u8; DESCRIPTOR as usize] = read(disk, start + place * DESCRIPTOR)?;
        // e2fsck sets `BLOCK_UNINIT` again for a group that has become empty, but leaves the checksum of its bitmap.
        if it[0x12] & 2 == 0 || number(&it[0x18..0x1a]) + number(&it[0x38..0x3a]) > 0 {
            used.push(group);
        }
    }
    Ok(used)
}

/// What the superblock and the block of the protection against a second mount say.
#[derive(Default)]
pub struct Header {
    /// Time and number of the last mount.
    pub mount: String,
    /// Size of the file system.
    pub bytes: u64,
    has_errors: bool,
    /// Time of the last check, or of its creation.
    pub checked: u64,
    sequence: u64,
    /// When the protection was last renewed, and by which host.
    pub renewed: (u64, Vec<u8>),
}

impl Header {
    pub fn read(disk: &File) -> Result<Self> {
        let top = superblock(disk)?;
        ensure!(
            number(&top[0x38..0x3a]) == 0xef53 && number(&top[0x60..0x64]) & 0x100 != 0,
            Damaged("its file has no superblock of a disk of Arcus".into())
        );
        let guard: [u8; 80] = read(disk, number(&top[0x168..0x170]).saturating_mul(BLOCK))?;
        let host = guard[16..].split(|it| *it == 0).next();
        Ok(Self {
            mount: format!("{} {}", number(&top[0x2c..0x30]), number(&top[0x34..0x36])),
            bytes: bytes(&top),
            has_errors: top[0x3a] & 2 != 0 || number(&top[0x194..0x198]) > 0,
            checked: number(&top[0x40..0x44]),
            sequence: number(&guard[4..8]),
            renewed: (number(&guard[8..16]), host.unwrap_or_default().into()),
        })
    }

    /// Whether ext4 has noted an error, or the last check was interrupted.
    pub fn needs_check(&self) -> bool {
        self.has_errors || self.sequence == CHECKING
    }

    /// Whether its last user has unmounted it, and has left no error.
    pub fn is_at_rest(&self) -> bool {
        self.sequence == CLEAN && !self.has_errors
    }

    /// Whether the file system can grow to `bytes`. ext4 leaves out a last group with too little room beside its tables.
    pub fn is_smaller_than(&self, bytes: u64, file_bytes: u64) -> bool {
        let lacks_a_stub = file_bytes >= bytes && self.bytes.is_multiple_of(GROUP);
        bytes.saturating_sub(self.bytes) >= if lacks_a_stub { 20 << 20 } else { 64 << 10 }
    }

    /// Whether the mark of the last user may go. Otherwise ext4 watches it for 42 s, and refuses the disk if it changes.
    /// `holder`: the note of `image::note_holder`. It counts only if nobody has mounted the disk since.
    pub fn is_abandoned(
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

                sequence,
                renewed: (1000, "k3".into()),
                ..Header::default()
            };
            let found = header.is_abandoned(holder, &fenced, host.as_bytes(), now);
            assert_eq!(found, may_go, "{sequence} {holder} {host} {now}");
        }
    }

    #[test]
    fn a_disk_does_not_try_again_to_use_a_rest_that_is_too_small() {
        for (has, file, claim, grows) in [
            (64, 64, 256, true),
            (64, 256, 256, true),
            (128, 128, 129, true),
            (128, 129, 129, false),
            (64, 64, 64, false),
            (256, 256, 64, false),
        ] {
            let header = Header {
                bytes: has << 20,
                ..Header::default()
            };
            assert_eq!(
                header.is_smaller_than(claim << 20, file << 20),
                grows,
                "{has} {file} {claim}"
            );
        }
    }
}
