//! Puts the agent into `target/agents`, where builds of `arcus` find it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::build::{HOST, cargo, run, target};

#[path = "../../../host/plugin/embedded/build/agent.rs"]
mod recipe;

/// Takes the debug build of the workspace. That agent is neither optimised nor static, and so needs no libraries of its
/// own.
pub fn take_debug_build(root: &Path) -> Result<()> {
    publish(root, HOST, &target(root).join("debug/arcus-agent"))
}

/// Builds the agent of a release. `prepare` can add a linker.
pub fn build(root: &Path, triple: &str, prepare: impl FnOnce(&mut Command)) -> Result<()> {
    eprintln!("xtask: building the agent (about 3 minutes the first time)");
    let mut cargo = cargo(root);
    let program = recipe::configure(cargo.arg("build"), triple, &target(root).join("agent"));
    prepare(&mut cargo);
    run(&mut cargo)?;
    publish(root, triple, &program)
}

fn publish(root: &Path, triple: &str, program: &Path) -> Result<()> {
    let name = recipe::artifact(triple).context("the agent does not run on this target")?;
    let folder = root.join("target/agents");
    let bytes = fs::read(program).with_context(|| program.display().to_string())?;
    // A new time would link `arcus` again.
    if fs::read(folder.join(name)).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(name), bytes).with_context(|| folder.display().to_string())
}
