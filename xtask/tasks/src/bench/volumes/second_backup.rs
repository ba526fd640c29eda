//! The first table of `bench volumes`: a backup of unchanged data, beside plain restic.

use std::time::Instant;

use anyhow::{Result, ensure};
use arcus_lab::claim::{self, Claim};
use arcus_lab::users::Users;
use arcus_lab::wait_until;

use crate::bench::report::{ratios, spread};

/// Prints the most KiB of memory that the program itself has had.
const PROGRAM: &str = "arcus-backup now >&2 & peak=0
    while now=$(grep VmHWM /proc/$!/status); do peak=$now; sleep 0.2; done; wait $! && echo $peak | tr -dc 0-9";

pub fn print(users: &Users<'_>, repeat: u16) -> Result<()> {
    let node = users.node;
    for member in users
        .world
        .nodes()
        .iter()
        .filter(|it| it.spec().is("control-plane"))
    {
        member.sh("systemctl stop arcus-backup.timer")?;
    }
    println!(
        "| Second backup, {repeat} runs | Program, s | restic, s | Program / restic | Memory, MB |"
    );
    println!("|---|--:|--:|--:|--:|");
    let disk = Claim::disk(users, "large", "1200Mi")?;
    disk.sh("head -c 1000000000 /dev/urandom | split -b 10000000; sync -f .")?;
    measure(
        users,
        "one disk with 1 GB",
        &claim::mount_of(users, disk.name)?,
        repeat,
    )?;
    disk.delete()?;
    for count in [10, 100] {
        users.apply(&String::from_iter((0..count).map(|it| {
            format!("---\n{{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{ name: small-{it} }}, \
                spec: {{ accessModes: [ReadWriteMany], resources: {{ requests: {{ storage: 1Mi }} }} }} }}\n")
        })))?;
        wait_until("the folders", users.limit, || {
            Ok(node.sh("ls /srv/shared/claims")?.matches("small").count() == count)
        })?;
        node.sh("for folder in /srv/shared/claims/*small*; do head -c 40000 /dev/urandom | split -b 4000 - $folder/; done")?;
        measure(
            users,
            &format!("{count} folders with 10 files"),
            "/srv/shared/claims",
            repeat,
        )?;
    }
    println!();
    node.kubectl("delete pvc --all --wait=false")?;
    users.until("get pv", |it| !it.contains("small")).map(drop)
}

fn measure(users: &Users<'_>, row: &str, files: &str, repeat: u16) -> Result<()> {
    let plain = format!("arcus-backup restic backup --quiet --host plain {files}");
    let run = |line: &str| {
        let (begun, output) = (
            Instant::now(),
            users
                .node
                .command("timeout")?
                .args(["1800", "sh", "-c", line])
                .output()?,
        );
        ensure!(output.status.success(), "{line}: {output:?}");
        Ok((
            begun.elapsed().as_secs_f64(),
            String::from_utf8(output.stdout)?.parse().unwrap_or(0),
        ))
    };
    let (mut times, mut kib) = ([const { Vec::new() }; 2], run(PROGRAM)?.1);
    run(&plain)?;
    for _ in 0..repeat {
        for (line, own) in [PROGRAM, &plain].into_iter().zip(&mut times) {
            let (seconds, memory) = run(line)?;
            own.push(seconds);
            kib = u64::max(kib, memory);
        }
    }
    ensure!(kib > 0, "the memory of the program was not measured");
    let ratio = ratios(&times[0], &times[1]);
    println!(
        "| {row} | {} | {ratio} | {} |",
        times.map(spread).join(" | "),
        kib * 1024 / 1_000_000
    );
    Ok(())
}
