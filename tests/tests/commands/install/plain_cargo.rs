//! Plain Cargo in a fresh clone: as an ordinary user, without a network, on a machine that has only what Rust needs.

use std::path::PathBuf;
use std::{env, fs};

use anyhow::{Context, Result};
use arcus_lab::CleanMachine;
use arcus_tests::{root, stage};

use super::{BUILD, LIMIT, REPOSITORY, kept, outside_of_cargo, run, snapshot};

/// Runs its arguments as the user `nobody`, with Ubuntu's umask. Only the clean machine's `/root` is opened, for the Rust
/// toolchain below it. The user gets a copy of the crates, because some have files that only their owner can read.
const AS_USER: &str = r#"set -e
chmod 755 /root
mkdir -p "$HOME/.cargo"
find "$CARGO_HOME" -maxdepth 1 '(' -name registry -o -name config.toml ')' -exec cp -a -t "$HOME/.cargo" {} +
chown -R 65534:65534 "$HOME"
umask 002
CARGO_HOME=$HOME/.cargo exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@""#;

#[test]
#[ignore = "needs root and time: cargo xtask test --long installation"]
fn builds_a_complete_arcus_and_passes_the_tests_without_root() -> Result<()> {
    let machine = CleanMachine::for_rust(&mut |line| eprintln!("{line}"))?;
    let (repository, clone) = (kept()?.join(REPOSITORY), kept()?.join("clone"));
    snapshot(&repository)?;
    let _ = fs::remove_dir_all(&clone);
    run(
        outside_of_cargo("git")
            .arg("clone")
            .args([&repository, &clone]),
        LIMIT,
    )?;
    run(
        outside_of_cargo("chown")
            .args(["-R", "65534:65534"])
            .arg(&clone),
        LIMIT,
    )?;
    run(
        outside_of_cargo("cargo").arg("fetch").current_dir(root()),
        LIMIT,
    )?;
    let homes = ["CARGO_HOME", "RUSTUP_HOME"];
    let [crates, toolchain] = homes.map(|name| env::var_os(name).map(PathBuf::from).context(name));
    let (crates, toolchain) = (crates?, toolchain?);
    let cargo = |words: &[&str]| {
        let mut command = machine.command(&[&clone, &crates, &toolchain], "sh");
        command
            .args(["-c", AS_USER, "sh", "cargo"])
            .args(words)
            .current_dir(&clone)
            .env_clear()
            .envs(homes.into_iter().zip([&crates, &toolchain]))
            .envs([("HOME", "/tmp/home"), ("CARGO_NET_OFFLINE", "true")])
            .env(
                "PATH",
                format!("{}/bin:/usr/bin:/usr/sbin", crates.display()),
            );
        run(&mut command, BUILD)
    };
    stage("cargo build", || {
        cargo(&["build"])?.never_says("warning:").map(drop)
    })?;
    stage("cargo run", || {
        cargo(&["run", "--", "validate", "examples/kubernetes/cluster.yaml"]).map(drop)
    })?;
    // Tests there require all plugins and the agent.
    stage("cargo test --workspace", || {
        cargo(&["test", "--workspace", "--no-fail-fast"])?
            .says("ignored, needs root")
            .map(drop)
    })?;
    Ok(fs::remove_dir_all(&clone)?)
}
