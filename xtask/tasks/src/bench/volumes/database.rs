//! Commits of Debian's PostgreSQL on a disk, a folder and a local volume. All data is on this machine's drive.
//!
//! The server and `pgbench` run on k1, in the volume of an idle pod.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use arcus_lab::claim::Claim;
use arcus_lab::users::Users;
use arcus_lab::{Node, Options, World, nodes_of, postgres};

use crate::bench::kubernetes::{prepare, run};
use crate::bench::report::{ratios, spread};

/// Precedes the name of a program. PostgreSQL refuses to run as root.
const BIN: &str =
    "cd / && runuser -u ops -- env PGHOST=/tmp PGDATABASE=postgres /usr/lib/postgresql/15/bin";
const SECONDS: u32 = 15;

/// The runs with one number of clients.
#[derive(Default)]
struct Runs {
    commits_per_s: Vec<f64>,
    /// Of all CPUs, which the three nodes share.
    load_percent: Vec<f64>,
}

pub fn print(root: &Path, file: &Path, repeat: u16) -> Result<()> {
    let nodes = nodes_of(file)?;
    let (arcus, base, bench) = prepare(root, &nodes, false)?;
    // A temporary folder can be in memory.
    let dir = bench.join("lab");
    World::end(&dir)?;
    let options = Options {
        dir: Some(dir),
        data_on_drive: true,
        ..Options::default()
    };
    let world = World::start(&base, &nodes, &options)?;
    let users = Users::on(&world, "k1")?;
    postgres::install(std::slice::from_ref(&users.node))?;
    println!(
        "{}",
        users.node.sh(&format!("{BIN}/postgres --version"))?.trim()
    );
    fs::write(
        world.dir().join("cluster.yaml"),
        arcus_lab::fit(&fs::read_to_string(file)?),
    )?;
    run(&arcus, &bench, &world, &["apply", "--yes", "--no-verify"])?;
    compare(&users, repeat)?;
    world.stop()
}

fn start(data: &str, port: u16) -> String {
    let options = format!("-p {port} -c fsync=on -c jit=off -k /tmp");
    format!("pg_ctl start -D {data} -l /tmp/{port}.log -o '{options}' >/dev/null")
}

fn compare(users: &Users<'_>, repeat: u16) -> Result<()> {
    let claims = [
        Claim::disk(users, "disk", "4Gi")?,
        Claim::folder(users, "folder", "4Gi")?,
        Claim::local(users, "local", "4Gi")?,
    ];
    // In a folder, loading the rows takes many minutes. So each volume gets a copy.
    users.node.sh("install -d -o ops -m 700 /data/first")?;
    for line in [
        "initdb --no-locale /data/first".into(),
        start("/data/first", 5432),
        "pgbench --initialize --quiet --scale 16".into(),
        "pg_ctl stop -D /data/first".into(),
    ] {
        users.node.sh(&format!("{BIN}/{line}"))?;
    }
    for (claim, port) in claims.iter().zip(5432..) {
        let data = format!("/mnt/{port}");
        // Only root can enter the kubelet's folder.
        claim.sh(&format!(
            "cp -a /data/first data; mkdir {data}; mount --bind data {data}; sync -f ."
        ))?;
        users.node.sh(&format!("{BIN}/{}", start(&data, port)))?;
    }
    let mut results: [[Runs; 2]; 3] = Default::default();
    for _ in 0..repeat {
        for ([one, many], port) in results.iter_mut().zip(5432..) {
            one.measure(&users.node, port, 1)?;
            many.measure(&users.node, port, 16)?;
        }
    }
    println!(
        "\n| {repeat} runs | Commits/s, 1 client | CPU, % | Commits/s, 16 clients | CPU, % | 16 / 1 |"
    );
    println!("|---|--:|--:|--:|--:|--:|");
    for (claim, [one, many]) in claims.iter().zip(results) {
        let ratio = ratios(&many.commits_per_s, &one.commits_per_s);
        let cells = [
            one.commits_per_s,
            one.load_percent,
            many.commits_per_s,
            many.load_percent,
        ];
        println!(
            "| {} | {} | {ratio} |",
            claim.name,
            cells.map(spread).join(" | ")
        );
    }
    Ok(())
}

impl Runs {
    fn measure(&mut self, node: &Node<'_>, port: u16, clients: u8) -> Result<()> {
        let before = ticks()?;
        let printed = node.sh(&format!(
            "{BIN}/pgbench -p {port} --no-vacuum --client {clients} --time {SECONDS}"
        ))?;
        let after = ticks()?;
        let rate = printed
            .lines()
            .find_map(|it| it.strip_prefix("tps = ")?.split(' ').next());
        let rate = rate.with_context(|| format!("pgbench printed no result: {printed}"))?;
        eprintln!("bench: port {port}, {clients} clients: {rate} commits/s");
        self.commits_per_s.push(rate.parse()?);
        self.load_percent
            .push(100.0 * (after.0 - before.0) / (after.1 - before.1));
        Ok(())
    }
}

/// The busy time and the whole time of this machine's CPUs.
fn ticks() -> Result<(f64, f64)> {
    let text = fs::read_to_string("/proc/stat")?;
    let times: Vec<f64> = text
        .split_whitespace()
        .skip(1)
        .take(8)
        .map(str::parse)
        .collect::<Result<_, _>>()?;
    let (all, idle, waiting) = (times.iter().sum::<f64>(), times[3], times[4]);
    Ok((all - idle - waiting, all))
}
