//! `cargo xtask check`: all checks that need neither root nor nodes.

mod dependencies;
mod layers;
mod licences;
mod links;
mod messages;
mod plugin_names;
mod programs;
mod syncs;
mod venv;
mod words;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, bail};

use crate::build::{cargo, has_lints, run};
use crate::test;

/// A check, with its name.
type Check = (&'static str, fn(&Path) -> Result<()>);

/// Fast checks first, and the lints last.
const CHECKS: [Check; 14] = [
    ("format", format),
    ("links", |root| none(&links::check(root)?)),
    ("words", |root| none(&words::check(root)?)),
    ("messages", |root| none(&messages::check(root)?)),
    ("layers", |root| none(&layers::check(root)?)),
    ("plugin names", |root| none(&plugin_names::check(root)?)),
    ("test programs", |root| none(&programs::check(root)?)),
    ("planted bugs", crate::simulation::check),
    ("scripts", scripts),
    ("syncs", |root| none(&syncs::check(root)?)),
    ("Python", python),
    ("dependencies", dependencies::check),
    ("generated files", |root| crate::build::contract(root, true)),
    ("lints", lints),
];

/// Runs all checks, even if one fails.
pub fn check(root: &Path) -> Result<()> {
    eprintln!("xtask: checking the code (2 minutes; about 6 the first time)");
    let mut failed = Vec::new();
    for (name, check) in CHECKS {
        eprintln!("\n== {name}");
        let begun = Instant::now();
        if let Err(error) = check(root) {
            eprintln!("{error:#}");
            failed.push(name);
        }
        eprintln!("   {:.1} s", begun.elapsed().as_secs_f32());
    }
    if failed.is_empty() {
        Ok(())
    } else {
        bail!("these checks failed: {}", failed.join(", "))
    }
}

/// Fails if there are findings.
fn none(findings: &[String]) -> Result<()> {
    if findings.is_empty() {
        Ok(())
    } else {
        bail!("{}", findings.join("\n"))
    }
}

fn format(root: &Path) -> Result<()> {
    run(cargo(root).args(["fmt", "--all", "--check"])).context("run `cargo fmt --all`")
}

fn lints(root: &Path) -> Result<()> {
    // Cargo repeats the warnings of the build, and compiles nothing twice.
    if has_lints() {
        return test::build(root).map(drop);
    }
    run(cargo(root).args([
        "clippy",
        "--workspace",
        "--all-targets",
        "--quiet",
        "--",
        "--deny",
        "warnings",
    ]))
}

/// Runs ShellCheck on all shell scripts in the repository.
fn scripts(root: &Path) -> Result<()> {
    if arcus_lab::ensure_root().is_ok() {
        arcus_lab::install(&["shellcheck", "python3-venv"], &mut |line| {
            eprintln!("{line}")
        })?;
    }
    // The scripts of releases never change.
    let scripts = files(root, &[":!*/arcus-backup.sh"])?
        .into_iter()
        .filter(|path| is_script(&root.join(path)));
    let mut shellcheck = Command::new("shellcheck");
    shellcheck.current_dir(root).args(scripts);
    run(&mut shellcheck).context("run ShellCheck; install it with `apt-get install shellcheck`")
}

/// Runs ruff and mypy on the Python files, except those that are older than this check.
fn python(root: &Path) -> Result<()> {
    let mut paths = files(root, &["*.py"])?;
    paths.retain(|path| !path.starts_with("tests/standins/lib/"));
    let tools = venv::ensure(
        &root.join("target/python"),
        &["ruff==0.17.8", "mypy==2.5.0"],
    )?;
    for (tool, words) in [
        ("ruff", ["check", "--no-cache"]),
        ("mypy", ["--strict", "--cache-dir=/dev/null"]),
    ] {
        run(Command::new(tools.join("bin").join(tool))
            .current_dir(root)
            .args(words)
            .args(&paths))?;
    }
    Ok(())
}

fn is_script(path: &Path) -> bool {
    if path.extension().is_some_and(|extension| extension == "sh") {
        return true;
    }
    let text = fs::read(path).unwrap_or_default();
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    line.starts_with(b"#!") && line.ends_with(b"sh")
}

/// The files that `git ls-files` lists with these options. Without options: all tracked ones.
fn files(root: &Path, options: &[&str]) -> Result<Vec<String>> {
    let output = Command::new("git")
        .current_dir(root)
        .args(["ls-files", "-z"])
        .args(options)
        .output()
        .context("running git")?;
    if !output.status.success() {
        bail!("git ls-files: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8_lossy(&output.stdout)
        .split_terminator('\0')
        .map(str::to_owned)
        .collect())
}
