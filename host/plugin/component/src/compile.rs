//! Compiles plugin crates to core modules, the input of [`crate::componentize`]. Builds are reproducible: the same
//! sources in the same folders with the same toolchain give the same bytes.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use arcus_plan::manifest::Manifest;

use crate::ComponentError;

/// The compilation target of plugins.
pub const TARGET: &str = "wasm32-unknown-unknown";

/// The crate of a plugin.
#[derive(Debug, Clone)]
pub struct Source {
    /// Name of the plugin, from its manifest.
    pub name: String,
    /// Name of the crate.
    pub package: String,
    pub folder: PathBuf,
    /// The parsed `manifest.toml`.
    pub manifest: Manifest,
}

/// Options for compiling crates.
#[derive(Debug, Clone)]
pub struct Recipe<'a> {
    /// Folder of the workspace that the crates belong to.
    pub root: &'a Path,
    /// Target directory of cargo. None: cargo's default.
    pub target: Option<&'a Path>,
    /// Additional arguments for cargo, such as a profile or `--offline`.
    pub arguments: &'a [&'a str],
    /// Folders whose paths would appear in panic messages, and their replacements.
    pub called: &'a [(PathBuf, String)],
}

/// Builds small plugins, with function names for readable traps. Overrides the profiles of the crate.
pub const PROFILE: [&str; 13] = [
    "--release",
    "--config",
    "profile.release.opt-level=\"z\"",
    "--config",
    "profile.release.lto=true",
    "--config",
    "profile.release.codegen-units=1",
    "--config",
    "profile.release.panic=\"abort\"",
    "--config",
    "profile.release.strip=\"debuginfo\"",
    "--config",
    "profile.release.debug=false",
];

/// Reads the crate of a plugin.
///
/// # Errors
/// If the folder has no crate or no valid manifest.
pub fn source(folder: &Path) -> Result<Source, ComponentError> {
    let path = folder.join("Cargo.toml");
    let wrong = |path: &Path, message: String| {
        ComponentError::new(
            "plugin.no-crate",
            format!("{}: {message}", path.display()),
            "to create a plugin crate, run `arcus plugin new`",
        )
    };
    let read = |path: &Path| {
        fs::read(path)
            .map(arcus_plan::text::decode)
            .map_err(|error| wrong(path, format!("cannot be read: {error}")))
    };
    let cargo: toml::Table = read(&path)?
        .parse()
        .map_err(|error: toml::de::Error| wrong(&path, error.message().to_owned()))?;
    let package = cargo
        .get("package")
        .and_then(|package| package.get("name"))
        .and_then(|name| name.as_str());
    let package = package
        .ok_or_else(|| wrong(&path, "it has no package name".into()))?
        .to_owned();
    let manifest = manifest(folder)?;
    let folder = folder
        .canonicalize()
        .map_err(|error| wrong(folder, error.to_string()))?;
    Ok(Source {
        name: manifest.name.clone(),
        package,
        folder,
        manifest,
    })
}

/// Reads the manifest in a folder.
///
/// # Errors
/// If it is missing or invalid.
pub fn manifest(folder: &Path) -> Result<Manifest, ComponentError> {
    let path = folder.join("manifest.toml");
    let text = fs::read(&path)
        .map(arcus_plan::text::decode)
        .map_err(|error| {
            ComponentError::new(
                "plugin.no-crate",
                format!("{}: cannot be read: {error}", path.display()),
                "to create a plugin crate, run `arcus plugin new`",
            )
        })?;
    Manifest::from_source(&text, folder).map_err(|error| {
        ComponentError::new(
            "plugin.manifest-wrong",
            format!("{}: {error}", path.display()),
            "fix the manifest; docs/writing-plugins/manifest.md describes each field",
        )
    })
}

/// Whether the Rust toolchain can compile for this target.
///
/// # Errors
/// If there is no toolchain.
pub fn has_target(target: &str) -> Result<bool, ComponentError> {
    let libraries = output(tool("rustc").args(["--print", "target-libdir", "--target", target]))?;
    Ok(Path::new(libraries.trim()).is_dir())
}

/// Compiles all crates with one run of cargo. Returns the module of each crate, by the crate's folder. Messages of
/// cargo go to standard error.
///
/// # Errors
/// If cargo cannot run or a crate does not compile.
pub fn compile(
    recipe: &Recipe<'_>,
    sources: &[Source],
) -> Result<BTreeMap<PathBuf, PathBuf>, ComponentError> {
    let mut cargo = tool("cargo");
    cargo
        .current_dir(recipe.root)
        .args([
            "build",
            "--lib",
            "--target",
            TARGET,
            "--message-format",
            "json-render-diagnostics",
        ])
        .args(recipe.arguments)
        .env("CARGO_ENCODED_RUSTFLAGS", flags(recipe.called)?)
        .stdin(Stdio::null())
        .stderr(Stdio::inherit());
    if let Some(target) = recipe.target {
        cargo.arg("--target-dir").arg(target);
    }
    for source in sources {
        cargo.args(["-p", &source.package]);
    }
    let output = cargo
        .output()
        .map_err(|error| no_toolchain("cargo", &error))?;
    if !output.status.success() {
        return Err(ComponentError::new(
            "plugin.build",
            format!("it does not compile (cargo ended with {})", output.status),
            "fix the errors that the compiler printed above",
        ));
    }
    let mut modules = BTreeMap::new();
    for message in
        serde_json::Deserializer::from_slice(&output.stdout).into_iter::<serde_json::Value>()
    {
        let message = message.map_err(|error| {
            ComponentError::new(
                "plugin.build",
                format!("cannot read the output of cargo: {error}"),
                "run `cargo build` by hand and check its output",
            )
        })?;
        let (Some(manifest), Some(files)) = (
            message["manifest_path"].as_str(),
            message["filenames"].as_array(),
        ) else {
            continue;
        };
        if let Some(module) = files
            .iter()
            .filter_map(|file| file.as_str())
            .find(|file| file.ends_with(".wasm"))
            && let Some(Ok(folder)) = Path::new(manifest).parent().map(Path::canonicalize)
        {
            modules.insert(folder, PathBuf::from(module));
        }
    }
    Ok(modules)
}

