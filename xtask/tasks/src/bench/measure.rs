//! Runs a command and measures its time, its CPU time on this machine and on the nodes, and its memory.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use arcus_lab::World;
use serde::Serialize;

/// Interval for reading the memory usage.
const INTERVAL: Duration = Duration::from_millis(10);

/// The measured values of a command.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Cost {
    /// Duration in seconds.
    pub wall_s: f64,
    /// CPU time of the command on the local machine, in seconds.
    pub cpu_s: f64,
    /// CPU time of all nodes during the command, including their usual load.
    pub nodes_cpu_s: f64,
    /// CPU time of other programs on this machine. They make the results less exact.
    pub others_cpu_s: f64,
}

impl Cost {
    /// CPU time of the whole machine.
    pub fn machine_s(&self) -> f64 {
        self.cpu_s + self.nodes_cpu_s + self.others_cpu_s
    }

    /// The part of the duration that the CPUs did not need: everything waited for something else.
    pub fn idle_s(&self) -> f64 {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        (self.wall_s - self.machine_s() / cpus as f64).max(0.0)
    }
}

impl std::iter::Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, it| Self {
            wall_s: sum.wall_s + it.wall_s,
            cpu_s: sum.cpu_s + it.cpu_s,
            nodes_cpu_s: sum.nodes_cpu_s + it.nodes_cpu_s,
            others_cpu_s: sum.others_cpu_s + it.others_cpu_s,
        })
    }
}

/// Measures commands by the control groups of a world.
pub struct Meter {
    whole: PathBuf,
    operator: PathBuf,
}

impl Meter {
    /// A meter for this world.
    pub fn new(world: &World) -> Result<Self> {
        let node = world
            .nodes()
            .first()
            .context("the world has no nodes")?
            .group_path();
        let whole = node
            .parent()
            .context("the node has no control group")?
            .to_owned();
        let operator = whole.join("operator");
        cpu(&operator)?;
        Ok(Self { whole, operator })
    }

    /// Runs a command of [`World::operator`] and writes its output to `log`.
    pub fn run(&self, command: &mut Command, log: &Path) -> Result<Cost> {
        let out = File::create(log).with_context(|| log.display().to_string())?;
        let (operator, whole, machine) = (cpu(&self.operator)?, cpu(&self.whole)?, machine_cpu()?);
        let began = Instant::now();
        let status = command
            .stdin(Stdio::null())
            .stdout(out.try_clone()?)
            .stderr(out)
            .status()
            .context("cannot start the command")?;
        let wall_s = began.elapsed().as_secs_f64();
        let operator = cpu(&self.operator)? - operator;
        let whole = cpu(&self.whole)? - whole;
        let others_cpu_s = (machine_cpu()? - machine - whole).max(0.0);
        if !status.success() {
            let why = if status.code() == Some(124) {
                " (timeout)"
            } else {
                ""
            };
            bail!(
                "the command failed with {status}{why}; the end of {}:\n{}",
                log.display(),
                tail(log)
            );
        }
        Ok(Cost {
            wall_s,
            cpu_s: operator,
            nodes_cpu_s: whole - operator,
            others_cpu_s,
        })
    }

    /// Stops processes that a command left running, such as shared SSH connections.
    pub fn clear(&self) -> Result<()> {
        fs::write(self.operator.join("cgroup.kill"), "1").context("stopping left processes")
    }

    /// Runs the command again and returns its maximum memory in bytes. Reading the memory takes time, so this run is
    /// not timed.
    ///
    /// For one process this is its own peak value; for several it is their sum, with shared pages counted once.
    pub fn memory(&self, command: &mut Command, log: &Path) -> Result<u64> {
        Ok(self.watch(command, log, INTERVAL)?.1)
    }

    /// As [`Meter::run`], with the peak memory of a single process. The kernel remembers that, so few readings are enough.
    pub fn run_with_peak(&self, command: &mut Command, log: &Path) -> Result<(Cost, u64)> {
        self.watch(command, log, 10 * INTERVAL)
    }

    fn watch(&self, command: &mut Command, log: &Path, interval: Duration) -> Result<(Cost, u64)> {
        let over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let watch = scope.spawn(|| {
                let mut most = 0;
                while !over.load(Ordering::Relaxed) {
                    most = most.max(self.memory_now());
                    std::thread::sleep(interval);
                }
                most
            });
            let result = self.run(command, log);
            over.store(true, Ordering::Relaxed);
            let most = watch
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            result.map(|cost| (cost, most))
        })
    }

    fn memory_now(&self) -> u64 {
        let members = fs::read_to_string(self.operator.join("cgroup.procs")).unwrap_or_default();
        // Processes in other namespaces have the id 0, and ids may repeat.
        let members: BTreeSet<&str> = members.lines().filter(|id| *id != "0").collect();
        let (mut sum, mut highest) = (0, 0);
        for id in members {
            let folder = Path::new("/proc").join(id);
            if fs::read_to_string(folder.join("comm"))
                .is_ok_and(|name| matches!(name.trim(), "timeout" | "nsenter"))
            {
                continue; // Started by the benchmark.
            }
            // A process that has ended counts as 0.
            sum += field(&folder.join("smaps_rollup"), "Pss:");
            highest = highest.max(field(&folder.join("status"), "VmHWM:"));
        }
        sum.max(highest)
    }
}

/// Reads a field in kB and returns bytes.
fn field(file: &Path, name: &str) -> u64 {
    let text = fs::read_to_string(file).unwrap_or_default();
    let value = text.lines().find_map(|line| line.strip_prefix(name));
    value
        .and_then(|value| value.split_whitespace().next()?.parse::<u64>().ok())
        .unwrap_or(0)
        * 1024
}

fn cpu(group: &Path) -> Result<f64> {
    let path = group.join("cpu.stat");
    let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    let usage = text
        .lines()
        .find_map(|line| line.strip_prefix("usage_usec "));
    let usage: u64 = usage
        .and_then(|usage| usage.trim().parse().ok())
        .with_context(|| format!("no usage in {}", path.display()))?;
    Ok(usage as f64 / 1e6)
}

/// CPU time of the whole machine since it was started, in seconds.
fn machine_cpu() -> Result<f64> {
    let text = fs::read_to_string("/proc/stat").context("/proc/stat")?;
    let ticks: Vec<f64> = text
        .lines()
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .skip(1)
        .filter_map(|ticks| ticks.parse().ok())
        .collect();
    // user nice system idle iowait irq softirq steal; the other fields are included in these.
    let idle = ticks.get(3).unwrap_or(&0.0) + ticks.get(4).unwrap_or(&0.0);
    Ok((ticks.iter().take(8).sum::<f64>() - idle) / 100.0)
}

/// The last lines of a file.
pub fn tail(file: &Path) -> String {
    let text = fs::read(file).unwrap_or_default();
    String::from_utf8_lossy(&text[text.len().saturating_sub(3000)..]).into_owned()
}
