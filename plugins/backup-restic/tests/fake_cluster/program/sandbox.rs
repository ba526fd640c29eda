//! Runs programs with private, temporary folders at the program's fixed paths, and without a network.
//! In its user namespace, a test has no privileges on this machine.

use arcus_sdk::prelude::*;
use std::cell::Cell;
use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Stdio};

const PATH: &str = "/usr/local/aged:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin";
const DEADLINE_S: &str = "120";

thread_local! {
    static KEEPS_ROOT: Cell<bool> = const { Cell::new(false) };
}

/// For a test that mounts ext4, or gives files to other users.
pub fn keep_root() {
    KEEPS_ROOT.set(true);
}

fn unless_root(options: &'static [&'static str]) -> &'static [&'static str] {
    if KEEPS_ROOT.get() { &[] } else { options }
}

/// The process that keeps the namespaces. It ends with its input, so also if the tests are killed.
pub struct Sandbox(Child);

impl Sandbox {
    pub fn new() -> Self {
        const HELP: &str =
            "this test needs namespaces and restic; run it with `cargo xtask test --lab`";
        let hold = r#"timeout "$1" sh -c "$0" 2>&1 && echo ready && exec cat >/dev/null"#;
        let process = Command::new("unshare")
            .args(unless_root(&["--map-root-user"]))
            .args(["--mount", "--net", "sh", "-c", hold])
            .args([include_str!("sandbox.sh"), DEADLINE_S])
            .env("PATH", PATH)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut sandbox = Self(process.expect(HELP));
        let mut printed = String::new();
        let stdout = sandbox.0.stdout.as_mut().unwrap();
        stdout.read_to_string(&mut printed).unwrap();
        assert!(printed == "ready\n", "{HELP}: {printed}");
        sandbox
    }

    pub fn run(&self, argv: &[impl AsRef<std::ffi::OsStr>], stdin: &[u8]) -> Output {
        let mut process = Command::new("timeout")
            .args(["--signal=KILL", DEADLINE_S, "nsenter", "--mount", "--net"])
            .args(unless_root(&["--user", "--preserve-credentials"]))
            .arg(format!("--target={}", self.0.id()))
            .args(argv)
            .env_clear()
            .env("PATH", PATH)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        process.stdin.take().unwrap().write_all(stdin).unwrap();
        let output = process.wait_with_output().unwrap();
        Output {
            status: output.status.code().expect("killed at the deadline"),
            stdout: output.stdout,
            stderr: output.stderr,
            truncated: false,
        }
    }

    /// Runs shell commands that must succeed. Returns their output.
    pub fn pipe(&self, commands: &str, stdin: &[u8]) -> Vec<u8> {
        let output = self.run(&["sh", "-ec", commands], stdin);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status == 0, "`{commands}` failed: {error}");
        output.stdout
    }

    pub fn write(&self, path: &str, mode: u32, content: &[u8]) {
        self.pipe(
            &format!("install -D -m {mode:o} /dev/stdin '{path}'"),
            content,
        );
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // This closes its input.
        let _ = self.0.wait();
    }
}
