//! Embeds the plugins, the agent and the sources of the SDK.
//!
//! `cargo xtask` first writes the plugins with their machine code to `target/plugins/`, and the agent to
//! `target/agents/`. For all other builds, such as `cargo build` and `cargo install`, this script builds them.

mod agent;
mod nested;
mod stale;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use sha2::{Digest as _, Sha256};

/// Set by `cargo xtask`: take the plugins and the agent that are in `target/`, and build none.
const PREBUILT: &str = "ARCUS_PREBUILT_PLUGINS";

/// What the agent, the plugins and their builder are made of.
const PLUGIN_SOURCES: [&str; 8] = [
    "Cargo.lock",
    "Cargo.toml",
    "host/agent",
    "host/plugin/component",
    "plugins",
    "sdk",
    "wit",
    "xtask/plugins",
];

/// What a plugin's crate needs of this repository, besides `wit/*.wit`.
const SDK_SOURCES: [&str; 19] = [
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "sdk/Cargo.toml",
    "sdk/queries",
    "sdk/src",
    "sdk/contract/Cargo.toml",
    "sdk/contract/src",
    "sdk/kubernetes/Cargo.toml",
    "sdk/kubernetes/queries",
    "sdk/kubernetes/src",
    "sdk/network/Cargo.toml",
    "sdk/network/queries",
    "sdk/network/src",
    "sdk/plan/Cargo.toml",
    "sdk/plan/src",
    "sdk/settings/Cargo.toml",
    "sdk/settings/src",
    // A test module of `sdk/plan`. `cargo fmt --all` fails without it.
    "tests/odd_lines.rs",
];

fn main() {
    if let Err(message) = embed() {
        for line in message.lines() {
            println!("cargo::error={line}");
        }
    }
}

fn embed() -> Result<(), String> {
    let own = PathBuf::from(variable("CARGO_MANIFEST_DIR"));
    // With a watched path in this crate, cargo runs the script again when the crate is in another folder.
    watch(&own.join("build"));
    let root = own
        .join("../../..")
        .canonicalize()
        .expect("this crate is part of the repository");
    let out = PathBuf::from(variable("OUT_DIR"));
    stale::require_same_checkout(&root, &out)?;
    println!("cargo::rerun-if-env-changed={PREBUILT}");
    let (plugins, agents) = if env::var_os(PREBUILT).is_some() {
        (prebuilt(&root, "plugins"), prebuilt_agents(&root))
    } else {
        for path in PLUGIN_SOURCES {
            watch(&root.join(path));
        }
        // `cargo build`, `cargo check` and Clippy each have their own `OUT_DIR`. In a clone, they share this work.
        let in_clone = variable("PROFILE") == "debug" && out.starts_with(root.join("target"));
        let work = if in_clone { &root.join("target") } else { &out };
        if in_clone {
            add_target();
        }
        let outer = env::vars_os().collect();
        (
            nested::build(&root, work, &out, &outer)?,
            Vec::from_iter(nested::agent(&root, work, &outer)?),
        )
    };
    fs::write(out.join("agents.rs"), agent_list(&agents)).expect("OUT_DIR can be written");
    fs::write(out.join("embedded.rs"), plugin_list(&plugins)).expect("OUT_DIR can be written");
    fs::write(out.join("sdk.rs"), sdk_list(&root)).expect("OUT_DIR can be written");
    Ok(())
}

/// Adds the target that `rust-toolchain.toml` lists. Not every rustup does that by itself.
fn add_target() {
    if nested::require_target(Command::new(variable("RUSTC")), None).is_err() {
        // If this fails, the build of the plugins says what to do.
        let _ = Command::new("rustup")
            .args(["target", "add", nested::TARGET])
            .output();
    }
}

/// A folder in `target` that `cargo xtask` fills.
fn prebuilt(root: &Path, name: &str) -> PathBuf {
    let folder = root.join("target").join(name);
    // If a watched path is missing, cargo runs this script at every build.
    fs::create_dir_all(&folder).expect("target/ can be written");
    watch(&folder);
    folder
}

/// The programs in `target/agents`, each with the name of its artifact.
fn prebuilt_agents(root: &Path) -> Vec<(String, PathBuf)> {
    let folder = prebuilt(root, "agents");
    let named = |path: PathBuf| Some((path.file_name()?.to_str()?.to_owned(), path));
    entries(&folder).into_iter().filter_map(named).collect()
}

/// Rust source that includes the programs, with their names and digests.
fn agent_list(agents: &[(String, PathBuf)]) -> String {
    let mut source = String::from("&[\n");
    for (name, path) in agents {
        let digest = hex::encode(Sha256::digest(
            fs::read(path).expect("the agent can be read"),
        ));
        let _ = writeln!(
            source,
            "    ({name:?}, \"{digest}\", include_bytes!({path:?})),"
        );
    }
    source + "]\n"
}

/// Rust source that includes the plugins of a folder, with their machine code for this target if there is any.
fn plugin_list(folder: &Path) -> String {
    let target = variable("TARGET");
    let mut source = String::from("&[\n");
    for path in with_extension(folder, "wasm") {
        let name = path
            .file_stem()
            .expect("it has an extension")
            .to_string_lossy();
        // Computed at build time instead of at every start.
        let digest = hex::encode(Sha256::digest(
            fs::read(&path).expect("the plugin can be read"),
        ));
        let (bytes, compiled) = (content(&path), content(&path.with_extension(&target)));
        let roles = fs::read_to_string(path.with_extension("roles")).unwrap_or_default();
        let _ = writeln!(
            source,
            "    Embedded {{ name: {name:?}, roles: {roles:?}, bytes: {bytes}, digest: \"{digest}\", compiled: {compiled} }},"
        );
    }
    source + "]\n"
}

/// Rust source for the content of a file; empty without the file. Its own `static` keeps it away from the names: the
/// kernel loads 64 KB around each text that is read.
fn content(path: &Path) -> String {
    match fs::metadata(path).map(|file| file.len()) {
        Ok(size) => format!("{{ static BYTES: [u8; {size}] = *include_bytes!({path:?}); &BYTES }}"),
        Err(_) => "&[]".to_owned(),
    }
}

/// Rust source that includes the files of the SDK, each with its path in the repository.
fn sdk_list(root: &Path) -> String {
    watch(&root.join("wit"));
    let mut files = with_extension(&root.join("wit"), "wit");
    for path in SDK_SOURCES.map(|path| root.join(path)) {
        watch(&path);
        files.extend(source_files(path));
    }
    let mut source = String::from("&[\n");
    for path in files {
        let name = path.strip_prefix(root).expect("it was found there");
        let _ = writeln!(source, "    ({name:?}, include_str!({path:?})),");
    }
    source + "]\n"
}

/// The files in a folder and below it, because Rust files include others. For a file: that file.
fn source_files(path: PathBuf) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path];
    }
    let mut all = entries(&path);
    // An editor keeps its state in hidden files.
    all.retain(|it| {
        it.file_name()
            .is_some_and(|it| !it.as_encoded_bytes().starts_with(b"."))
    });
    all.into_iter().flat_map(source_files).collect()
}

fn with_extension(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut paths = entries(folder);
    paths.retain(|path| path.extension().is_some_and(|own| own == extension));
    paths
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(folder)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .unwrap_or_else(|error| panic!("cannot read {}: {error}", folder.display()));
    paths.sort();
    paths
}

fn watch(path: &Path) {
    println!("cargo::rerun-if-changed={}", path.display());
}

fn variable(name: &str) -> String {
    env::var(name).expect("set by cargo")
}
