//! Measures the commands of Rainbond's guide on the same data. The guide stops all users and copies with `cp -arp`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde_json::Value;

use super::{COMPUTE, LIMIT, Moving, SERVER, START};

/// The shell code that `arcus migrate` runs on the copying node.
const LIBRARY: &str = concat!(
    include_str!("../../../../host/node/src/sh/copy-tree/main.sh"),
    include_str!("../../../../host/node/src/sh/copy-tree/scan.sh"),
    include_str!("../../../../host/node/src/sh/copy-tree/copy.sh"),
    include_str!("../../../../host/node/src/sh/copy-tree/remember.sh"),
    include_str!("../../../../host/node/src/sh/copy-tree/compare.sh"),
);
/// Python code that creates 200 MB in 3,000 files below `FOLDER`.
const MAKE: &str = "import os
for d in range(30):
    os.makedirs(f'FOLDER/{d}')
    for f in range(100): open(f'FOLDER/{d}/{f}', 'wb').write(os.urandom(69906))";
/// Changes one file in a hundred.
const CHANGE: &str = "for d in $(seq 0 29); do echo changed >> FOLDER/$d/7; done";

fn timed(moving: &Moving<'_>, line: &str) -> Result<f64> {
    let begun = Instant::now();
    moving.on(SERVER, line)?;
    Ok(begun.elapsed().as_secs_f64())
}

/// Sets up the old volume with data, and a second volume for the guide's commands.
pub fn prepared(moving: &Moving<'_>) -> Result<()> {
    moving.volume()?;
    let bricks = "10.95.0.31:/data/guide 10.95.0.32:/data/guide";
    moving.on("storage01", &format!("gluster --mode=script volume create guide replica 2 {bricks} force && gluster --mode=script volume start guide"))?;
    let make = |folder: &str| MAKE.replace("FOLDER", folder);
    moving.on(SERVER, &format!("mkdir -p /mnt/guide /srv/memory && mount -t glusterfs 10.95.0.31:/guide /mnt/guide && python3 -c \"{}\" && python3 -c \"{}\"", make("/srv/src"), make("/grdata/tenant")))?;
    moving.writers()
}

/// Copies a server's own directory, as from the first manager's export. Measures only the copies.
pub fn from_a_folder(moving: &Moving<'_>) -> Result<()> {
    moving.on(
        SERVER,
        &format!("cat > /srv/library <<'Y'\n{LIBRARY}\nY\nmkdir /mnt/guide/theirs /mnt/guide/ours"),
    )?;
    let copy = |compare: u8| {
        let line = format!(
            "cd / && {{ sh -c '. /srv/library; copy_tree /srv/src /mnt/guide/ours 1 {compare} /srv/memory/receipt /srv/kept' 2>&1; echo \"ended $?\"; }} | \
             while IFS= read -r said; do echo \"$(date +%s.%N) $said\"; done > /srv/said; grep -q ' ended 0$' /srv/said || {{ cat /srv/said; exit 1; }}"
        );
        let took = timed(moving, &line)?;
        sections(&moving.on(SERVER, "cat /srv/said")?);
        Ok::<f64, anyhow::Error>(took)
    };
    let guide = timed(moving, "cp -arp /srv/src/. /mnt/guide/theirs")?;
    std::thread::sleep(Duration::from_secs(3));
    let live = copy(0)?;
    moving.on(SERVER, &CHANGE.replace("FOLDER", "/srv/src"))?;
    let frozen = copy(1)?;
    print_result("a server's own folder", guide, frozen, live + frozen);
    // Free the space for the next measurement.
    moving
        .on(SERVER, "rm -rf /mnt/guide/theirs /mnt/guide/ours /srv/src")
        .map(drop)
}

/// Measures a whole migration, from the first stopped unit to the last started one, with times from the journal.
pub fn from_a_volume(moving: &Moving<'_>) -> Result<()> {
    const USERS: [(&str, &str); 2] = [(SERVER, "rbd-api.service"), (COMPUTE, "node.service")];
    for (node, unit) in USERS {
        moving.on(node, &format!("systemctl stop {unit}"))?;
    }
    let guide = timed(
        moving,
        "mkdir /mnt/guide/all && cp -arp /grdata/. /mnt/guide/all",
    )?;
    moving.on(SERVER, "rm -rf /mnt/guide/all")?;
    for (node, unit) in USERS {
        moving.on(node, &format!("systemctl start {unit}"))?;
    }
    let mut running = moving.checkout.start(START)?;
    running.says("begin   copy /", LIMIT)?;
    moving.on(SERVER, &CHANGE.replace("FOLDER", "/grdata/tenant"))?;
    running.end(LIMIT)?.code(0)?;
    let journal = newest(moving)?;
    let at = |event: &str, verb: &str, last: bool| {
        let mut times = journal
            .iter()
            .filter(|entry| {
                entry["event"] == event
                    && entry["step"]
                        .as_str()
                        .is_some_and(|step| step.starts_with(verb))
            })
            .filter_map(|entry| seconds(entry["at"].as_str()?));
        if last {
            times.next_back()
        } else {
            times.next()
        }
        .with_context(|| format!("no {event} of {verb}"))
    };
    let thawed = at("outcome", "release:", true)?;
    print_result(
        "a volume, all of `arcus migrate start`",
        guide,
        thawed - at("intent", "hold:", false)?,
        thawed - at("intent", "copy-live:", false)?,
    );
    let (final_begun, final_done) = (
        at("intent", "copy-final:", false)?,
        at("outcome", "copy-final:", true)?,
    );
    eprintln!(
        "    the final copy and comparison take {:.1} s of the freeze",
        final_done - final_begun
    );
    Ok(())
}

fn print_result(what: &str, guide: f64, frozen: f64, whole: f64) {
    eprintln!(
        "    {what}: guide {guide:.1} s with users stopped; arcus {whole:.1} s ({:.2} times), of which users are stopped {frozen:.1} s ({:.0} %)",
        whole / guide,
        frozen / guide * 100.0
    );
}

/// Prints how long each part of the copy took.
fn sections(said: &str) {
    let lines: Vec<(f64, &str)> = said
        .lines()
        .filter_map(|line| line.split_once(' '))
        .filter_map(|(at, words)| Some((at.parse().ok()?, words)))
        .filter(|(_, words)| !words.starts_with("copying: "))
        .collect();
    let took: Vec<String> = lines
        .windows(2)
        .map(|pair| format!("{} {:.1} s", pair[0].1, pair[1].0 - pair[0].0))
        .collect();
    eprintln!("    {}", took.join("; "));
}

fn newest(moving: &Moving<'_>) -> Result<Vec<Value>> {
    let mut journals: Vec<_> = std::fs::read_dir(moving.checkout.folder().join(".arcus/runs"))?
        .map(|file| Ok(file?.path()))
        .collect::<Result<_>>()?;
    journals.sort();
    let text = std::fs::read_to_string(journals.last().context("no journal")?)?;
    text.lines()
        .map(|line| Ok(serde_json::from_str(line)?))
        .collect()
}

/// Seconds since midnight of a time like `2026-11-26T01:02:03.456Z`.
fn seconds(at: &str) -> Option<f64> {
    let mut parts = at
        .split_once('T')?
        .1
        .strip_suffix('Z')?
        .split(':')
        .map(|part| part.parse::<f64>().ok());
    Some(parts.next()?? * 3600.0 + parts.next()?? * 60.0 + parts.next()??)
}
