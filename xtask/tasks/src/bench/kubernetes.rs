//! `bench kubernetes`: creates the same cluster on bare nodes with Arcus, and with the commands of kubeadm.
//!
//! Both install the same packages, images and pod routes, and a virtual address for the API. They end when all nodes
//! are Ready and run kube-proxy, and the name servers are spread. Only Arcus uses SSH, and saves a snapshot of etcd.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::Result;
use arcus_lab::{Base, NodeSpec, Options, World, kubeadm, nodes_of};

use super::converge::settle;
use super::measure::Meter;
use super::report::{Machine, ratios, spread};

/// The nodes, and what Arcus installs.
const FILE: &str = "xtask/tasks/src/bench/kubernetes.yaml";
/// The same values as in that file.
const VERSION: &str = "1.34.3";
const VIP: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
const NAMES: [&str; 2] = ["Arcus", "by hand"];

/// Runs the benchmark.
pub fn kubernetes(root: &Path, repeat: u16) -> Result<()> {
    let file = root.join(FILE);
    let nodes = nodes_of(&file)?;
    let (arcus, base, bench) = prepare(root, &nodes, true)?;
    let mut times = [Vec::new(), Vec::new()];
    for round in 0..usize::from(repeat) {
        for turn in 0..2 {
            // They take turns, so that other load on the machine affects both.
            let place = (round + turn) % 2;
            let world = World::start(&base, &nodes, &Options::default())?;
            settle();
            let time = match place {
                0 => with_arcus(&arcus, &file, &bench, &world)?,
                _ => by_hand(&world)?,
            };
            eprintln!("bench: {}: {time:.1} s", NAMES[place]);
            times[place].push(time);
            world.stop()?;
        }
    }
    let [arcus, hand] = times;
    let ratio = ratios(&arcus, &hand);
    println!(
        "{} nodes, {repeat} runs: Arcus {} s, by hand {} s, Arcus / by hand {ratio}",
        nodes.len(),
        spread(arcus),
        spread(hand)
    );
    Ok(())
}

/// Builds `arcus` and the system of these nodes, and describes the machine. Also returns the folder for logs.
pub fn prepare(root: &Path, nodes: &[NodeSpec], release: bool) -> Result<(PathBuf, Base, PathBuf)> {
    let (arcus, base) = crate::lab::prepare(
        || crate::build::build(root, release),
        |say| Base::ensure_for(nodes, say),
    )?;
    let bench = crate::build::target(root).join("bench");
    fs::create_dir_all(&bench)?;
    println!("{}", Machine::now().line());
    Ok((arcus, base, bench))
}

/// The duration of `arcus apply` in seconds.
fn with_arcus(arcus: &Path, file: &Path, bench: &Path, world: &World) -> Result<f64> {
    // The nodes' host keys are in the same folder, which is removed with them.
    fs::copy(file, world.dir().join("cluster.yaml"))?;
    // This compiles the plugins, once for each version.
    run(arcus, bench, world, &["validate"])?;
    run(arcus, bench, world, &["apply", "--yes", "--no-verify"])
}

/// Runs Arcus with the file `cluster.yaml` in the folder of the nodes. Returns the duration in seconds.
pub fn run(arcus: &Path, bench: &Path, world: &World, words: &[&str]) -> Result<f64> {
    let mut command = command(arcus, bench, world, words);
    Ok(Meter::new(world)?
        .run(&mut command, &bench.join("kubernetes.log"))?
        .wall_s)
}

/// The command of [`run`].
pub fn command(arcus: &Path, bench: &Path, world: &World, words: &[&str]) -> Command {
    let mut command = world.operator(arcus);
    command
        .arg("-f")
        .arg(world.dir().join("cluster.yaml"))
        .arg("--identity")
        .arg(world.key())
        .arg("--no-agent")
        .args(words)
        .env("XDG_CACHE_HOME", bench.join("cache"))
        .env("XDG_STATE_HOME", world.dir().join("state"));
    command
}

/// The duration in seconds, if nobody has to type.
fn by_hand(world: &World) -> Result<f64> {
    let begun = Instant::now();
    kubeadm(world, VERSION, Some(VIP), &mut |line| eprintln!("{line}"))?;
    Ok(begun.elapsed().as_secs_f64())
}