/// Reads the compiled module of a crate.
///
/// # Errors
/// If there is none.
pub fn module(
    modules: &BTreeMap<PathBuf, PathBuf>,
    source: &Source,
) -> Result<Vec<u8>, ComponentError> {
    let path = modules.get(&source.folder).ok_or_else(|| {
        ComponentError::new(
            "plugin.no-module",
            format!(
                "{} was compiled, but not to WebAssembly",
                source.folder.display()
            ),
            "add `[lib] crate-type = [\"cdylib\", \"rlib\"]` to its Cargo.toml",
        )
    })?;
    fs::read(path).map_err(|error| {
        ComponentError::new(
            "plugin.no-module",
            format!("{}: {error}", path.display()),
            "build it again",
        )
    })
}

/// Folders and names of all local crates that a crate depends on, without those from registries.
///
/// # Errors
/// If `cargo metadata` fails.
pub fn local_crates(
    folder: &Path,
    offline: bool,
) -> Result<Vec<(PathBuf, String)>, ComponentError> {
    let mut cargo = tool("cargo");
    cargo
        .current_dir(folder)
        .args([
            "metadata",
            "--format-version",
            "1",
            "--filter-platform",
            TARGET,
        ])
        .args(offline.then_some("--offline"));
    let metadata = output(&mut cargo)?;
    let metadata: serde_json::Value = serde_json::from_str(&metadata).map_err(|error| {
        ComponentError::new(
            "plugin.build",
            format!("cannot read the output of cargo metadata: {error}"),
            "run `cargo metadata` by hand and check its output",
        )
    })?;
    let mut found = Vec::new();
    for package in metadata["packages"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|package| package["source"].is_null())
    {
        if let (Some(name), Some(parent)) = (
            package["name"].as_str(),
            package["manifest_path"]
                .as_str()
                .and_then(|path| Path::new(path).parent()),
        ) {
            found.push((parent.to_owned(), format!("/{name}")));
        }
    }
    // If several prefixes match, rustc uses the last one. So nested folders must come after their parents.
    found.sort();
    Ok(found)
}

/// Removes local paths from panic messages. Otherwise the bytes and the digest would differ between machines.
fn flags(called: &[(PathBuf, String)]) -> Result<OsString, ComponentError> {
    let version = output(tool("rustc").arg("-vV"))?;
    let commit = version
        .lines()
        .find_map(|line| line.strip_prefix("commit-hash: "))
        .unwrap_or("unknown");
    let sysroot = output(tool("rustc").args(["--print", "sysroot"]))?;
    let library = (
        Path::new(sysroot.trim()).join("lib/rustlib/src/rust"),
        format!("/rustc/{commit}"),
    );
    let mut flags = OsString::new();
    for (from, to) in called.iter().chain([&library]) {
        if !flags.is_empty() {
            flags.push("\u{1f}");
        }
        flags.push("--remap-path-prefix=");
        flags.push(from);
        flags.push("=");
        flags.push(to);
    }
    Ok(flags)
}

/// The program that `CARGO` or `RUSTC` names, as in a build script. Without the variable, the one in `PATH`.
fn tool(name: &str) -> Command {
    Command::new(std::env::var_os(name.to_uppercase()).unwrap_or_else(|| name.into()))
}

fn output(command: &mut Command) -> Result<String, ComponentError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command
        .stdin(Stdio::null())
        .stderr(Stdio::inherit())
        .output()
        .map_err(|error| no_toolchain(&program, &error))?;
    if !output.status.success() {
        return Err(ComponentError::new(
            "plugin.toolchain",
            format!("{program} ended with {}", output.status),
            "fix the error that it printed above",
        ));
    }
    String::from_utf8(output.stdout).map_err(|_| {
        ComponentError::new(
            "plugin.toolchain",
            format!("the output of {program} is not UTF-8"),
            "run it by hand and check its output",
        )
    })
}

fn no_toolchain(program: &str, error: &std::io::Error) -> ComponentError {
    ComponentError::new(
        "plugin.toolchain",
        format!("cannot run {program}: {error}"),
        "install Rust (https://rustup.rs), which compiles plugins",
    )
}
