//! Builds the plugins inside a running build, with a second cargo and the program in `xtask/plugins`.
//!
//! That program is not a build dependency, because then Clippy and all other builds would compile its crates once more.
//! It is built without wasmtime, so the plugins have no machine code. `arcus` compiles them when it first uses them.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The variables that cargo gives to a build script.
pub type Environment = BTreeMap<OsString, OsString>;

pub const TARGET: &str = "wasm32-unknown-unknown";
const BUILDER: &str = "arcus-build-plugins";

/// Prefixes of variables that describe the outer build. Those for registries, the network and linkers stay.
const OUTER: [&str; 9] = [
    "CARGO_BUILD_",
    "CARGO_CFG_",
    "CARGO_FEATURE_",
    "CARGO_MANIFEST_",
    "CARGO_PKG_",
    "CARGO_PROFILE_",
    "CARGO_TARGET_DIR",
    // Even an empty value would change the names of symbols, and so the digests of the plugins.
    "RUSTC_WORKSPACE_WRAPPER",
    "RUSTFLAGS",
];

/// Builds all plugins of the repository `root` into a folder below `out`, and returns it. Cargo's own files go
/// below `work`.
///
/// # Errors
/// What failed, and in the last line what to do.
pub fn build(root: &Path, work: &Path, out: &Path, outer: &Environment) -> Result<PathBuf, String> {
    let variable = |name: &str| outer.get(OsStr::new(name)).expect("set by cargo");
    let toolchain = outer.get(OsStr::new("RUSTUP_TOOLCHAIN"));
    require_target(
        Command::new(variable("RUSTC")),
        toolchain.and_then(|name| name.to_str()),
    )?;
    // The outer cargo has locked its own folder.
    let tools = work.join("plugin-builder");
    let host = variable("HOST");
    run(command(variable("CARGO"), &tools, outer)
        .current_dir(root)
        .args(["build", "--quiet", "--locked", "--no-default-features"])
        .args(["--package", BUILDER, "--target"])
        .arg(host)
        .arg("--target-dir")
        .arg(&tools))?;
    let builder = tools.join(host).join("debug").join(BUILDER);
    let (guest, plugins) = (work.join("guest"), out.join("plugins"));
    run(command(builder.as_os_str(), &guest, outer)
        .arg("portable")
        .args([root, &guest, &plugins]))?;
    Ok(plugins)
}

/// Builds the agent for the target of the outer build. Returns the name of its artifact, and its path. `None`: it does
/// not run on this target, so the operator provides it.
///
/// # Errors
/// As [`build`].
pub fn agent(
    root: &Path,
    work: &Path,
    outer: &Environment,
) -> Result<Option<(String, PathBuf)>, String> {
    let variable = |name: &str| outer.get(OsStr::new(name)).expect("set by cargo");
    let target = variable("TARGET").to_string_lossy();
    let Some(name) = crate::agent::artifact(&target) else {
        println!(
            "cargo::warning=this arcus has no agent, which volumes and fast failover need; see \"Install\" in README.md"
        );
        return Ok(None);
    };
    let work = work.join("agent");
    let mut cargo = command(variable("CARGO"), &work, outer);
    cargo
        .current_dir(root)
        .args(["build", "--quiet", "--locked"]);
    let program = crate::agent::configure(&mut cargo, &target, &work);
    let help = "the agent is linked statically; on Fedora and Rocky, that needs `dnf install glibc-static`";
    run(&mut cargo).map_err(|error| format!("{error}\n{help}"))?;
    Ok(Some((name.to_owned(), program)))
}

/// Checks that this compiler has the standard library for plugins. `toolchain` is its name in rustup.
///
/// # Errors
/// If it has not, with the command that adds it.
pub fn require_target(mut rustc: Command, toolchain: Option<&str>) -> Result<(), String> {
    let printed = rustc
        .args(["--print", "target-libdir", "--target", TARGET])
        .output()
        .map_err(|error| format!("cannot run rustc: {error}"))?;
    if Path::new(String::from_utf8_lossy(&printed.stdout).trim()).is_dir() {
        return Ok(());
    }
    let help = match toolchain {
        Some(name) => format!("run `rustup target add {TARGET} --toolchain {name}`"),
        None => format!("run `rustup target add {TARGET}`, or install it in the same way as Rust"),
    };
    Err(format!(
        "the Rust toolchain lacks the target {TARGET}, which the built-in plugins need\n{help}; then build again"
    ))
}

/// A command without the flags, wrappers, profiles and folders of the outer build.
pub fn command(program: &OsStr, work: &Path, outer: &Environment) -> Command {
    let is_kept = |name: &OsStr| {
        let name = name.to_string_lossy();
        !OUTER.iter().any(|prefix| name.starts_with(prefix))
    };
    let mut command = Command::new(program);
    command
        .env_clear()
        .envs(outer.iter().filter(|(name, _)| is_kept(name)))
        // Empty values also override the user's configuration files.
        .env("CARGO_ENCODED_RUSTFLAGS", "")
        .env("RUSTC_WRAPPER", "")
        .env("CARGO_BUILD_BUILD_DIR", work)
        .env("CARGO_INCREMENTAL", "0");
    command
}

fn run(command: &mut Command) -> Result<(), String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command
        .output()
        .map_err(|error| format!("cannot run {program}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    let printed = String::from_utf8_lossy(&output.stderr);
    Err(format!(
        "cannot build the built-in plugins: {program} ended with {}\n{printed}fix this error, then build again",
        output.status
    ))
}
