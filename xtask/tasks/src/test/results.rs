//! Prints the result of each suite when it ends, and a summary.

use std::sync::Mutex;
use std::time::Instant;

use anyhow::{Result, ensure};

#[derive(Default)]
pub struct Results(Mutex<Ended>);

#[derive(Default)]
struct Ended {
    /// The number of tests in the suites that have passed.
    passed: usize,
    failed: Vec<(String, anyhow::Error)>,
}

impl Results {
    /// Runs a suite with this number of tests.
    pub fn record(&self, name: &str, tests: usize, run: impl FnOnce() -> Result<()>) {
        let begun = Instant::now();
        let result = run();
        let word = if result.is_ok() { "ok" } else { "FAILED" };
        eprintln!("{word:>8}  {name} ({:.1} s)", begun.elapsed().as_secs_f32());
        let mut ended = self.0.lock().expect("no panic while held");
        match result {
            Ok(()) => ended.passed += tests,
            Err(error) => ended.failed.push((name.into(), error)),
        }
    }

    /// Prints the failures last, because a CI system may keep only the end of a log.
    pub fn summary(self) -> Result<()> {
        let Ended { passed, failed } = self.0.into_inner().expect("no panic while held");
        for (name, error) in &failed {
            eprintln!("\n== failed: {name}\n{error:#}");
        }
        let names = Vec::from_iter(failed.into_iter().map(|(name, _)| name));
        ensure!(
            names.is_empty(),
            "these suites failed:\n  {}",
            names.join("\n  ")
        );
        eprintln!("\ntests: {passed} passed, 0 failed");
        Ok(())
    }
}
