//! `cargo xtask test`: builds all tests with one run of cargo, then runs several suites at a time, the slowest first.

mod compile;

use std::collections::VecDeque;
use std::io::{Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use arcus_lab::{Base, CleanMachine, System};
pub use compile::build;

use crate::build::{WORKSPACE, cargo, run};

/// Packages whose tests run nodes of the lab. Each of their suites runs one test at a time.
const LAB: [&str; 2] = ["arcus-lab", "arcus-tests"];
/// Suites that need exact timing. They run beside each other, because they mostly wait.
const EXACT: [&str; 2] = ["interruptions", "drills"];
/// Suites that use all processors for minutes. Only the background runs beside them.
const RUN_ALONE: [&str; 16] = [
    "nas",
    "bundles",
    "kubernetes_backup",
    "kubernetes_faults",
    "kubernetes_machines",
    "fencing",
    "kubernetes_applications",
    "release_2",
    "install",
    "kubernetes",
    "rainbond",
    "adopted",
    "kubernetes_large",
    "kubernetes_nodes",
    "kubernetes_nfs",
    "kubernetes_offline",
];
/// The slowest suites. They start first, so that no long one is left at the end.
const SLOWEST: [&str; 19] = [
    "author",
    "plugins",
    "machines",
    "third_party",
    "read_only",
    "errors",
    "loading",
    "platform",
    "scale",
    "built_by_hand",
    "flannel",
    "standins",
    "kubeadm",
    "migrate",
    "el7",
    "storage_repair",
    "release_2_output",
    "never_panics",
    "attacks",
];
/// Number of ordinary suites that run at the same time. They spend half of their time waiting.
const LANES: usize = 4;
/// Priority of suites in the background, as for `nice`.
const LOW_PRIORITY: i32 = 15;

/// When a suite runs.
#[derive(Clone, Copy, PartialEq)]
enum Group {
    Exact,
    Alone,
    Ordinary,
    /// Suites that mostly compute or compile. They use the processors while the others wait.
    Background,
}

/// A program with tests.
pub struct Suite {
    package: String,
    /// Cargo's name of the target: `ssh` for `tests/ssh.rs`, or the crate's name for its unit tests.
    name: String,
    folder: PathBuf,
    program: PathBuf,
}

/// Builds and runs all tests, or those whose name contains one of `words`. `long` includes slow tests.
/// `checks`: also runs those of `cargo xtask check`, during the build.
pub fn test(root: &Path, words: &[String], long: bool, checks: bool) -> Result<()> {
    let time = if long { "many hours" } else { "45 minutes" };
    eprintln!("xtask: running the tests ({time} on 2 cores, and 25 minutes for the first build)");
    if !words.is_empty() {
        eprintln!(
            "xtask: only those with {} in their name",
            words.join(" or ")
        );
    }
    let (suites, clean) = crate::lab::prepare(
        || build(root, words, checks),
        |say| {
            if checks {
                crate::check::quick(root)?;
            }
            arcus_lab::ensure_packages(say)?;
            let base = Base::ensure(say)?;
            if words.is_empty() || words.iter().any(|word| word.contains("kube")) {
                base.with(System::Kubernetes, say)?;
            }
            CleanMachine::ensure(say)
        },
    )?;
    let machine = Machine {
        clean,
        shared: shared(root)?,
    };
    ensure_target(THIRD_PARTY_TARGET)?;

    let mut ends = run_groups(root, &suites, &machine, words, long, checks)?;
    if long && ends.iter().any(|end| end.name.ends_with("simulation")) {
        ends.push(timed("10,000 seeds of the simulation", || {
            crate::simulation::run(root, "0..10000")
        }));
        ends.push(timed("bugs that the simulation must find", || {
            crate::simulation::plant_bugs(root)
        }));
    }
    if ends.is_empty() {
        bail!("no test has {} in its name", words.join(" or "));
    }
    report(&ends);
    if !long {
        eprintln!(
            "\nnot run: tests that take many minutes; run them with `cargo xtask test --long`"
        );
    }
    let mut failed = Vec::new();
    // Last, because a CI system may keep only the end of a log.
    for End { name, failure, .. } in &ends {
        if let Some(printed) = failure {
            eprintln!("\n== failed: {name}\n{}", printed.trim_end());
            failed.push(name.as_str());
        }
    }
    if failed.is_empty() {
        Ok(())
    } else {
        bail!("these suites failed:\n  {}", failed.join("\n  "))
    }
}

/// The clean machine for suites without nodes. It lacks programs that happen to be installed on this machine.
struct Machine {
    clean: CleanMachine,
    shared: Vec<PathBuf>,
}

/// The folders that the clean machine shares with this one: the workspace, its target folder, and the Rust toolchain.
fn shared(root: &Path) -> Result<Vec<PathBuf>> {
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
    shared
        .into_iter()
        .map(|path| {
            path.canonicalize()
                .with_context(|| path.display().to_string())
        })
        .collect()
}

/// A test builds a third-party plugin for this target.
const THIRD_PARTY_TARGET: &str = "wasm32-wasip2";

/// Adds a target to the Rust toolchain if it is missing.
pub fn ensure_target(target: &str) -> Result<()> {
    let libraries = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", target])
        .output()
        .context("running rustc")?;
    let libraries = String::from_utf8_lossy(&libraries.stdout).into_owned();
    if Path::new(libraries.trim()).is_dir() {
        return Ok(());
    }
    eprintln!("xtask: adding the target {target} to the Rust toolchain");
    run(Command::new("rustup").args(["target", "add", target]))
}

impl Suite {
    pub fn uses_lab(&self) -> bool {
        LAB.contains(&self.package.as_str())
    }

    /// A command that runs the tests in the folder and environment that cargo would use.
    pub fn command(&self) -> Command {
        self.with_environment(Command::new(&self.program))
    }

    fn with_environment(&self, mut program: Command) -> Command {
        program
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder);
        program
    }

    fn group(&self) -> Group {
        match self.name.as_str() {
            "author" | "fake_cluster" | "simulation" => Group::Background,
            name if EXACT.contains(&name) => Group::Exact,
            name if RUN_ALONE.contains(&name) => Group::Alone,
            _ => Group::Ordinary,
        }
    }

    /// The position in the queue.
    fn queue_position(&self) -> usize {
        SLOWEST
            .iter()
            .position(|name| *name == self.name)
            .unwrap_or(SLOWEST.len())
    }

    /// Runs the tests with one of `words` in their name. Returns whether they passed, and their output. `None`: there
    /// are none.
    fn run(
        &self,
        machine: &Machine,
        words: &[String],
        long: bool,
    ) -> Result<Option<(bool, String)>> {
        let mut program = if self.uses_lab() {
            self.command()
        } else {
            let shared: Vec<&Path> = machine.shared.iter().map(PathBuf::as_path).collect();
            self.with_environment(machine.clean.command(&shared, &self.program))
        };
        program.arg("--quiet");
        if self.name == "simulation" {
            // It prints the number of seeds, or the events of one.
            program.arg("--nocapture");
        }
        if self.uses_lab() {
            program.args(["--test-threads", "1"]);
            if long {
                // These tests also print measurements.
                program.args(["--include-ignored", "--show-output"]);
            }
        }
        let own = self.to_string();
        if !words.iter().any(|word| own.contains(word.as_str())) {
            program.args(words);
        }
        // The output goes to a file, because a process that a test left running would keep a pipe open.
        let mut printed =
            tempfile::tempfile().context("creating a file for the output of the tests")?;
        let status = program
            .stdout(printed.try_clone()?)
            .stderr(printed.try_clone()?)
            .status()
            .with_context(|| self.program.display().to_string())?;
        printed.rewind()?;
        let mut bytes = Vec::new();
        printed.read_to_end(&mut bytes)?;
        let printed = String::from_utf8_lossy(&bytes).into_owned();
        let nothing = !words.is_empty() && printed.contains("running 0 tests");
        Ok((!nothing).then_some((status.success(), printed)))
    }
}

