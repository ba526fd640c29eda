//! `bench volumes`: the three kinds of volume of `examples/kubernetes`, side by side. Their pods run on the same node.

mod database;
mod second_backup;
mod sizes;

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::users::{self, Users};
use arcus_lab::{Options, World, claim, nodes_of, wait_until};

use super::kubernetes::{prepare, run};
use super::report::{ratios, spread};

/// They print the figures of all rows but the last.
const PROGRAMS: [&str; 2] = ["files.py", "synced.py"];
const ROWS: [&str; 7] = [
    "write 1,000 small files, then sync, s",
    "read them three times, s",
    "500 synced commits of SQLite, s",
    "write 64 MB, s",
    "synced overwrite of 4 KiB, ms",
    "synced append of 4 KiB, ms",
    "power loss until the pod answers on another node, s",
];
/// Name, modes and port. One node writes to this folder, so it also waits for the fence.
const KINDS: [(&str, &str, u16); 3] = [
    ("folder", "ReadWriteOnce, ReadOnlyMany", 8081),
    ("whole", "ReadWriteOnce", 8082),
    ("shards", "ReadWriteOnce", 8083),
];
const LIMIT: Duration = Duration::from_secs(600);

#[derive(clap::Args)]
pub struct Volumes {
    /// Number of measurements of each
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=20))]
    repeat: u16,
    /// Only the table of the backups
    #[arg(long)]
    backups: bool,
    /// Only the table of PostgreSQL
    #[arg(long, conflicts_with = "backups")]
    database: bool,
}

/// Runs the benchmark.
pub fn volumes(root: &Path, only: &Volumes) -> Result<()> {
    let file = root.join("examples/kubernetes/cluster.yaml");
    if !only.database {
        second_backup::print(root, &file, only.repeat)?;
    }
    if !only.database && !only.backups {
        in_memory(root, &file, only.repeat)?;
    }
    if !only.backups {
        database::print(root, &file, only.repeat)?;
    }
    Ok(())
}

fn in_memory(root: &Path, file: &Path, repeat: u16) -> Result<()> {
    let nodes = nodes_of(file)?;
    // The nodes do the work, so the build of `arcus` does not matter.
    let (arcus, base, bench) = prepare(root, &nodes, false)?;
    let world = World::start(&base, &nodes, &Options::default())?;
    let arcus = |words: &[&str]| run(&arcus, &bench, &world, words);
    let text = arcus_lab::fit(&fs::read_to_string(file)?);
    fs::write(world.dir().join("cluster.yaml"), text)?;
    arcus(&["apply", "--yes", "--no-verify"])?;
    let users = Users::on(&world, "k1")?;
    sizes::print(&users, arcus)?;
    compare(&users, &root.join("tests/cases"), repeat)?;
    world.stop()
}

fn compare(users: &Users<'_>, cases: &Path, repeat: u16) -> Result<()> {
    // A disk that is in the shared directory stays there, as one file.
    claim::Claim::disk(users, "whole", "1Gi")?.stop()?;
    users.node.sh(
        "cd /srv/arcus-disks/claims && cp --sparse=always default_whole_* /srv/shared/claims && rm default_whole_*",
    )?;
    let mut times: [[Vec<f64>; KINDS.len()]; ROWS.len()] = Default::default();
    for _ in 0..repeat {
        start_on_k3(users, cases)?;
        for (column, (name, ..)) in KINDS.into_iter().enumerate() {
            for (row, figure) in times.iter_mut().zip(work(users, cases, name)?) {
                row[column].push(figure);
            }
        }
        for (column, time) in power_loss(users)?.into_iter().enumerate() {
            times[ROWS.len() - 1][column].push(time);
        }
    }
    println!(
        "\n| {repeat} runs | Folder | Disk in one file | Disk with shards | Shards / one file |"
    );
    println!("|---|--:|--:|--:|--:|");
    for (row, name) in times.into_iter().zip(ROWS) {
        let ratio = ratios(&row[2], &row[1]);
        println!("| {name} | {} | {ratio} |", row.map(spread).join(" | "));
    }
    Ok(())
}

fn start_on_k3(users: &Users<'_>, cases: &Path) -> Result<()> {
    let application = fs::read_to_string(cases.join("ordinary-app.yaml"))?;
    users.until("cordon k1 k2", |_| true)?;
    users.until("delete pods --all --grace-period=1", |_| true)?;
    for (name, modes, port) in KINDS {
        let own = application
            .replace("shop", name)
            .replace("ReadWriteOnce", modes);
        users.apply(&own.replace("8080", &port.to_string()))?;
        users.gets(port, "any", name)?;
    }
    users.until("uncordon k1 k2", |_| true).map(drop)
}

/// Runs the programs in the volume of this claim. Returns their figures.
fn work(users: &Users<'_>, cases: &Path, name: &str) -> Result<Vec<f64>> {
    let (node, folder) = (users.world.node("k3")?, claim::mount_of(users, name)?);
    // A write to the first shard takes fewer requests, and real data seldom lies there.
    node.sh(&format!("cd {folder} && fallocate --length 64M filler"))?;
    let mut figures = Vec::new();
    for program in PROGRAMS {
        let program = fs::read_to_string(cases.join(program))?;
        let printed = node.sh(&format!("python3 - {folder} <<'END'\n{program}END"))?;
        figures.extend(printed.split_whitespace().flat_map(str::parse::<f64>));
    }
    eprintln!("bench: {name}: {figures:?}");
    ensure!(figures.len() == ROWS.len() - 1, "a figure is missing");
    Ok(figures)
}

/// Switches k3 off and on again. Returns the seconds until each application has answered.
fn power_loss(users: &Users<'_>) -> Result<Vec<f64>> {
    let (world, node) = (users.world, users.world.node("k3")?);
    node.power_off()?;
    let (begun, mut back) = (Instant::now(), [None; KINDS.len()]);
    wait_until("all pods", LIMIT, || {
        for (time, (.., port)) in back.iter_mut().zip(KINDS).filter(|it| it.0.is_none()) {
            // A request to the lost pod would take two seconds.
            if begun.elapsed().as_secs() > 10
                && world.in_network(|| users::get(port, "any"))?.is_some()
            {
                *time = Some(begun.elapsed().as_secs_f64());
            }
        }
        Ok(back.iter().all(Option::is_some))
    })?;
    eprintln!("bench: back after {back:.1?} s");
    node.power_on()?;
    users.all_have_rejoined()?;
    users.heals(&world.nodes())?;
    Ok(back.into_iter().flatten().collect())
}
