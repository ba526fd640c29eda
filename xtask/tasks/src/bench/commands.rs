//! `bench commands`: how long `status`, `plan` and `verify` take, compared with one `kubectl` over SSH.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::{Options, World, nodes_of};

use super::kubernetes::{command, prepare, run};
use super::report::{median, spread};

const FILE: &str = "examples/kubernetes/cluster.yaml";
const COMMANDS: [&[&str]; 5] = [
    &["status", "--health"],
    &["status"],
    &["plan"],
    &["plan", "--only", "ingress"],
    &["verify"],
];
/// How many of them run during a fault. `verify` would wait for its end.
const IN_FAULT: usize = 3;
/// Time in which the cluster notices a fault, and an operator reacts.
const REACTION: Duration = Duration::from_secs(20);

pub const PAUSE: Duration = Duration::from_secs(2);
pub const GET_NODES: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes";

/// What is down, the command on each node that causes it, and the one that ends it.
const API_FAULTS: [(&str, &str, &str); 2] = [
    (
        "no node has the address of the API",
        "systemctl stop keepalived",
        "systemctl start keepalived",
    ),
    (
        "the API does not answer",
        "pkill -STOP -x kube-apiserver",
        "pkill -CONT -x kube-apiserver",
    ),
];

/// Runs the benchmark.
pub fn commands(root: &Path, repeat: u16, release: bool) -> Result<()> {
    let file = root.join(FILE);
    let nodes = nodes_of(&file)?;
    let (arcus, base, bench) = prepare(root, &nodes, release)?;
    let world = World::start(&base, &nodes, &Options::default())?;
    fs::write(
        world.dir().join("cluster.yaml"),
        arcus_lab::fit(&fs::read_to_string(&file)?),
    )?;
    run(&arcus, &bench, &world, &["apply", "--yes"])?;

    // A fault is compared with the healthy cluster, because `kubectl` fails during it.
    let mut floor = Vec::new();
    let mut measure = |title: &str, count: usize| -> Result<()> {
        std::thread::sleep(REACTION);
        let (is_healthy, mut times) = (count == COMMANDS.len(), vec![Vec::new(); count]);
        for _ in 0..repeat {
            for (words, own) in COMMANDS.iter().zip(&mut times) {
                own.push(time(
                    &mut command(&arcus, &bench, &world, words),
                    is_healthy,
                )?);
                // The cluster removes the test pods of `verify` in this time.
                std::thread::sleep(PAUSE);
            }
            if is_healthy {
                floor.push(time(world.ssh("k1")?.arg(GET_NODES), true)?);
            }
        }
        let cell = |own: &Vec<f64>| {
            let ratio = median(own.clone()) / median(floor.clone());
            format!(" {}: **{ratio:.1}** |", spread(own.clone()))
        };
        let ssh = is_healthy.then(|| format!(" {} |", spread(floor.clone())));
        let cells = String::from_iter(times.iter().map(cell).chain(ssh));
        println!("| {title} |{cells}");
        Ok(())
    };
    let titles = COMMANDS.map(|words| words.join(" ")).join("` | `");
    let columns = "--:|".repeat(COMMANDS.len() + 1);
    println!("| | `{titles}` | SSH |\n|---|{columns}");
    measure("healthy", COMMANDS.len())?;
    let on_all = |line: &str| {
        world
            .nodes()
            .iter()
            .try_for_each(|node| node.sh(line).map(drop))
    };
    for (title, begin, end) in API_FAULTS {
        on_all(begin)?;
        measure(title, IN_FAULT)?;
        on_all(end)?;
        run(&arcus, &bench, &world, &["verify"])?;
    }
    world.node("k3")?.power_off()?;
    measure("a node is off", IN_FAULT)?;
    world.node("k3")?.power_on()?;
    run(&arcus, &bench, &world, &["verify"])?;
    world.stop()
}

/// In seconds.
fn time(command: &mut Command, is_healthy: bool) -> Result<f64> {
    let begun = Instant::now();
    let output = command.stdin(Stdio::null()).output()?;
    // 4: a node was not reached. 6: a check has failed.
    ensure!(
        output.status.success() || !is_healthy && matches!(output.status.code(), Some(4 | 6)),
        "{command:?}: {output:?}"
    );
    Ok(begun.elapsed().as_secs_f64())
}