/// The result of a suite.
struct End {
    name: String,
    took: Duration,
    /// The output, if it failed.
    failure: Option<String>,
}

/// Runs one group after the other, and the background beside them.
fn run_groups(
    root: &Path,
    suites: &[Suite],
    machine: &Machine,
    words: &[String],
    long: bool,
    checks: bool,
) -> Result<Vec<End>> {
    let run_group = |group: Group, lanes: usize| {
        let mut own: Vec<&Suite> = suites
            .iter()
            .filter(|suite| suite.group() == group)
            .collect();
        own.sort_by_key(|suite| suite.queue_position());
        run_all(own, lanes, machine, words, long)
    };
    std::thread::scope(|scope| {
        let background = scope.spawn(|| -> Result<Vec<End>> {
            // On Linux, this affects only this thread, and what it starts.
            rustix::process::nice(LOW_PRIORITY).context("lowering the priority")?;
            let mut ends = run_group(Group::Background, 1)?;
            if words.is_empty() {
                let mut examples = cargo(root);
                examples.args(["test", "--doc", "--quiet"]).args(WORKSPACE);
                ends.push(timed("examples in the documentation", || {
                    run(compile::choose_compiler(&mut examples, checks))
                }));
            }
            Ok(ends)
        });
        // These two come first, because they leave most time to the background.
        let mut ends = run_group(Group::Exact, EXACT.len())?;
        ends.extend(run_group(Group::Alone, 1)?);
        ends.extend(run_group(Group::Ordinary, LANES)?);
        ends.extend(background.join().expect("no lane panics")?);
        Ok(ends)
    })
}

