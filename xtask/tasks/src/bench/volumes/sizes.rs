//! The second table of `bench volumes`: what large disks and many files cost.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::bricks;
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;

const FILES: u32 = 30_000;

/// Measures each row once, and prints it. `arcus` runs a command.
pub fn print(users: &Users<'_>, arcus: impl Fn(&[&str]) -> Result<f64> + Sync) -> Result<()> {
    println!("| Disk with shards, one run | Cost |\n|---|---|");
    for size in ["20Gi", "200Gi"] {
        let claim = Claim::disk(users, "empty", size)?;
        let healing = bricks::heal_after_an_outage(users)?;
        println!(
            "| heal an empty disk of {size} | {:.0} s, {:.0} MB read |",
            healing.seconds, healing.megabytes_read
        );
        let freed = bricks::freed_by_trimming(users, &claim)?;
        println!("| delete 200 MB in it, and trim | {freed:.0} MB return |");
        claim.delete()?;
    }

    let claim = Claim::disk(users, "many", "1Gi")?;
    let (empty, begun) = (bricks::used(&users.node)?, Instant::now());
    claim.sh(&format!(
        "head -c {} /dev/urandom | split -a 5 -b 4000; sync -f .",
        FILES * 4000
    ))?;
    let written = begun.elapsed().as_secs_f64();
    users.node.sh("arcus-backup now")?;
    claim.stop()?;
    let (before, begun) = (bricks::used(&users.node)?, Instant::now());
    let peak = peak_space(users, || {
        arcus(&["restore", "--yes", "--claim", "default/many"])?;
        claim.start()
    })?;
    let restored = begun.elapsed().as_secs_f64();
    let count = claim.sh("ls | wc -l")?;
    ensure!(count.trim().parse() == Ok(FILES), "{count} files returned");
    println!(
        "| restore {FILES} files, until the pod runs | {restored:.0} s, {:.1} times as long as writing them |",
        restored / written
    );
    println!(
        "| space during that restore | {:.1} times the data |",
        (peak - empty) / (before - empty)
    );
    claim.delete()
}

/// The most megabytes that a node's bricks take while `work` runs.
fn peak_space(users: &Users<'_>, work: impl FnOnce() -> Result<()> + Send) -> Result<f64> {
    thread::scope(|scope| {
        let (work, mut peak) = (scope.spawn(work), 0.0);
        while !work.is_finished() {
            peak = bricks::used(&users.node)?.max(peak);
            thread::sleep(Duration::from_millis(500));
        }
        work.join().expect("the work does not panic")?;
        Ok(peak)
    })
}
