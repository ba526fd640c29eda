//! `bench plugins`: builds `xtask/figures` with the same features as `arcus`, and runs it.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::report::Machine;
use crate::build::{HOST, run};

/// Builds and runs the benchmark.
pub fn plugins(root: &Path, release: bool) -> Result<()> {
    let target = crate::build::target(root);
    let folder = target.join("bench");
    fs::create_dir_all(&folder)?;
    crate::build::plugins(root, HOST, &[])?;
    let component = folder.join("storage-bench.wasm");
    crate::build::component(root, &root.join("tests/bench-plugin"), &component)?;
    let mut cargo = crate::build::cargo(root);
    if release {
        cargo = crate::build::release_build(root);
    } else {
        cargo.arg("build");
    }
    cargo.args([
        "--package",
        "arcus",
        "--package",
        "arcus-figures",
        "--bin",
        "arcus-figures",
    ]);
    run(&mut cargo)?;
    println!(
        "{}{}\n",
        Machine::now().line(),
        if release { "" } else { " - DEBUG BUILD" }
    );
    run(Command::new(
        target
            .join(if release { "release" } else { "debug" })
            .join("arcus-figures"),
    )
    .args([&folder, &component]))?;
    eprintln!(
        "bench: figures in {}",
        folder.join("plugins.json").display()
    );
    Ok(())
}