/// Runs suites, `lanes` at a time. Prints the output of each when it has ended.
fn run_all(
    suites: Vec<&Suite>,
    lanes: usize,
    machine: &Machine,
    words: &[String],
    long: bool,
) -> Result<Vec<End>> {
    let queue = Mutex::new(VecDeque::from(suites));
    let ends = Mutex::new(Vec::new());
    let lane = || -> Result<()> {
        loop {
            let Some(suite) = queue.lock().expect("no lane panics").pop_front() else {
                return Ok(());
            };
            let begun = Instant::now();
            let Some((passed, printed)) = suite.run(machine, words, long)? else {
                continue;
            };
            let end = End {
                name: suite.to_string(),
                took: begun.elapsed(),
                failure: (!passed).then(|| printed.clone()),
            };
            let mut ends = ends.lock().expect("no lane panics");
            eprintln!(
                "\n== {} ({:.1} s)\n{}",
                end.name,
                end.took.as_secs_f32(),
                printed.trim_end()
            );
            ends.push(end);
        }
    };
    std::thread::scope(|scope| {
        let lanes: Vec<_> = (0..lanes).map(|_| scope.spawn(lane)).collect();
        lanes
            .into_iter()
            .try_for_each(|lane| lane.join().expect("no lane panics"))
    })?;
    Ok(ends.into_inner().expect("no lane panics"))
}

impl std::fmt::Display for Suite {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.name == self.package.replace('-', "_") {
            f.write_str(&self.package)
        } else {
            write!(f, "{}: {}", self.package, self.name)
        }
    }
}

/// Runs something that prints its own output, and reports it like a suite.
fn timed(name: &str, work: impl FnOnce() -> Result<()>) -> End {
    eprintln!("\n== {name}");
    let begun = Instant::now();
    let failure = work().err().map(|error| format!("{error:#}"));
    End {
        name: name.into(),
        took: begun.elapsed(),
        failure,
    }
}

/// Prints the suites that took longer than ten seconds.
fn report(ends: &[End]) {
    let mut slow: Vec<&End> = ends.iter().filter(|end| end.took.as_secs() >= 10).collect();
    slow.sort_by_key(|end| std::cmp::Reverse(end.took));
    eprintln!("\n== times");
    for end in slow {
        eprintln!("{:>6.1} s  {}", end.took.as_secs_f32(), end.name);
    }
}
