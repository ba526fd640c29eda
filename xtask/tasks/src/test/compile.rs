//! Builds the programs with tests.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::Suite;
use crate::build::{HOST, WORKSPACE, cargo};

/// Builds the plugins, `arcus` and the tests. With `lints`, a warning of Clippy is an error.
pub fn build(root: &Path, words: &[String], lints: bool) -> Result<Vec<Suite>> {
    crate::build::embedded(root)?;
    eprintln!("xtask: building the tests (about 4 minutes the first time)");
    let mut cargo = cargo(root);
    cargo.args(["test", "--no-run"]).args(WORKSPACE);
    // The lints need all code.
    let named = named(root, if lints { &[] } else { words })?;
    if !named.is_empty() {
        cargo.args(["--bin", "arcus"]);
    }
    for name in &named {
        cargo.args(["--test", name]);
    }
    let mut suites = compile(cargo, lints)?;
    if named.is_empty() {
        let (mut agent, _) = crate::agent::command(root, "test", HOST);
        // Its libraries are built already. Optimising the tests would take minutes, on one processor.
        let unoptimised = "profile.agent.package.arcus-agent.opt-level=0";
        agent.args(["--no-run", "--config", unoptimised]);
        suites.extend(compile(agent, lints)?);
    }
    Ok(suites)
}

/// With `lints`, cargo compiles our crates with Clippy, which is rustc with more lints. `cargo clippy` cannot use the
/// libraries of a build, and would compile all of them again.
pub fn choose_compiler(cargo: &mut Command, lints: bool) -> &mut Command {
    cargo.envs(lints.then_some(("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")))
}

/// Runs `cargo test --no-run`, and returns what it has built.
fn compile(mut cargo: Command, lints: bool) -> Result<Vec<Suite>> {
    // Only the first format lets this program see the warnings.
    let format = match lints {
        true => "json",
        false => "json-render-diagnostics",
    };
    choose_compiler(&mut cargo, lints)
        .args(["--message-format", format])
        .stdout(Stdio::piped());
    let mut child = cargo.spawn().context("running cargo")?;
    let (mut suites, mut warnings) = (Vec::new(), 0);
    for line in BufReader::new(child.stdout.take().expect("it is piped")).lines() {
        let message: Value =
            serde_json::from_str(&line?).context("cargo printed something that is not JSON")?;
        suites.extend(suite(&message));
        if let Some(text) = message["message"]["rendered"].as_str() {
            eprint!("{text}");
            warnings += 1;
        }
    }
    let status = child.wait()?;
    if !status.success() {
        bail!("`cargo test --no-run` ended with {status}");
    }
    ensure!(
        warnings == 0,
        "Clippy printed {warnings} warnings; `cargo xtask check` shows them again"
    );
    if suites.is_empty() {
        bail!("cargo built no tests");
    }
    Ok(suites)
}

/// The integration tests to build: those named by `words` if all words are complete names. Empty: all.
fn named(root: &Path, words: &[String]) -> Result<BTreeSet<String>> {
    let metadata = cargo(root)
        .args(["metadata", "--format-version", "1", "--no-deps"])
        .output()
        .context("running cargo metadata")?;
    let metadata: Value = serde_json::from_slice(&metadata.stdout).context("cargo metadata")?;
    let all = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let known: BTreeSet<String> = all(&metadata["packages"])
        .iter()
        .flat_map(|package| all(&package["targets"]))
        .filter(|target| target["kind"][0] == "test")
        .filter_map(|target| target["name"].as_str().map(str::to_owned))
        .collect();
    let names: BTreeSet<String> = words.iter().cloned().collect();
    Ok(if names.is_subset(&known) {
        names
    } else {
        BTreeSet::new()
    })
}

/// Reads a suite from a message of cargo:
/// <https://doc.rust-lang.org/cargo/reference/external-tools.html#artifact-messages>.
fn suite(message: &Value) -> Option<Suite> {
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
    Some(Suite {
        package,
        name: message["target"]["name"].as_str()?.into(),
        folder,
        program: message["executable"].as_str()?.into(),
    })
}
