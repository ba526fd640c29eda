//! The first table of `bench volumes`: a second backup, beside plain restic on the same files. The bricks are on XFS.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::claim::{self, Claim};
use arcus_lab::users::Users;
use arcus_lab::{Options, World, backups, nodes_of, wait_until};

use crate::bench::kubernetes::{prepare, run};
use crate::bench::report::{ratios, spread};

/// Prints the most KiB that the backup and its reader have had together, and the bytes that the node has received meanwhile.
/// These include all that is read from a clone, also from its own bricks.
const PROGRAM: &str = "received() { awk '/lo:|eth0:/ { sum += $2 } END { printf \"%.0f\", sum }' /proc/net/dev; }
    before=$(received); arcus-backup now >&2 & peak=0
    while grep -qs VmHWM /proc/$!/status; do
      now=$(for id in $! $(pgrep -P $! arcus-agent); do cat /proc/$id/status; done 2>/dev/null | awk '/VmHWM/ { sum += $2 } END { print sum + 0 }')
      [ $now -le $peak ] || peak=$now; sleep 0.5
    done; wait $! && echo $peak $(($(received) - before))";
/// After this time without a change, a volume can keep its snapshot.
const SETTLED: Duration = Duration::from_secs(65);
/// Only every twentieth has content: the lab takes fewer than 1,000 such files a second, and a second backup reads none.
const SMALL_FILES: &str = "import os, sys
for folder in range(int(sys.argv[1]), int(sys.argv[2])):
    os.mkdir(str(folder))
    for name in range(1000):
        with open(f'{folder}/{name}', 'wb') as file: file.write(os.urandom(0 if name % 20 else 100))";

pub fn print(root: &Path, file: &Path, repeat: u16) -> Result<()> {
    let mut nodes = nodes_of(file)?;
    nodes.push(backups::machine());
    let (arcus, base, bench) = prepare(root, &nodes, false)?;
    // A temporary folder can be in memory.
    let dir = bench.join("lab");
    World::end(&dir)?;
    let options = Options {
        dir: Some(dir),
        data_on_drive: true,
        ..Options::default()
    };
    let world = World::start(&base, &nodes, &options.xfs("20g"))?;
    let text = arcus_lab::fit(&fs::read_to_string(file)?) + backups::SECTION;
    fs::write(world.dir().join("cluster.yaml"), text)?;
    backups::start_server(&world)?;
    run(
        &arcus,
        &bench,
        &world,
        &["apply", "--yes", "--no-verify", &backups::password(&world)?],
    )?;
    for member in world
        .nodes()
        .iter()
        .filter(|it| it.spec().is("control-plane"))
    {
        member.sh("systemctl stop arcus-backup.timer")?;
    }
    println!(
        "| Second backup, {repeat} runs | Program, s | restic, s | Program / restic | Memory, MB | Received, MB |"
    );
    println!("|---|--:|--:|--:|--:|--:|");
    rows(&Users::on(&world, "k1")?, repeat)?;
    println!();
    world.stop()
}

fn rows(users: &Users<'_>, repeat: u16) -> Result<()> {
    measure(
        users,
        "no PVC: only Kubernetes",
        ("/srv/shared", ":"),
        repeat,
    )?;
    unchanged(users, repeat)?;
    let disk = Claim::disk(users, "large", "1200Mi")?;
    let (files, change) = (
        claim::mount_of(users, disk.name)?,
        "head -c 1000000 /dev/urandom >changed; sync changed",
    );
    long(
        users,
        &format!("cd {files}; head -c 1000000000 /dev/urandom | split -b 10000000; sync -f ."),
    )?;
    measure(
        users,
        "a disk with 1 GB, and a changed file of 1 MB",
        (&files, change),
        repeat,
    )?;
    disk.delete()?;
    let disk = Claim::disk(users, "many", "20Gi")?;
    let files = claim::mount_of(users, disk.name)?;
    fs::write(users.node.path("/root/files.py")?, SMALL_FILES)?;
    for (folders, row) in [("0 100", "100,000"), ("100 1000", "1,000,000")] {
        long(
            users,
            &format!("cd {files}; python3 /root/files.py {folders}; sync -f ."),
        )?;
        measure(
            users,
            &format!("a disk with {row} small files, and a changed one"),
            (&files, change),
            repeat,
        )?;
    }
    Ok(())
}

