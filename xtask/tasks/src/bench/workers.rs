//! `bench workers`: how the CPU time and the memory of Arcus grow with the number of workers.
//!
//! A hundred kubelets do not fit on one machine. So `apply` plans the whole cluster, but installs only the storage.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use arcus_lab::{Base, Options, World, nodes_of};
use clap::Args;

use super::converge::settle;
use super::kubernetes::{command, run};
use super::measure::Meter;
use super::report::Machine;

const FILE: &str = "examples/kubernetes/cluster.yaml";
const COMMANDS: [&[&str]; 3] = [
    &["plan"],
    &["apply", "--only=machines,storage", "--yes", "--no-verify"],
    &["verify", "--only=machines,storage"],
];

/// Options of `workers`.
#[derive(Args)]
pub struct Workers {
    /// Numbers of workers to measure
    #[arg(long, value_delimiter = ',', default_values_t = [10, 100], value_parser = clap::value_parser!(u8).range(1..=100))]
    workers: Vec<u8>,
    /// Use the debug build
    #[arg(long)]
    debug_build: bool,
    /// Use the existing binary
    #[arg(long)]
    no_build: bool,
}

/// Runs the benchmark.
pub fn workers(root: &Path, options: &Workers) -> Result<()> {
    let target = crate::build::target(root);
    let build = || match (options.no_build, options.debug_build) {
        (true, true) => Ok(target.join("debug/arcus")),
        (true, false) => Ok(target.join("release/arcus")),
        (false, debug) => crate::build::build(root, !debug),
    };
    let servers = nodes_of(&root.join(FILE))?;
    let (arcus, base) = crate::lab::prepare(build, |say| Base::ensure_for(&servers, say))?;
    let bench = target.join("bench");
    fs::create_dir_all(&bench)?;
    println!("{}", Machine::now().line());
    println!("| Workers | Command | Seconds | CPU seconds | Peak MB | Lines |");
    println!("|--:|---|--:|--:|--:|--:|");
    let mut first = [None; COMMANDS.len()];
    for &count in &options.workers {
        let file = bench.join("workers.yaml");
        fs::write(&file, cluster_file(root, count)?)?;
        let world = World::start(&base, &nodes_of(&file)?, &Options::default())?;
        fs::copy(&file, world.dir().join("cluster.yaml"))?;
        // This compiles the plugins, once for each version.
        run(&arcus, &bench, &world, &["validate"])?;
        settle();
        for (words, first) in COMMANDS.iter().zip(&mut first) {
            let name = words[0];
            let log = bench.join(format!("workers-{count}-{name}.log"));
            let mut command = command(&arcus, &bench, &world, words);
            let (cost, bytes) = Meter::new(&world)?.run_with_peak(&mut command, &log)?;
            let (cpu, memory) = (cost.cpu_s, bytes as f64 / 1e6);
            let (first_cpu, first_memory) = *first.get_or_insert((cpu, memory));
            println!(
                "| {count} | `{name}` | {:.0} | {cpu:.1} ({:.1}×) | {memory:.0} ({:.1}×) | {} |",
                cost.wall_s,
                cpu / first_cpu,
                memory / first_memory,
                fs::read_to_string(&log)?.lines().count()
            );
        }
        world.stop()?;
    }
    Ok(())
}

/// The example with further workers. Their addresses follow its virtual address.
fn cluster_file(root: &Path, workers: u8) -> Result<String> {
    const LAST_NODE: &str = "storage] }\n\n";
    let example = arcus_lab::fit(&fs::read_to_string(root.join(FILE))?);
    ensure!(example.contains(LAST_NODE), "{FILE} has other nodes");
    let mut lines = LAST_NODE.trim_end().to_owned();
    for number in 1..=workers {
        let address = format!("10.99.0.{}", 100 + number);
        lines += &format!("\n  - {{ name: w{number:03}, address: {address}, roles: [worker] }}");
    }
    Ok(example.replacen(LAST_NODE, &(lines + "\n\n"), 1))
}
