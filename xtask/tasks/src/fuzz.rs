//! `cargo xtask fuzz`: runs the tests in modules named `fuzz` for a longer time, with new random input (see
//! `tests/fuzz`).

use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, bail};

use crate::test::{self, Level, Program};

/// The variable that `tests/fuzz` reads.
const SECONDS: &str = "ARCUS_FUZZ_SECONDS";

/// Runs the tests one after another, even if one fails.
pub fn fuzz(root: &Path, minutes: u32, words: &[String]) -> Result<()> {
    crate::build::arcus(root)?;
    let mut all = Vec::new();
    for suite in test::build(root)? {
        let names = names(&suite, words)?;
        all.extend(
            names
                .into_iter()
                .map(|name| (suite.to_string(), name, suite.command())),
        );
    }
    if all.is_empty() {
        bail!("no test matches");
    }
    let seconds = f64::from(minutes) * 60.0 / all.len() as f64;
    eprintln!("{} tests, {seconds:.0} s each", all.len());
    let mut failed = Vec::new();
    for (suite, name, mut program) in all {
        eprintln!("{suite}: {name}");
        let ended = program
            .args(["--quiet", "--include-ignored", "--exact", &name])
            .env(SECONDS, seconds.to_string())
            .stdout(Stdio::piped())
            .output()
            .with_context(|| name.clone())?;
        if !ended.status.success() {
            eprintln!(
                "{}{}",
                String::from_utf8_lossy(&ended.stdout),
                String::from_utf8_lossy(&ended.stderr)
            );
            failed.push(format!("{suite}: {name}"));
        }
    }
    if failed.is_empty() {
        Ok(())
    } else {
        bail!("these tests failed:\n  {}", failed.join("\n  "))
    }
}

/// The names of the fuzz tests of a suite.
fn names(suite: &Program, words: &[String]) -> Result<Vec<String>> {
    // Those with real shells need root.
    let is_root = arcus_lab::ensure_root().is_ok();
    let tests = suite.tests()?.into_iter();
    let names =
        tests.filter_map(|(name, level)| (is_root || level == Level::First).then_some(name));
    let is_meant = |name: &String| name.starts_with("fuzz::") || name.contains("::fuzz::");
    let is_wanted = |name: &String| {
        words.is_empty()
            || words.iter().any(|word| {
                name.contains(word.as_str()) || suite.to_string().contains(word.as_str())
            })
    };
    Ok(names.filter(is_meant).filter(is_wanted).collect())
}
