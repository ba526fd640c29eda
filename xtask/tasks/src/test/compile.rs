//! Builds the programs with tests.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::level::Level;
use crate::build::{WORKSPACE, cargo, has_lints};

/// The name of the programs whose tests run nodes of the lab.
const LAB: &str = "lab";

/// A program with tests.
pub struct Program {
    pub package: String,
    /// Cargo's name of the target: `fake` for `tests/fake.rs`, or the crate's name for its unit tests.
    pub name: String,
    pub path: PathBuf,
    folder: PathBuf,
}

/// Builds tests. Call [`crate::build::arcus`] first.
pub fn build(root: &Path) -> Result<Vec<Program>> {
    eprintln!("xtask: building the tests (about 6 minutes the first time)");
    let mut cargo = cargo(root);
    cargo.args(["test", "--no-run"]).arg(WORKSPACE);
    compile(cargo)
}

/// Runs `cargo test --no-run`, and returns what it has built. With lints, a warning is an error.
fn compile(mut cargo: Command) -> Result<Vec<Program>> {
    // Only the first format lets this program see the warnings.
    let format = match has_lints() {
        true => "json",
        false => "json-render-diagnostics",
    };
    cargo.args(["--message-format", format]);
    let mut child = cargo
        .stdout(Stdio::piped())
        .spawn()
        .context("running cargo")?;
    let (mut programs, mut warnings) = (Vec::new(), 0);
    for line in BufReader::new(child.stdout.take().expect("it is piped")).lines() {
        let message: Value =
            serde_json::from_str(&line?).context("cargo printed something that is not JSON")?;
        programs.extend(program(&message));
        if let Some(text) = message["message"]["rendered"].as_str() {
            eprint!("{text}");
            warnings += 1;
        }
    }
    let status = child.wait()?;
    if !status.success() {
        bail!("`cargo test --no-run` ended with {status}");
    }
    ensure!(warnings == 0, "Clippy printed {warnings} warnings");
    ensure!(!programs.is_empty(), "cargo built no tests");
    Ok(programs)
}

/// Reads a program from a message of cargo:
/// <https://doc.rust-lang.org/cargo/reference/external-tools.html#artifact-messages>.
fn program(message: &Value) -> Option<Program> {
    if message["reason"] != "compiler-artifact" || message["profile"]["test"] != true {
        return None;
    }
    let folder = Path::new(message["manifest_path"].as_str()?)
        .parent()?
        .to_owned();
    // `path+file:///folder#name@version`. The name is missing if it is the folder's name.
    let id = message["package_id"].as_str()?.rsplit('#').next()?;
    let package = match id.split_once('@') {
        Some((name, _)) => name.to_owned(),
        None => folder.file_name()?.to_string_lossy().into_owned(),
    };
    Some(Program {
        package,
        name: message["target"]["name"].as_str()?.into(),
        folder,
        path: message["executable"].as_str()?.into(),
    })
}

impl Program {
    pub fn uses_lab(&self) -> bool {
        self.name == LAB
    }

    /// A command that runs the tests in the folder and environment that cargo would use.
    pub fn command(&self) -> Command {
        self.with_environment(Command::new(&self.path))
    }

    pub fn with_environment(&self, mut command: Command) -> Command {
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder);
        command
    }

    /// The names of its tests, each with its level.
    pub fn tests(&self) -> Result<BTreeMap<String, Level>> {
        let mut tests =
            BTreeMap::from_iter(self.list(&[])?.into_iter().map(|it| (it, Level::First)));
        let ignored = self.list(&["--ignored"])?;
        if ignored.is_empty() {
            return Ok(tests);
        }
        // A list has no reasons. A run prints them, and skips these tests.
        let printed = self.output(self.command().arg("--exact").args(&ignored))?;
        for name in ignored {
            let start = format!("test {name} ... ignored, ");
            let reason = printed.lines().find_map(|line| line.strip_prefix(&start));
            let level = Level::of_ignored(reason.unwrap_or_default())
                .with_context(|| format!("{self}: {name}"))?;
            tests.insert(name, level);
        }
        Ok(tests)
    }

    fn list(&self, options: &[&str]) -> Result<Vec<String>> {
        let text = self.output(
            self.command()
                .args(["--list", "--format", "terse"])
                .args(options),
        )?;
        let names = text.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }

    fn output(&self, command: &mut Command) -> Result<String> {
        let output = command.output().with_context(|| self.to_string())?;
        ensure!(output.status.success(), "{self} cannot list its tests");
        Ok(String::from_utf8_lossy(&output.stdout).into())
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.replace('_', "-") == self.package {
            f.write_str(&self.package)
        } else {
            write!(f, "{}: {}", self.package, self.name)
        }
    }
}
