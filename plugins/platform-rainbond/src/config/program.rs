//! Joins settings and shell scripts to a program for the nodes.

use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Each setting becomes a variable of the scripts.
pub fn join(path: &str, settings: &[(&str, &str)], scripts: &[&str]) -> FileSpec {
    let line =
        |(name, value): &(&str, &str)| format!("{name}='{}'\n", value.replace('\'', r"'\''"));
    let settings: String = settings.iter().map(line).collect();
    let scripts = scripts.join("\n");
    let text = format!("#!/bin/sh\n# Written by Arcus.\n{settings}\n{scripts}");
    file(path).content(text).mode(0o700)
}
