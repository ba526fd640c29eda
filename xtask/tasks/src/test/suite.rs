//! Chooses tests and runs them. A suite is one test on nodes, or all chosen tests of another program.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use arcus_lab::CleanMachine;

use super::compile::Program;
use super::parts::{self, Cost};

/// The tests that the developer has asked for.
pub struct Wanted<'a> {
    pub words: &'a [String],
    pub long: bool,
}

impl Wanted<'_> {
    fn has(&self, program: &Program, test: &str) -> bool {
        let name = format!("{program}: {test}");
        let is_meant = |word: &String| match parts::named(word).filter(|_| self.long) {
            Some(part) => part.has(program, test),
            None => name.contains(word.as_str()) && (!self.long || program.uses_lab()),
        };
        self.words.is_empty() || self.words.iter().any(is_meant)
    }
}

pub struct Suite {
    pub name: String,
    pub cost: Cost,
    program: Program,
    tests: Vec<String>,
    long: bool,
    machine: Option<Arc<Machine>>,
    log: PathBuf,
}

/// The suites with the wanted tests of these programs. They run in `machine`, or without it on this one.
pub fn all(
    root: &Path,
    programs: &[Program],
    wanted: &Wanted<'_>,
    machine: Option<&Arc<Machine>>,
) -> Result<Vec<Suite>> {
    let logs = crate::build::target(root).join("tests/logs");
    fs::create_dir_all(&logs).with_context(|| logs.display().to_string())?;
    let mut suites = Vec::new();
    for program in programs {
        // The long tests of other programs are the ordinary ones, with more seeds.
        let mut tests = program.tests(wanted.long && program.uses_lab())?;
        tests.retain(|test| wanted.has(program, test));
        let suite = |name: String, tests: Vec<String>| Suite {
            cost: parts::cost(program, &name),
            log: logs
                .join(name.replace([':', ' '], "-"))
                .with_extension("log"),
            name,
            program: program.clone(),
            tests,
            long: wanted.long,
            machine: machine.cloned(),
        };
        if program.uses_lab() {
            suites.extend(tests.into_iter().map(|it| suite(it.clone(), vec![it])));
        } else if !tests.is_empty() {
            suites.push(suite(program.to_string(), tests));
        }
    }
    Ok(suites)
}

/// The names of the long tests of these programs.
pub fn long_tests(programs: &[Program]) -> Result<Vec<String>> {
    let lists = programs.iter().map(|program| program.tests(true));
    Ok(lists.collect::<Result<Vec<_>>>()?.concat())
}

impl Suite {
    /// Returns whether the tests passed, and their output.
    pub fn run(&self) -> Result<(bool, String)> {
        let mut command = match &self.machine {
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
        // These print their scenes, measurements or seeds.
        if self.program.uses_lab() || self.tests.len() == 1 || self.long {
            command.arg("--nocapture");
        }
        if let Some(seeds) = parts::seeds(&self.program).filter(|_| self.long) {
            command.env(
                "ARCUS_SEEDS",
                std::env::var("ARCUS_SEEDS").unwrap_or(seeds.into()),
            );
        }
        // The output goes to a file, because a process that a test left running would keep a pipe open.
        let printed = File::create(&self.log).with_context(|| self.log.display().to_string())?;
        if self.long {
            eprintln!(
                "xtask: {} begins; its output is in {}",
                self.name,
                self.log.display()
            );
        }
        let status = command
            .stdout(printed.try_clone()?)
            .stderr(printed)
            .status()
            .with_context(|| self.program.path.display().to_string())?;
        let bytes = fs::read(&self.log)?;
        Ok((status.success(), String::from_utf8_lossy(&bytes).into()))
    }
}

/// The clean machine for suites without nodes. It lacks programs that happen to be installed on this machine.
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
