//! Prints the results as tables and writes them to `converge.json`.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::Serialize;
use serde_json::{Value, json};

use super::measure::Cost;
use super::startup::Startup;

/// The phases, with their titles in the tables.
const PHASES: [(&str, &str); 3] = [
    ("bare", "first apply, packages included"),
    ("configure", "first apply, packages installed"),
    ("again", "no changes"),
];

/// Describes the machine of the measurement.
#[derive(Debug, Serialize)]
pub struct Machine {
    cpus: usize,
    cpu: String,
    kernel: String,
    memory_kib: u64,
    /// Load before the benchmark. On a busy machine, only ratios are useful.
    load: String,
}

impl Machine {
    /// Describes this machine.
    pub fn now() -> Self {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let field = |text: &str, name: &str| {
            let line = text
                .lines()
                .find(|line| line.starts_with(name))
                .unwrap_or_default();
            line.split_once(':')
                .map_or_else(String::new, |(_, value)| value.trim().to_owned())
        };
        let memory = field(&read("/proc/meminfo"), "MemTotal");
        Self {
            cpus: std::thread::available_parallelism().map_or(0, usize::from),
            cpu: field(&read("/proc/cpuinfo"), "model name"),
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
            memory_kib: memory
                .split_whitespace()
                .next()
                .and_then(|kib| kib.parse().ok())
                .unwrap_or(0),
            load: read("/proc/loadavg")
                .split_whitespace()
                .take(3)
                .collect::<Vec<_>>()
                .join(" "),
        }
    }
}

impl Machine {
    /// One line for people.
    pub fn line(&self) -> String {
        format!(
            "{} CPUs ({}), kernel {}, load {}",
            self.cpus, self.cpu, self.kernel, self.load
        )
    }
}

/// The results of a tool in one phase, for one number of nodes.
#[derive(Debug, Serialize)]
pub struct Row {
    /// The number of nodes.
    pub nodes: usize,
    /// One of [`PHASES`].
    pub phase: &'static str,
    /// The name of the tool in JSON.
    pub contender: &'static str,
    /// The name of the tool in tables.
    #[serde(skip)]
    pub title: &'static str,
    /// The values of every run.
    pub costs: Vec<Cost>,
    /// Maximum memory, measured in a separate run.
    pub memory_bytes: Option<u64>,
}

/// The value in the middle.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// The median and the range: `1.20 (1.10 to 1.35)`.
pub fn spread(values: Vec<f64>) -> String {
    let least = values.iter().copied().fold(f64::INFINITY, f64::min);
    let most = values.iter().copied().fold(0.0, f64::max);
    match values.len() {
        1 => format!("{least:.2}"),
        _ => format!("{:.2} ({least:.2} to {most:.2})", median(values)),
    }
}

/// The [`spread`] of the ratios of runs that took turns.
pub fn ratios(own: &[f64], other: &[f64]) -> String {
    spread(
        own.iter()
            .zip(other)
            .map(|(own, other)| own / other)
            .collect(),
    )
}

impl Row {
    fn walls(&self) -> Vec<f64> {
        self.costs.iter().map(|cost| cost.wall_s).collect()
    }

    fn median(&self, of: impl Fn(&Cost) -> f64) -> f64 {
        median(self.costs.iter().map(of).collect())
    }
    fn wall(&self) -> f64 {
        self.median(|cost| cost.wall_s)
    }
    fn cpu(&self) -> f64 {
        self.median(|cost| cost.cpu_s)
    }
    fn nodes_cpu(&self) -> f64 {
        self.median(|cost| cost.nodes_cpu_s)
    }
}

/// All results.
pub struct Report {
    machine: Machine,
    release: bool,
    /// Start times of `arcus`.
    pub startup: Vec<Startup>,
    /// Results of all tools.
    pub rows: Vec<Row>,
}

impl Report {
    /// A report without results.
    pub fn new(machine: Machine, release: bool) -> Self {
        Self {
            machine,
            release,
            startup: Vec::new(),
            rows: Vec::new(),
        }
    }

    /// Prints the start times of `arcus`.
    pub fn print_startup(&self) {
        for one in &self.startup {
            println!(
                "{:<16} {:>6.1} ms (median of {}; {:.1} to {:.1})",
                one.command, one.median_ms, one.runs, one.min_ms, one.max_ms
            );
        }
    }

    /// Prints the tables for one number of nodes.
    pub fn print(&self, nodes: usize) {
        for (phase, words) in PHASES {
            let rows: Vec<&Row> = self
                .rows
                .iter()
                .filter(|row| row.nodes == nodes && row.phase == phase)
                .collect();
            if rows.is_empty() {
                continue;
            }
            let floor = rows.iter().find(|row| row.contender == "russh");
            println!(
                "\n{nodes} nodes, {words}{}",
                if self.release { "" } else { " - DEBUG BUILD" }
            );
            println!(
                "| | wall s | CPU s | nodes' CPU s | memory MiB | wall / russh floor | others' CPU s |"
            );
            println!("|---|--:|--:|--:|--:|--:|--:|");
            for row in &rows {
                println!(
                    "| {} | {} | {:.2} | {:.1} | {} | {} | {:.1} |",
                    row.title,
                    spread(row.walls()),
                    row.cpu(),
                    row.nodes_cpu(),
                    row.memory_bytes.map_or_else(String::new, |bytes| format!(
                        "{:.1}",
                        bytes as f64 / f64::from(1 << 20)
                    )),
                    floor.map_or_else(String::new, |floor| ratios(&row.walls(), &floor.walls())),
                    row.median(|cost| cost.others_cpu_s),
                );
            }
        }
    }

    /// Writes all results as JSON.
    pub fn write(&self, path: &Path) -> Result<()> {
        let rows: Vec<Value> = self
            .rows
            .iter()
            .map(|row| {
                let mut value = serde_json::to_value(row)?;
                value["median"] = json!({ "wall_s": row.wall(), "cpu_s": row.cpu(), "nodes_cpu_s": row.nodes_cpu() });
                Ok(value)
            })
            .collect::<Result<_>>()?;
        let text = json!({ "machine": self.machine, "release": self.release, "startup": self.startup, "rows": rows });
        fs::write(path, serde_json::to_string_pretty(&text)? + "\n")
            .with_context(|| path.display().to_string())
    }
}
