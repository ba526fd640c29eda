//! Builds the agent. It has its own libraries and flags, so no other build selects its package.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::build::{cargo, run, target};

#[path = "../../../host/plugin/embedded/build/agent.rs"]
mod recipe;

/// A command of cargo for the agent, such as `build` or `test`. Also returns where the program will be.
pub fn command(root: &Path, verb: &str, triple: &str) -> (Command, PathBuf) {
    let mut cargo = cargo(root);
    let program = recipe::configure(cargo.arg(verb), triple, &target(root).join("agent"));
    (cargo, program)
}

/// Builds it into `target/agents`, where builds of `arcus` find it. `prepare` can add a linker.
pub fn build(root: &Path, triple: &str, prepare: impl FnOnce(&mut Command)) -> Result<()> {
    eprintln!("xtask: building the agent (about 3 minutes the first time)");
    let name = recipe::artifact(triple).context("the agent does not run on this target")?;
    let (mut cargo, program) = command(root, "build", triple);
    prepare(&mut cargo);
    run(&mut cargo)?;
    let folder = root.join("target/agents");
    let bytes = fs::read(&program).with_context(|| program.display().to_string())?;
    // A new time would link `arcus` again.
    if fs::read(folder.join(name)).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(name), bytes).with_context(|| folder.display().to_string())
}
