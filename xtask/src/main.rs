//! `cargo xtask`: builds the task runner (`xtask/tasks`) and starts it with the same arguments.

mod machine;

use std::env;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// Removes cargo's variables about this package. Otherwise build scripts that read them would run again.
fn clear(command: &mut Command) {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
}

fn main() -> ExitCode {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let target = env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
    let tasks = target.join("debug/arcus-tasks");
    let words: Vec<_> = env::args_os().skip(1).collect();
    let is_task = |name: &str| words.first().is_some_and(|it| it == name);
    let has = |option: &str| words.iter().any(|it| it == option);

    let is_help = has("--help") || has("-h");
    if !is_help && (is_task("demo") || is_task("test") && has("--lab")) {
        let missing = machine::missing(&target).join("\n  ");
        if !missing.is_empty() {
            eprintln!("error: this machine cannot run the nodes; it lacks:\n  {missing}");
            return ExitCode::FAILURE;
        }
    }
    if !is_help && is_task("demo") {
        eprintln!(
            "xtask: with two slow processors, the first build takes about 20 minutes, and the demo then takes 8"
        );
    }

    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Select all packages, so that shared dependencies have the same features as in every other build.
    cargo
        .current_dir(&root)
        .args(["build", "--workspace", "--bin", "arcus-tasks"]);
    // With one compiler from the start, each of our crates is built once.
    let lints = env::var_os("ARCUS_LINTS").is_some() || is_task("test") && has("--check");
    cargo.envs(lints.then_some(("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")));
    if tasks.exists() {
        cargo.arg("--quiet");
        std::thread::spawn(|| {
            std::thread::sleep(Duration::from_secs(3));
            eprintln!("xtask: building the task runner, because its code has changed");
        });
    } else {
        eprintln!(
            "xtask: building the task runner and the libraries that it shares with Arcus (once, 5 to 10 minutes)"
        );
        // Most tasks need these next. They keep the other processors busy while Cranelift compiles on one.
        cargo.args(["--bin", "arcus-build-plugins", "--bin", "arcus-agent"]);
    }
    clear(&mut cargo);
    match cargo.status() {
        Ok(status) if status.success() => {}
        Ok(_) => return ExitCode::FAILURE,
        Err(error) => {
            eprintln!("xtask: cannot run cargo: {error}");
            return ExitCode::FAILURE;
        }
    }

    let mut tasks_command = Command::new(&tasks);
    clear(&mut tasks_command);
    tasks_command.envs(lints.then_some(("ARCUS_LINTS", "1")));
    let error = tasks_command.args(words).exec();
    eprintln!("xtask: cannot run {}: {error}", tasks.display());
    ExitCode::FAILURE
}