/// Each has 10 files. One pod has the 50 disks, so they also count as one group.
fn unchanged(users: &Users<'_>, repeat: u16) -> Result<()> {
    let claim = |number: usize| {
        let mode = ["Once", "Many"][number % 2];
        format!(
            "---\n{{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{ name: small-{number} }}, \
             spec: {{ accessModes: [ReadWrite{mode}], resources: {{ requests: {{ storage: 32Mi }} }} }} }}\n"
        )
    };
    let each = |item: fn(usize) -> String| Vec::from_iter((0..100).map(item)).join(", ");
    users.apply(&String::from_iter((0..100).map(claim)))?;
    users.apply(&format!(
        "{{ apiVersion: v1, kind: Pod, metadata: {{ name: small, labels: {{ app: small }} }}, spec: {{ nodeName: k1, terminationGracePeriodSeconds: 0, \
         volumes: [{}], containers: [{{ name: idle, image: busybox, command: [sleep, infinity], volumeMounts: [{}] }}] }} }}",
        each(|it| format!("{{ name: v{it}, persistentVolumeClaim: {{ claimName: small-{it} }} }}")),
        each(|it| format!("{{ name: v{it}, mountPath: /v/{it} }}")),
    ))?;
    let runs = || Ok(users.node.kubectl("get pod small")?.contains("Running"));
    wait_until("the pod", Duration::from_secs(900), runs)?;
    let files = "/var/lib/kubelet/pods/*/volumes/kubernetes.io~csi/*/mount";
    long(
        users,
        &format!("for it in {files}; do head -c 40000 /dev/urandom | split -b 4000 - $it/; done"),
    )?;
    std::thread::sleep(SETTLED);
    measure(
        users,
        "100 unchanged PVCs, half of them disks",
        (files, ":"),
        repeat,
    )?;
    users.node.kubectl("delete pods,pvc --all --wait=false")?;
    users.until("get pv", |it| !it.contains("small")).map(drop)
}

/// Returns the seconds that a line takes, and its output.
fn long(users: &Users<'_>, line: &str) -> Result<(f64, String)> {
    let (begun, mut command) = (Instant::now(), users.node.command("timeout")?);
    let output = command.args(["3600", "sh", "-c", line]).output()?;
    ensure!(output.status.success(), "{line}: {output:?}");
    Ok((
        begun.elapsed().as_secs_f64(),
        String::from_utf8(output.stdout)?,
    ))
}

/// `change` runs in the folder `files` before each pair of runs.
fn measure(users: &Users<'_>, row: &str, (files, change): (&str, &str), repeat: u16) -> Result<()> {
    let plain = format!("arcus-backup restic backup --quiet --host plain {files}");
    let program = || {
        let (seconds, said) = long(users, PROGRAM)?;
        let (kib, bytes) = said
            .trim()
            .split_once(' ')
            .context("nothing was measured")?;
        anyhow::Ok((seconds, kib.parse::<u64>()?, bytes.parse::<u64>()?))
    };
    let (mut times, mut most_kib, mut most_bytes) = ([const { Vec::new() }; 2], program()?.1, 0);
    long(users, &plain)?;
    for _ in 0..repeat {
        long(
            users,
            &format!("for it in {files}; do cd $it && {change}; done"),
        )?;
        let (seconds, kib, bytes) = program()?;
        (most_kib, most_bytes) = (kib.max(most_kib), bytes.max(most_bytes));
        times[0].push(seconds);
        times[1].push(long(users, &plain)?.0);
    }
    ensure!(most_kib > 0, "the memory of the program was not measured");
    let ratio = ratios(&times[0], &times[1]);
    println!(
        "| {row} | {} | {ratio} | {} | {} |",
        times.map(spread).join(" | "),
        most_kib * 1024 / 1_000_000,
        most_bytes / 1_000_000
    );
    Ok(())
}
