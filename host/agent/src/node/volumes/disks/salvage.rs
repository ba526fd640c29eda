//! `arcus-agent repair`: makes the repairs that can lose files. The operator has agreed to them.
//!
//! They run on a copy, which replaces the disk only when it is sound. Nothing writes to the damaged disk, so an
//! interruption or a failing storage loses nothing.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::jiff::Timestamp;
use rustix::fs::{FlockOperation, flock};

use super::device::Device;
use super::header::Header;
use super::places::{self, COPY, REPAIRED};
use super::{check, image, run};
use crate::config::Config;
use crate::node::system::pause;
use crate::node::volumes::folders;

/// Bytes of one read, and of the smallest hole in the copy.
const CHUNK: usize = 8 << 20;
const HOLE: usize = 64 << 10;
/// One repair can uncover the need for another.
const ROUNDS: usize = 3;

/// `volume` is its name, or a path that ends with it.
pub fn repair(config: &Config, volume: &str) -> Result<()> {
    let volume = volume.rsplit('/').next().unwrap_or_default();
    let file = image::find(config, volume)?;
    let root = file
        .ancestors()
        .nth(2)
        .context("the disk is in no folder")?;
    let note = check::damage_note(places::shared(config)?, volume)?;
    let waits = || {
        ensure!(
            !pause::is_paused(),
            "the shared directory moves to another storage; repair the disk afterwards"
        );
        let (_, disk) = Device::attach(&file, None)?;
        check::noted_damage(&note, &disk)?.map(drop).context(
            "no node has found this disk damaged, or it has changed since; start its pod, and run `arcus verify`",
        )
    };
    waits()?;
    let lock = File::options().write(true).open(&note)?;
    flock(&lock, FlockOperation::NonBlockingLockExclusive)
        .context("cannot lock the disk; if another repair runs, wait for its end")?;

    let copy = image::work(root, &format!("{volume}{COPY}"))?;
    let repaired = || {
        copy_sparsely(&file, &copy, root)?;
        let log = repair_fully(&copy)?;
        waits().map(|()| log)
    };
    let log = repaired().inspect_err(|_| _ = fs::remove_file(&copy))?;

    let name = format!("{volume}.damaged-{}", Timestamp::now().strftime("%H%M%S"));
    let kept = folders::deleted_today(root, &name)?;
    fs::write(kept.with_file_name(name + ".log"), log)?;
    fs::rename(&copy, image::work(root, &format!("{volume}{REPAIRED}"))?)?;
    fs::rename(&file, &kept)?;
    places::finish_repair(root, volume)?;
    println!(
        "repaired; the damaged disk is {0}, and {0}.log lists the changes",
        kept.display()
    );
    Ok(())
}

/// Reads every byte: GlusterFS cannot name the holes of a file with shards, and a damaged ext4 cannot either.
fn copy_sparsely(from: &Path, to: &Path, root: &Path) -> Result<()> {
    // The e2fsck of an interrupted repair may still have the old copy open.
    places::remove(to)?;
    let (from, to) = (File::open(from)?, File::create_new(to)?);
    let found = from.metadata()?;
    places::ensure_room(root, found.len().min(found.blocks().saturating_mul(512)))?;
    to.set_len(found.len())?;
    let (mut buffer, zeros) = (vec![0; CHUNK], vec![0; HOLE]);
    for start in (0..found.len()).step_by(CHUNK) {
        // Pods write meanwhile.
        places::ensure_room(root, 0)?;
        let chunk = &mut buffer[..CHUNK.min(usize::try_from(found.len() - start)?)];
        from.read_exact_at(chunk, start)
            .context("cannot read the disk")?;
        for (offset, piece) in (start..).step_by(HOLE).zip(chunk.chunks(HOLE)) {
            if !zeros.starts_with(piece) {
                to.write_all_at(piece, offset)?;
            }
        }
    }
    Ok(to.sync_all()?)
}

/// Returns what e2fsck has changed.
fn repair_fully(copy: &Path) -> Result<String> {
    let (e2fsck, mut log) = (
        |answers| check::run(Command::new("e2fsck"), answers, copy),
        String::new(),
    );
    for _ in 0..ROUNDS {
        // This fails while the superblock is damaged.
        let _ = run("tune2fs", &["-f", "-E", "clear_mmp"], copy);
        log += &e2fsck("-y")?.1;
        let file = File::open(copy)?;
        file.sync_all()?;
        if e2fsck("-n")?.0 == 0 && Header::read(&file).is_ok() {
            return Ok(log);
        }
    }
    eprintln!("{log}");
    bail!(
        "e2fsck cannot repair the disk, which is unchanged; stop its pod and run `arcus restore --claim`"
    )
}
