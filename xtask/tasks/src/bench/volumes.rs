//! `bench volumes`: a folder and a disk of `examples/kubernetes`, side by side. Their pods run on the same node.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use arcus_lab::users::{self, Users};
use arcus_lab::{Options, World, nodes_of, wait_until};

use super::kubernetes::{prepare, run};
use super::report::{ratios, spread};

const ROWS: [&str; 5] = [
    "write 1,000 small files, then sync",
    "read them three times",
    "500 synced commits of SQLite",
    "write 64 MB",
    "power loss until the pod answers on another node",
];
/// Name, modes and port. One node writes to this folder, so it also waits for the fence.
const KINDS: [(&str, &str, u16); 2] = [
    ("folder", "ReadWriteOnce, ReadOnlyMany", 8081),
    ("disk", "ReadWriteOnce", 8082),
];
const LIMIT: Duration = Duration::from_secs(600);

/// Runs the benchmark.
pub fn volumes(root: &Path, repeat: u16) -> Result<()> {
    let file = root.join("examples/kubernetes/cluster.yaml");
    let nodes = nodes_of(&file)?;
    // The nodes do the work, so the build of `arcus` does not matter.
    let (arcus, base, bench) = prepare(root, &nodes, false)?;
    let world = World::start(&base, &nodes, &Options::default())?;
    fs::copy(file, world.dir().join("cluster.yaml"))?;
    run(&arcus, &bench, &world, &["apply", "--yes", "--no-verify"])?;
    let (users, node) = (Users::on(&world, "k1")?, world.node("k3")?);
    let application = fs::read_to_string(root.join("tests/cases/ordinary-app.yaml"))?;
    let program = fs::read_to_string(root.join("tests/cases/files.py"))?;
    let mut times: [[Vec<f64>; 2]; ROWS.len()] = Default::default();
    for _ in 0..repeat {
        users.until("cordon k1 k2", |_| true)?;
        users.until("delete pods --all --grace-period=1", |_| true)?;
        for (name, modes, port) in KINDS {
            let own = application
                .replace("shop", name)
                .replace("ReadWriteOnce", modes);
            users.apply(&own.replace("8080", &port.to_string()))?;
            users.gets(port, "any", name)?;
        }
        users.until("uncordon k1 k2", |_| true)?;
        for (column, (name, ..)) in KINDS.into_iter().enumerate() {
            let volume = users
                .node
                .kubectl(&format!("get pvc {name} -o jsonpath={{.spec.volumeName}}"))?;
            let printed = node.sh(&format!(
                "python3 - /var/lib/kubelet/pods/*/volumes/*/{volume}/mount <<'END'\n{program}END"
            ))?;
            eprintln!("bench: {name}: {}", printed.trim());
            let seconds = printed
                .split_whitespace()
                .filter_map(|it| it.parse::<f64>().ok());
            times
                .iter_mut()
                .zip(seconds)
                .for_each(|(row, it)| row[column].push(it));
        }
        node.power_off()?;
        let (begun, mut back) = (Instant::now(), [None; 2]);
        wait_until("both pods", LIMIT, || {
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
        for (column, time) in back.into_iter().enumerate() {
            times[ROWS.len() - 1][column].push(time.context("no time")?);
        }
        node.power_on()?;
        users.all_have_rejoined()?;
        users.heals(&world.nodes())?;
    }
    println!("| Seconds, {repeat} runs | Folder | Disk | Folder / disk |\n|---|--:|--:|--:|");
    for ([folder, disk], name) in times.into_iter().zip(ROWS) {
        let ratio = ratios(&folder, &disk);
        println!(
            "| {name} | {} | {} | {ratio} |",
            spread(folder),
            spread(disk)
        );
    }
    world.stop()
}
