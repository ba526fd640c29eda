//! `cargo xtask test`: builds the tests, and runs those of CI or named parts of the long ones.

mod compile;
mod parts;
mod queue;
mod suite;

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use arcus_lab::{Base, Folder, System};
pub use compile::{Program, Selection, build};
use queue::{End, Queue};
use suite::{Machine, Wanted};

use crate::build::{WORKSPACE, cargo, run};

/// A test builds a third-party plugin for this target.
const THIRD_PARTY_TARGET: &str = "wasm32-wasip2";
/// How the names of the parts begin that need the folder with real programs.
const REAL: &str = "real-";
/// Priority of the background, as for `nice`.
const LOW_PRIORITY: i32 = 15;

/// Runs the tests of CI, or those whose name contains one of `words`. With `long`, the words name parts of the long
/// tests. `checks`: also runs those of `cargo xtask check`.
pub fn test(root: &Path, words: &[String], long: bool, checks: bool) -> Result<()> {
    if long && words.is_empty() {
        parts::print();
        return Ok(());
    }
    let is_real = |word: &String| word.starts_with(REAL) && parts::named(word).is_some();
    if long && words.iter().any(is_real) {
        Folder::from_env()?;
    }
    let wanted = Wanted { words, long };
    let (with_nodes, ()) = crate::lab::prepare(
        || {
            crate::build::arcus(root)?;
            build(root, Selection::Lab)
        },
        |say| {
            arcus_lab::ensure_packages(say)?;
            let base = Base::ensure(say)?;
            if words.is_empty() {
                base.with(System::Kubernetes, say)?;
            }
            Ok(())
        },
    )?;
    ensure_target(THIRD_PARTY_TARGET)?;
    parts::check(&suite::long_tests(&with_nodes)?)?;

    let begun = Instant::now();
    let queue = Queue::new(suite::all(root, &with_nodes, &wanted, None)?);
    let (mut ends, others) = std::thread::scope(|scope| {
        let background = scope.spawn(|| background(root, &queue, &wanted, checks));
        (
            queue.run(),
            background.join().expect("the background does not panic"),
        )
    });
    ensure!(
        !ends.is_empty() || others.iter().any(|end| end.failure.is_some()),
        "no test has {} in its name; `cargo xtask test --long` lists the parts of the long tests",
        words.join(" or ")
    );
    ends.extend(others);
    // Last, because it changes the sources for a moment.
    if long && words.iter().any(|word| word == parts::SIMULATION) {
        ends.push(End::of("bugs that the simulation must find", || {
            crate::simulation::plant_bugs(root)
        }));
    }
    report(&ends, begun)
}

/// Does what the labs need not wait for: the checks, and the build of the tests without nodes. These join the queue.
/// Then it tests the documentation.
fn background(root: &Path, queue: &Queue, wanted: &Wanted<'_>, checks: bool) -> Vec<End> {
    // On Linux, this affects only this thread, and what it starts. If it fails, the labs only get less time.
    let _ = rustix::process::nice(LOW_PRIORITY);
    let mut ends = Vec::new();
    if checks {
        ends.push(End::of("checks", || crate::check::quick(root)));
    }
    if !wanted.long || parts::needs_other_programs(wanted.words) {
        ends.push(End::of("build the other tests", || {
            let machine = Arc::new(Machine::new(root)?);
            let programs = build(root, Selection::Others)?;
            queue.add(suite::all(root, &programs, wanted, Some(&machine))?);
            Ok(())
        }));
    }
    let has_failed = ends.iter().any(|end| end.failure.is_some());
    // An error in the code should not wait for all labs.
    queue.close(has_failed);
    if wanted.words.is_empty() && !has_failed {
        let mut examples = cargo(root);
        examples.args(["test", "--doc", "--quiet", WORKSPACE]);
        ends.push(End::of("examples in the documentation", || {
            run(&mut examples)
        }));
    }
    ends
}

/// Prints the suites that took longer than ten seconds, and the failures.
fn report(ends: &[End], begun: Instant) -> Result<()> {
    let mut slow: Vec<&End> = ends.iter().filter(|end| end.took.as_secs() >= 10).collect();
    slow.sort_by_key(|end| std::cmp::Reverse(end.took));
    eprintln!("\n== times");
    for end in slow {
        eprintln!("{:>6} s  {}", end.took.as_secs(), end.name);
    }
    eprintln!("{:>6} s  all, after the build", begun.elapsed().as_secs());
    let mut failed = Vec::new();
    // Last, because a CI system may keep only the end of a log.
    for End { name, failure, .. } in ends {
        if let Some(printed) = failure {
            eprintln!("\n== failed: {name}\n{}", printed.trim_end());
            failed.push(name.as_str());
        }
    }
    if failed.is_empty() {
        eprintln!("\n`cargo xtask test --long` lists further tests");
        Ok(())
    } else {
        bail!("these suites failed:\n  {}", failed.join("\n  "))
    }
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
