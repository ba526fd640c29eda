//! Tests of the build script. `tests/tests/commands/install.rs` runs all of it, in `cargo install`.

#[path = "../build/agent.rs"]
mod agent;
#[path = "../build/nested.rs"]
mod nested;
#[path = "../build/stale.rs"]
mod stale;

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn rustc() -> PathBuf {
    Path::new(env!("CARGO")).with_file_name("rustc")
}

fn environment(variables: &[(&str, &str)]) -> nested::Environment {
    variables
        .iter()
        .map(|&(name, value)| (name.into(), value.into()))
        .collect()
}

#[test]
fn missing_target_is_reported_with_the_command_that_adds_it() {
    let empty = tempfile::tempdir().unwrap();
    for (toolchain, command) in [
        (None, "`rustup target add wasm32-unknown-unknown`"),
        (
            Some("1.95.0"),
            "`rustup target add wasm32-unknown-unknown --toolchain 1.95.0`",
        ),
    ] {
        let mut without = Command::new(rustc());
        without.arg("--sysroot").arg(empty.path());
        let message = nested::require_target(without, toolchain).unwrap_err();
        assert!(message.contains(command), "{message}");
    }
    assert_eq!(nested::require_target(Command::new(rustc()), None), Ok(()));
}

#[test]
fn nothing_is_built_without_the_target() {
    let out = tempfile::tempdir().unwrap();
    // `true` names no folder with a standard library.
    let outer = environment(&[("RUSTC", "true"), ("CARGO", "false"), ("HOST", "any")]);
    let message = nested::build(out.path(), out.path(), out.path(), &outer).unwrap_err();
    assert!(message.contains("rustup target add"), "{message}");
}

#[test]
fn second_cargo_inherits_no_flags_wrappers_or_folders() {
    let kept = [
        ("CARGO_HOME", "kept"),
        ("CARGO_NET_OFFLINE", "kept"),
        ("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER", "kept"),
        ("RUSTC", "kept"),
    ];
    let mut outer = environment(&kept);
    for name in [
        "CARGO_BUILD_BUILD_DIR",
        "CARGO_BUILD_TARGET",
        "CARGO_ENCODED_RUSTFLAGS",
        "CARGO_PROFILE_RELEASE_OVERFLOW_CHECKS",
        "CARGO_TARGET_DIR",
        "RUSTC_WORKSPACE_WRAPPER",
        "RUSTC_WRAPPER",
        "RUSTFLAGS",
    ] {
        outer.insert(name.into(), "outer".into());
    }
    let printed = nested::command(OsStr::new("/usr/bin/env"), Path::new("/own"), &outer)
        .output()
        .unwrap();
    let printed = String::from_utf8(printed.stdout).unwrap();
    assert!(!printed.contains("outer"), "{printed}");
    assert!(!printed.contains("WORKSPACE_WRAPPER"), "{printed}");
    assert_eq!(printed.matches("=kept").count(), kept.len(), "{printed}");
    assert!(printed.contains("CARGO_BUILD_BUILD_DIR=/own"), "{printed}");
}

#[test]
fn build_folder_of_another_commit_is_refused() {
    let [out, first, second, moved] = [(); 4].map(|()| tempfile::tempdir().unwrap());
    for checkout in [&first, &second] {
        fs::write(checkout.path().join(".cargo-ok"), "").unwrap();
    }
    let build = |root: &tempfile::TempDir| stale::require_same_checkout(root.path(), out.path());
    assert_eq!(build(&first), Ok(()));
    for _ in 0..2 {
        assert!(build(&second).unwrap_err().contains("--target-dir"));
    }
    assert_eq!(build(&first), Ok(()));
    // In a developer's folder, cargo notices changes itself.
    assert_eq!(build(&moved), Ok(()));
}

#[test]
fn only_linux_on_two_processors_gets_an_agent() {
    assert_eq!(
        agent::artifact("aarch64-unknown-linux-musl"),
        Some("agent-arm64")
    );
    assert_eq!(
        agent::artifact("x86_64-unknown-linux-gnu"),
        Some("agent-amd64")
    );
    let outer = environment(&[("TARGET", "aarch64-apple-darwin")]);
    assert_eq!(
        nested::agent(Path::new("/"), Path::new("/"), &outer),
        Ok(None)
    );
}
