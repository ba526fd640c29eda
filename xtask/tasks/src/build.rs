//! Builds the plugins, the binary that embeds them, and the programs that other tasks run.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

/// The target triple of this machine.
pub const HOST: &str = if cfg!(target_arch = "aarch64") {
    "aarch64-unknown-linux-gnu"
} else {
    "x86_64-unknown-linux-gnu"
};

/// Selects all packages. With fewer, cargo would build shared dependencies again with other features.
pub const WORKSPACE: &str = "--workspace";

/// Whether Clippy compiles our crates, as in CI and `cargo xtask test --check`. Clippy is rustc with more lints.
/// `cargo clippy` cannot use the libraries of a build, and would compile all of them again.
pub fn has_lints() -> bool {
    std::env::var_os("ARCUS_LINTS").is_some()
}

/// A command of the cargo that started this task, in the workspace. It embeds the plugins that [`plugins`] has built.
pub fn cargo(root: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.envs(has_lints().then_some(("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")));
    cargo.current_dir(root).env("ARCUS_PREBUILT_PLUGINS", "1");
    cargo
}

/// `cargo build --release` with the plugins in `target/plugins`. Call [`plugins`] first.
pub fn release_build(root: &Path) -> Command {
    let mut cargo = cargo(root);
    cargo.args(["build", "--release"]);
    cargo
}

/// Cargo's target folder.
pub fn target(root: &Path) -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from)
}

/// Builds the plugins, the agent and `arcus`. Returns the path of `arcus`.
pub fn build(root: &Path, release: bool) -> Result<PathBuf> {
    if !release {
        return arcus(root);
    }
    // Together, because each leaves a processor idle at times.
    std::thread::scope(|scope| {
        let agent = scope.spawn(|| crate::agent::build(root, HOST, |_| {}));
        plugins(root, HOST, &[])?;
        agent.join().expect("building does not panic")
    })?;
    eprintln!("xtask: building arcus for release (about 10 minutes the first time)");
    run(release_build(root).args(["--package", "arcus"]))?;
    Ok(target(root).join("release/arcus"))
}

/// The debug build, with all plugins and the agent.
pub fn arcus(root: &Path) -> Result<PathBuf> {
    program(root, "arcus-agent")?;
    crate::agent::take_debug_build(root)?;
    plugins(root, HOST, &[])?;
    eprintln!("xtask: building arcus (about 3 minutes the first time)");
    program(root, "arcus")
}

/// Builds the named plugins, or all, for binaries of an architecture.
pub fn plugins(root: &Path, machine: &str, names: &[String]) -> Result<()> {
    eprintln!("xtask: building the plugins (3 to 9 minutes the first time)");
    let builder = if machine.starts_with(std::env::consts::ARCH) {
        program(root, "arcus-build-plugins")?
    } else {
        // Needs the compiler for the other architecture, which takes minutes to build.
        run(cargo(root).args(["build", "--package=arcus-build-plugins", "--features=arm64"]))?;
        target(root).join("debug/arcus-build-plugins")
    };
    let mut builder = Command::new(builder);
    run(builder.args(["embedded", "--target", machine]).args(names))
}

/// Builds a plugin that is not embedded.
pub fn component(root: &Path, folder: &Path, out: &Path) -> Result<()> {
    let mut builder = Command::new(program(root, "arcus-build-plugins")?);
    run(builder.arg("component").arg(folder).arg(out))
}

/// Writes the files that are generated from `wit/`, or checks that they are up to date.
pub fn contract(root: &Path, check: bool) -> Result<()> {
    let mut generator = Command::new(program(root, "arcus-generate-contract")?);
    run(generator.args(check.then_some("--check")))
}

/// Builds a program of the workspace and returns its path.
pub fn program(root: &Path, name: &str) -> Result<PathBuf> {
    run(cargo(root).args(["build", WORKSPACE, "--bin", name]))?;
    Ok(target(root).join("debug").join(name))
}

/// Runs a command. Fails with its name if it fails.
pub fn run(command: &mut Command) -> Result<()> {
    let name = [command.get_program()]
        .into_iter()
        .chain(command.get_args())
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ");
    let status = command.status().with_context(|| name.clone())?;
    if !status.success() {
        bail!("`{name}` failed with {status}");
    }
    Ok(())
}
