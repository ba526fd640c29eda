//! `cargo xtask bench`: measures Arcus and the least possible time. Results are printed, not checked.

mod commands;
mod contender;
mod converge;
mod failover;
mod kubernetes;
mod measure;
mod operations;
mod plugins;
mod report;
mod site;
mod startup;
mod tls;
#[path = "../../../../tests/bench-plugin/src/values.rs"]
mod values;
mod volumes;
mod workers;

use std::path::Path;

use anyhow::Result;
use clap::{Args, Subcommand};

/// The benchmarks.
#[derive(Subcommand)]
pub enum Bench {
    /// Bring many nodes to the same state with Arcus, and with plain scripts
    Converge(Converge),
    /// Create the same Kubernetes with Arcus, and with the commands of kubeadm
    Kubernetes {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Run `status`, `plan` and `verify` on a Kubernetes cluster: healthy, and with faults
    Commands {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
        /// Use the debug build
        #[arg(long)]
        debug_build: bool,
    },
    /// Run the daily commands and the long operations on the cluster of `life`, also with the last release
    Operations {
        /// Number of measurements of each daily command
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
        /// Use the debug build, and leave out the last release
        #[arg(long)]
        debug_build: bool,
    },
    /// Take a machine away from ordinary applications, with `failover: fast` and with the defaults of kubeadm
    Failover {
        /// Number of measurements of each; a pair takes 20 minutes
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
        /// Use the debug build
        #[arg(long)]
        debug_build: bool,
        /// Only fast failover, with Traefik's default image from ARCUS_LAB_FOLDER, and with its class nginx
        #[arg(long)]
        nginx: bool,
    },
    /// Write to GlusterFS and read from it, with and without TLS
    Tls {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Compare the kinds of volume: files, backups, the loss of their node, and PostgreSQL
    Volumes(volumes::Volumes),
    /// Run `plan`, `apply` and `verify` with 10 and with 100 workers
    Workers(workers::Workers),
    /// Load and call plugins in the sandbox, and call the same code natively
    Plugins {
        /// Use debug builds; only for work on the benchmark itself
        #[arg(long)]
        debug_build: bool,
    },
}

/// Options of `converge`.
#[derive(Args)]
pub struct Converge {
    /// Numbers of nodes to measure
    #[arg(long, value_delimiter = ',', default_values_t = [20, 100], value_parser = clap::value_parser!(u16).range(3..=100))]
    nodes: Vec<u16>,
    /// Number of measurements for each tool, on nodes that have the packages
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=100))]
    repeat: u16,
    /// Use debug builds; only for work on the benchmark itself
    #[arg(long)]
    debug_build: bool,
    /// Only these tools: arcus, openssh, russh
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Use the existing binaries
    #[arg(long)]
    no_build: bool,
}

/// Runs a benchmark.
pub fn run(root: &Path, bench: &Bench) -> Result<()> {
    match bench {
        Bench::Converge(options) => converge::converge(root, options),
        Bench::Kubernetes { repeat } => kubernetes::kubernetes(root, *repeat),
        Bench::Commands {
            repeat,
            debug_build,
        } => commands::commands(root, *repeat, !debug_build),
        Bench::Operations {
            repeat,
            debug_build,
        } => operations::operations(root, *repeat, !debug_build),
        Bench::Failover {
            repeat,
            debug_build,
            nginx,
        } => failover::failover(root, *repeat, !debug_build, *nginx),
        Bench::Tls { repeat } => tls::tls(root, *repeat),
        Bench::Volumes(options) => volumes::volumes(root, options),
        Bench::Workers(options) => workers::workers(root, options),
        Bench::Plugins { debug_build } => plugins::plugins(root, !debug_build),
    }
}
