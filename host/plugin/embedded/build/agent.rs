//! How the agent is compiled. The build script and `cargo xtask` both have this file.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The name of its artifact, by the processor in a target triple. `None`: there is no agent for this target.
pub fn artifact(target: &str) -> Option<&'static str> {
    match target
        .split('-')
        .next()
        .filter(|_| target.contains("-linux-"))?
    {
        "x86_64" => Some("agent-amd64"),
        "aarch64" => Some("agent-arm64"),
        _ => None,
    }
}

/// Completes a command of cargo, such as `cargo build`, for a static agent. Returns where the program will be.
pub fn configure(cargo: &mut Command, target: &str, folder: &Path) -> PathBuf {
    cargo
        .args(["--package", "arcus-agent", "--profile", "agent"])
        .args(["--target", target, "--target-dir"])
        .arg(folder)
        .env("CARGO_ENCODED_RUSTFLAGS", "-Ctarget-feature=+crt-static");
    folder.join(target).join("agent/arcus-agent")
}
