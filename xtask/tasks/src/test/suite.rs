//! Groups tests into suites, and runs one.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::CleanMachine;

use super::compile::Program;
use super::level::{Level, Wanted};

/// What a suite needs of the machine, the cheapest first.
#[derive(Clone, Copy, PartialEq)]
pub enum Needs {
    Nothing,
    /// Root, and programs such as sshd and restic.
    System,
    /// Root, and all processors: on a busy machine, healthy nodes miss their deadlines.
    Cluster,
}

/// One test on a cluster, or all chosen tests of a program that have the same needs.
pub struct Suite<'a> {
    pub name: String,
    pub needs: Needs,
    pub tests: Vec<String>,
    program: &'a Program,
    wanted: &'a Wanted,
    pub seeds: Option<&'static str>,
}

/// The suites with the wanted tests of these programs.
pub fn all<'a>(programs: &'a [Program], wanted: &'a Wanted) -> Result<Vec<Suite<'a>>> {
    let mut suites = Vec::new();
    for program in programs {
        let seeds = wanted.seeds(&program.package);
        let suite = |name, needs, tests| Suite {
            name,
            needs,
            tests,
            program,
            wanted,
            seeds,
        };
        let (mut plain, mut system) = (Vec::new(), Vec::new());
        for (test, level) in program.tests()? {
            let is_wanted = wanted.has(&format!("{program}: {test}"), &level);
            match level {
                Level::First if is_wanted || seeds.is_some() => plain.push(test),
                _ if !is_wanted => {}
                _ if program.uses_lab() => {
                    suites.push(suite(test.clone(), Needs::Cluster, vec![test]))
                }
                _ => system.push(test),
            }
        }
        suites.push(suite(program.to_string(), Needs::Nothing, plain));
        suites.push(suite(format!("{program}, as root"), Needs::System, system));
    }
    suites.retain(|suite| !suite.tests.is_empty());
    Ok(suites)
}

impl Suite<'_> {
    /// Runs the tests on `machine`, or without it on this one. Their output goes to a file in `logs`, and with
    /// `is_shown` also to the terminal. If they fail, it is the error.
    pub fn run(&self, logs: &Path, machine: Option<&Machine>, is_shown: bool) -> Result<()> {
        // A process that a test has left running would keep a pipe open.
        let log = logs.join(self.name.replace([':', ',', ' '], "-") + ".log");
        let writer = File::create(&log).with_context(|| log.display().to_string())?;
        let mut reader = File::open(&log)?;
        let mut child = self
            .command(machine)
            .args(is_shown.then_some("--nocapture"))
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()
            .with_context(|| self.program.path.display().to_string())?;
        let mut is_followed = is_shown;
        while is_followed {
            std::thread::sleep(Duration::from_millis(200));
            is_followed = child.try_wait()?.is_none();
            io::copy(&mut reader, &mut io::stderr())?;
        }
        let status = child.wait()?;
        ensure!(
            status.success(),
            "{}{status}",
            String::from_utf8_lossy(&fs::read(&log)?)
        );
        Ok(())
    }

    fn command(&self, machine: Option<&Machine>) -> Command {
        let mut command = match machine {
            None => self.program.command(),
            Some(machine) => {
                let shared: Vec<&Path> = machine.shared.iter().map(PathBuf::as_path).collect();
                let command = machine.clean.command(&shared, &self.program.path);
                self.program.with_environment(command)
            }
        };
        // Tests that run `cargo xtask` build as a user does.
        command.env_remove("ARCUS_LINTS");
        command.args(["--quiet", "--include-ignored", "--exact"]);
        command.args(&self.tests);
        command.envs(
            self.wanted
                .operations
                .as_ref()
                .map(|it| ("ARCUS_OPERATIONS", it)),
        );
        command.envs(self.wanted.keep.then_some(("ARCUS_LAB_KEEP", "1")));
        if std::env::var_os("ARCUS_SEEDS").is_none() {
            command.envs(self.seeds.map(|seeds| ("ARCUS_SEEDS", seeds)));
        }
        command
    }
}

/// The clean machine for suites that need system packages. It lacks programs that happen to be installed on this machine.
pub struct Machine {
    clean: CleanMachine,
    /// The folders that it shares with this one: the workspace, its target folder, and the Rust toolchain.
    shared: Vec<PathBuf>,
}

impl Machine {
    pub fn new(root: &Path) -> Result<Self> {
        let clean = CleanMachine::ensure(&mut |line| eprintln!("{line}"))?;
        let home = std::env::home_dir().context("the home folder is unknown")?;
        let folder = |variable: &str, name: &str| {
            std::env::var_os(variable).map_or_else(|| home.join(name), PathBuf::from)
        };
        let shared = [
            root.to_owned(),
            crate::build::target(root),
            folder("CARGO_HOME", ".cargo"),
            folder("RUSTUP_HOME", ".rustup"),
        ];
        let resolve = |path: &PathBuf| {
            path.canonicalize()
                .with_context(|| path.display().to_string())
        };
        let shared = shared.iter().map(resolve).collect::<Result<_>>()?;
        Ok(Self { clean, shared })
    }
}
