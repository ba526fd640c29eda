//! Shared code of the scenarios in `tests/`: a lab, and operators who use the built binary.

mod apart;
mod checkout;
mod component;
pub mod firewalls;
pub mod offline;
mod outside;
pub mod page;
mod picture;
mod power;
mod registry;
mod relaxed;
mod scenes;
mod sshd;
mod stages;
pub mod uml;

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use arcus_lab::{Base, NodeSpec, Options, World, nodes_of};

pub use apart::Apart;
pub use arcus_lab::{Ended, Running, errors, root};
pub use checkout::{Checkout, approved};
pub use component::with_manifest;
pub use outside::outside;
pub use picture::{Allowed, Difference, Picture, unexplained};
pub use power::Power;
pub use registry::registry_is_at;
pub use relaxed::relaxed;
pub use scenes::Scenes;
pub use sshd::{Sshd, free_port, new_key};
pub use stages::{stage, staged};

/// The binary under test with its embedded plugins, built by `cargo xtask build` and `cargo xtask test`.
///
/// # Errors
/// If it has not been built.
pub fn arcus() -> Result<PathBuf> {
    built("arcus")
}

/// Cargo's target folder.
#[must_use]
pub fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

fn built(program: &str) -> Result<PathBuf> {
    let program = target().join("debug").join(program);
    ensure!(
        program.exists(),
        "{} does not exist; run `cargo xtask build`",
        program.display()
    );
    Ok(program)
}

/// Builds a plugin that is not embedded, as a third party does, and returns the component.
///
/// # Errors
/// If the build fails.
pub fn component(folder: &str) -> Result<PathBuf> {
    let out = root()
        .join("target/tests")
        .join(folder.replace('/', "-"))
        .with_extension("wasm");
    std::fs::create_dir_all(out.parent().context("no folder")?)?;
    let mut builder = std::process::Command::new(built("arcus-build-plugins")?);
    builder.arg("component").arg(root().join(folder)).arg(&out);
    Running::start(format!("building {folder}"), &mut builder)?
        .built()?
        .code(0)?;
    Ok(out)
}

/// The cluster file of the demo and of most scenarios.
#[must_use]
pub fn example() -> PathBuf {
    root().join("examples/rainbond-5/ha/cluster.yaml")
}

/// A lab with the bare nodes of the example. The stand-in for the installer runs as fast as possible.
///
/// # Errors
/// If the lab cannot be started.
pub fn ha(configure: impl FnOnce(Options) -> Options) -> Result<World> {
    bare(
        &nodes_of(&example()).context("reading the example")?,
        configure,
    )
}

/// A lab with these bare nodes.
///
/// # Errors
/// If the lab cannot be started.
pub fn bare(nodes: &[NodeSpec], configure: impl FnOnce(Options) -> Options) -> Result<World> {
    let base = Base::ensure_for(nodes, &mut |line| eprintln!("{line}"))?;
    let options = Options::default()
        .knob("version", "5.1\n")
        .knob("init-seconds", "3\n")
        .knob("health-seconds", "1\n");
    World::start(&base, nodes, &configure(options))
}
