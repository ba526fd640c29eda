//! `cargo xtask test`: builds the tests, and then runs those of one level, the cheapest first.

mod compile;
mod level;
mod long;
mod parts;
mod record;
mod results;
mod suite;

use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::time::Instant;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use arcus_lab::{Base, Folder};
pub use compile::{Program, build};
pub use level::{Level, Wanted};
use results::Results;
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};
use suite::{Machine, Needs, Suite};

use crate::build::{WORKSPACE, cargo, run, target};
use crate::simulation::{BACKUP, ENGINE, plant_bugs};

/// A long test builds a third-party plugin for this target.
const THIRD_PARTY_TARGET: &str = "wasm32-wasip2";
/// How the names of the parts begin that need the folder with real programs.
const REAL: &str = "real-";
/// Suites that take long. They begin first, so that no processor is idle at the end.
const SLOW: [&str; 4] = [
    "arcus-kubernetes-kubeadm",
    "arcus-agent",
    "arcus-node",
    "arcus:",
];

/// Runs the wanted tests. `checks`: also runs those of `cargo xtask check`.
pub fn test(root: &Path, wanted: &Wanted, checks: bool) -> Result<()> {
    if wanted.long && wanted.words.is_empty() {
        parts::print(&record::Record::read(root)?);
        return Ok(());
    }
    if !wanted.has_whole_parts() {
        let name = parts::BEFORE_RELEASE;
        ensure!(
            wanted.words.iter().all(|it| it != name),
            "`{name}` needs `--long`, and allows only other whole parts beside it"
        );
        return run_wanted(root, &programs(root, wanted)?, wanted, checks);
    }
    if checks {
        crate::check::check(root)?;
    }
    let run = long::Run::new(root, &wanted.words)?;
    let programs = match run.due.is_empty() {
        true => Vec::new(),
        false => programs(root, &Wanted::parts(run.due.clone()))?,
    };
    run.each(|part| run_wanted(root, &programs, &Wanted::parts(vec![part.into()]), false))
}

fn run_wanted(root: &Path, programs: &[Program], wanted: &Wanted, checks: bool) -> Result<()> {
    let mut suites = suite::all(programs, wanted)?;
    ensure!(
        !suites.is_empty(),
        "no test has {} in its name; `cargo xtask test --long` lists the parts of the long tests",
        wanted.words.join(" or ")
    );
    // Words also find tests of the lab. An ordinary user still gets the others.
    let is_plain = |suite: &Suite<'_>| suite.needs == Needs::Nothing;
    if arcus_lab::ensure_root().is_err() && suites.iter().any(is_plain) {
        suites.retain(is_plain);
    }
    suites.sort_by_key(|suite| !SLOW.iter().any(|slow| suite.name.starts_with(slow)));

    let (begun, results) = (Instant::now(), Results::default());
    run_suites(root, &suites, &results)?;
    if wanted.is_default() {
        results.record("examples in the documentation", 0, || examples(root));
    }
    if checks {
        results.record("checks", 0, || crate::check::check(root));
    }
    // Last, because it changes the sources for a moment.
    for (part, subject) in [(parts::SIMULATION, &ENGINE), (parts::BACKUP_MODEL, &BACKUP)] {
        if wanted.long && wanted.words.iter().any(|word| word == part) {
            results.record(&format!("bugs that `{part}` must find"), 0, || {
                plant_bugs(root, subject)
            });
        }
    }
    let summary = results.summary();
    eprintln!("time after the build: {} s", begun.elapsed().as_secs());
    if !suites.iter().any(is_plain) {
        eprintln!("not run: cargo xtask test          (tests without root)");
    }
    if wanted.long || suites.iter().all(is_plain) {
        eprintln!("not run: cargo xtask test --lab    (real programs and nodes; needs root)");
    }
    if !wanted.long {
        eprintln!("not run: cargo xtask test --long   (lists the long parts)");
    }
    summary
}

/// Builds Arcus and the programs with tests. Fails before that if this machine cannot run them.
fn programs(root: &Path, wanted: &Wanted) -> Result<Vec<Program>> {
    let words = || wanted.words.iter();
    let has_long_labs = wanted.long && !words().all(|word| parts::is_simulated(word));
    if wanted.lab || has_long_labs {
        arcus_lab::ensure(&mut |line| eprintln!("{line}"))?;
    }
    if has_long_labs {
        if words().any(|word| word.starts_with(REAL) && parts::exists(word)) {
            Folder::from_env()?;
        }
        ensure_target(THIRD_PARTY_TARGET)?;
    }
    crate::build::arcus(root)?;
    build(root)
}

fn run_suites(root: &Path, suites: &[Suite<'_>], results: &Results) -> Result<()> {
    let logs = target(root).join("tests/logs");
    fs::create_dir_all(&logs).with_context(|| logs.display().to_string())?;
    let [plain, system, clusters] = [Needs::Nothing, Needs::System, Needs::Cluster]
        .map(|needs| Vec::from_iter(suites.iter().filter(|suite| suite.needs == needs)));
    let run = |suite: &Suite<'_>, machine: Option<&Machine>| {
        // These print their scenes, measurements or seeds.
        let is_shown = suite.needs == Needs::Cluster || suite.seeds.is_some() || suites.len() == 1;
        results.record(&suite.name, suite.tests.len(), || {
            suite.run(&logs, machine, is_shown)
        });
    };
    in_parallel(&plain, |suite| {
        drop_privileges();
        run(suite, None);
    });
    if plain.len() < suites.len() {
        let say = &mut |line: &str| eprintln!("{line}");
        arcus_lab::ensure(say)?;
        Base::ensure(say)?;
        arcus_lab::ensure_packages(say)?;
    }
    if !system.is_empty() {
        let machine = Machine::new(root)?;
        in_parallel(&system, |suite| run(suite, Some(&machine)));
    }
    for suite in clusters {
        eprintln!("\n== {}", suite.name);
        run(suite, None);
    }
    Ok(())
}

/// Runs the suites on new threads, one for each processor.
fn in_parallel(suites: &[&Suite<'_>], run: impl Fn(&Suite<'_>) + Sync) {
    let queue = Mutex::new(suites.iter().copied());
    let next = || queue.lock().expect("no panic while held").next();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| std::iter::from_fn(next).for_each(&run));
        }
    });
}

/// Takes mounts, namespaces and other users away from the programs that this thread starts. So a test of the first level
/// that needs root also fails for root, as in CI.
fn drop_privileges() {
    for capability in [
        CapabilitySet::SYS_ADMIN,
        CapabilitySet::CHOWN,
        CapabilitySet::SETUID,
    ] {
        // This fails for an ordinary user, who has none of them.
        let _ = remove_capability_from_bounding_set(capability);
    }
}

/// Tests the examples in the documentation of all crates.
fn examples(root: &Path) -> Result<()> {
    let output = cargo(root)
        .args(["test", "--doc", "--quiet", WORKSPACE])
        .output()
        .context("running cargo")?;
    let printed = [output.stdout, output.stderr].concat();
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&printed)
    );
    Ok(())
}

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
