//! Resource limits of plugins. They are the same for all plugins.

use std::time::Duration;

/// Limits per call, unless stated otherwise. The long test `workers` prints what a cluster of 100 workers needs.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Processor time of the plugin and of the host on its behalf. Waiting for nodes does not count.
    pub cpu: Duration,
    /// Total time, including waiting.
    pub wall: Duration,
    /// Time to compile the plugin when it is loaded.
    pub compile: Duration,
    /// Total size of all linear memories, in bytes. Several queries of 8 MiB and their parsed output fit.
    pub memory: usize,
    /// Total number of elements of all tables.
    pub table_elements: usize,
    /// Size of a result, or of the requests of one `observe.ask`, in bytes.
    pub transfer: usize,
    /// Number of calls of `observe.ask`.
    pub asks: usize,
    /// Total number of probes.
    pub requests: usize,
    /// Number of steps of a plan.
    pub steps: usize,
    /// Number of log lines. Further lines are dropped and counted.
    pub log_lines: usize,
    /// Size of a log line, in bytes. The rest is cut off.
    pub log_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            cpu: Duration::from_secs(10),
            wall: Duration::from_secs(600),
            compile: Duration::from_secs(180),
            memory: 128 << 20,
            table_elements: 100_000,
            transfer: 64 << 20,
            asks: 64,
            requests: 100_000,
            steps: 50_000,
            log_lines: 1_000,
            log_bytes: 4 << 10,
        }
    }
}
