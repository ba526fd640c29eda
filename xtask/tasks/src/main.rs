//! All tasks of `cargo xtask` for developers and CI. Each task does its own setup.

mod agent;
mod bench;
mod build;
mod check;
mod demo;
mod dist;
mod fuzz;
mod lab;
mod picture;
mod simulation;
mod test;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};

/// Tasks of the Arcus workspace
#[derive(Parser)]
#[command(name = "cargo xtask", version)]
struct Args {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Turn three bare nodes into a Kubernetes cluster, whose application answers while a node fails
    Demo {
        /// Rainbond 5 on eight nodes instead, as in Rainbond's guide of 2019
        #[arg(long)]
        rainbond_5: bool,
        /// Leave the cluster running, and print how to use it
        #[arg(long)]
        keep: bool,
    },
    /// Run the tests that need no root, or those of another level
    Test {
        #[command(flatten)]
        wanted: test::Wanted,
        /// Also run the checks of `cargo xtask check`
        #[arg(long)]
        check: bool,
    },
    /// Check format, lints, scripts, generated files, links and dependencies
    Check,
    /// Run the tests of parsers with random input for a longer time
    Fuzz {
        /// Total duration in minutes
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=10_000))]
        minutes: u32,
        /// Only tests whose name contains one of these words
        words: Vec<String>,
    },
    /// Build the plugins and the binary that embeds them
    Build {
        /// Build for release
        #[arg(long)]
        release: bool,
    },
    /// Build archives with static binaries for x86_64 and arm64 into target/dist
    Dist {
        /// Only this architecture: x86_64 or arm64
        machine: Option<String>,
    },
    /// Measure the speed of Arcus and of other tools
    Bench {
        #[command(subcommand)]
        bench: bench::Bench,
    },
    /// Run real nodes for a cluster file, for manual tests
    Lab {
        #[command(subcommand)]
        lab: lab::Lab,
    },
    /// Build the crates in plugins/ into target/plugins
    Plugins {
        /// Only these plugins
        names: Vec<String>,
    },
    /// Draw the pictures of the documentation: the plan and the report of the last demo
    Picture,
    /// Write the files that are generated from wit/
    Contract {
        /// Only check whether they are up to date
        #[arg(long)]
        check: bool,
    },
}

fn main() -> ExitCode {
    match run(Args::parse().task) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(task: Task) -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .canonicalize()
        .context("finding the workspace")?;
    match task {
        Task::Demo { rainbond_5, keep } => demo::demo(&root, rainbond_5, keep),
        Task::Test { wanted, check } => test::test(&root, &wanted, check),
        Task::Check => check::check(&root),
        Task::Fuzz { minutes, words } => fuzz::fuzz(&root, minutes, &words),
        Task::Build { release } => {
            build::build(&root, release).map(|arcus| println!("{}", arcus.display()))
        }
        Task::Dist { machine } => dist::dist(&root, machine.as_deref()),
        Task::Bench { bench } => bench::run(&root, &bench),
        Task::Lab { lab } => lab::run(&root, lab),
        Task::Plugins { names } => build::plugins(&root, build::HOST, &names),
        Task::Picture => picture::picture(&root),
        Task::Contract { check } => build::contract(&root, check),
    }
}
