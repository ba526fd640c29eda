//! Sets `ARCUS_LONG_VERSION`: the version, with the commit if the sources are a git checkout.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = commit().map(|commit| format!(" ({commit})"));
    println!(
        "cargo::rustc-env=ARCUS_LONG_VERSION={}{}",
        env!("CARGO_PKG_VERSION"),
        commit.unwrap_or_default()
    );
}

fn commit() -> Option<String> {
    // A checkout changes the first file, and a commit the second.
    for name in ["HEAD", "logs/HEAD"] {
        let path = rev_parse(["--git-path", name])?;
        // For a missing file, cargo would run this script at every build.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(["--short=8", "HEAD"])
}

fn rev_parse(words: [&str; 2]) -> Option<String> {
    let mut git = Command::new("git");
    // Unpacked sources can be inside another repository, whose commit is not ours.
    git.args(["--git-dir=../.git", "rev-parse"]).args(words);
    let output = git.output().ok().filter(|it| it.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
