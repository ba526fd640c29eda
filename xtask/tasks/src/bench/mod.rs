//! `cargo xtask bench`: measures Arcus, other tools and the least possible time. Results are printed, not checked.

mod contender;
mod converge;
mod down;
mod failover;
mod kubernetes;
mod measure;
mod plugins;
mod report;
mod site;
mod startup;
mod tls;
#[path = "../../../../tests/bench-plugin/src/values.rs"]
mod values;
pub(crate) mod venv;
mod volumes;

use std::path::Path;

use anyhow::Result;
use clap::{Args, Subcommand};

/// The benchmarks.
#[derive(Subcommand)]
pub enum Bench {
    /// Bring many nodes to the same state with Arcus, other tools, and plain scripts
    Converge(Converge),
    /// Create the same Kubernetes with Arcus, and with the commands of kubeadm
    Kubernetes {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Run `status` and `plan` on a Kubernetes cluster: healthy, without its API, and without a node
    Down {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Take a machine away from ordinary applications, with `failover: fast` and with the defaults of kubeadm
    Failover {
        /// Number of measurements of each; a pair takes 18 minutes
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Write to GlusterFS and read from it, with and without TLS
    Tls {
        /// Number of measurements of each
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
    /// Use a volume that is a folder, and one that is a disk; then take their node away
    Volumes {
        /// Number of measurements of each
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=20))]
        repeat: u16,
    },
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
    /// Include Ansible, with and without mitogen; takes many minutes for 100 nodes
    #[arg(long)]
    all: bool,
    /// Number of measurements for each tool, on nodes that have the packages
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=100))]
    repeat: u16,
    /// Use debug builds; only for work on the benchmark itself
    #[arg(long)]
    debug_build: bool,
    /// Only these tools: arcus, pyinfra, openssh, russh, ansible, mitogen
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
        Bench::Down { repeat } => down::down(root, *repeat),
        Bench::Failover { repeat } => failover::failover(root, *repeat),
        Bench::Tls { repeat } => tls::tls(root, *repeat),
        Bench::Volumes { repeat } => volumes::volumes(root, *repeat),
        Bench::Plugins { debug_build } => plugins::plugins(root, !debug_build),
    }
}
