//! Builds plugins: compiles crates to WebAssembly components, and components to machine code for the `arcus` binary.
//!
//! `cargo xtask plugins` runs this for the crates in `plugins/` and writes `target/plugins/NAME.wasm`,
//! `NAME.TARGET` and `NAME.roles`. In builds without xtask, the build script of `host/plugin/embedded` runs it.
//! Builds are reproducible: the same sources and toolchain give the same bytes in every folder.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};
use arcus_component::compile::{self, Recipe, Source, TARGET, source};
use arcus_component::{ComponentError, Inspection};
use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "arcus-build-plugins")]
struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Build the plugins of Arcus into target/plugins
    Embedded {
        /// Target triple of the binary that embeds them
        #[arg(long)]
        target: String,
        /// Only these plugins
        names: Vec<String>,
    },
    /// Build the plugins of Arcus without machine code; change neither the sources nor the toolchain
    Portable {
        /// Root of the repository
        root: PathBuf,
        /// Folder to use instead of target/guest
        work: PathBuf,
        /// Folder to use instead of target/plugins
        out: PathBuf,
    },
    /// Build a plugin that is not embedded
    Component {
        /// Folder with its Cargo.toml and manifest.toml
        folder: PathBuf,
        /// File to write
        out: PathBuf,
    },
}

/// Where and how crates are compiled.
struct Workspace {
    root: PathBuf,
    /// Cargo's target folder.
    work: PathBuf,
    /// The folder for the results.
    out: PathBuf,
    /// Whether `Cargo.lock` must stay as it is.
    locked: bool,
}

impl Workspace {
    /// The developer's repository. Adds the target for plugins to their toolchain.
    fn own() -> Result<Self> {
        ensure_target()?;
        let root = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../..")
            .canonicalize()?;
        Ok(Self {
            work: root.join("target/guest"),
            out: root.join("target/plugins"),
            root,
            locked: false,
        })
    }
}

fn main() -> Result<()> {
    match Args::parse().what {
        What::Embedded { target, names } => build(&Workspace::own()?, Some(&target), &names),
        What::Portable { root, work, out } => {
            let workspace = Workspace {
                root,
                work,
                out,
                locked: true,
            };
            build(&workspace, None, &[])
        }
        What::Component { folder, out } => component(&Workspace::own()?, &folder, &out),
    }
}

/// Builds the named plugins, or all. Also removes the files of plugins whose crate no longer exists.
fn build(workspace: &Workspace, target: Option<&str>, only: &[String]) -> Result<()> {
    let Workspace { root, out, .. } = workspace;
    let mut sources = sources(root)?;
    let known: BTreeSet<String> = sources.iter().map(|source| source.name.clone()).collect();
    if let Some(name) = only.iter().find(|name| !known.contains(*name)) {
        let known = known.into_iter().collect::<Vec<_>>().join(", ");
        bail!("there is no plugin `{name}`; there are: {known}");
    }
    fs::create_dir_all(out).with_context(|| out.display().to_string())?;
    for path in files(out)? {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        if !known.contains(stem.as_ref()) {
            fs::remove_file(&path).with_context(|| path.display().to_string())?;
        }
    }
    if !only.is_empty() {
        sources.retain(|source| only.contains(&source.name));
    }
    let modules = compile(workspace, &sources)?;
    std::thread::scope(|scope| {
        let threads: Vec<_> = sources
            .iter()
            .map(|source| scope.spawn(|| embeddable(source, &modules, out, target)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("no compiler panics"))
    })
}

/// Writes a plugin's component, its roles, and its machine code for a target.
fn embeddable(
    source: &Source,
    modules: &BTreeMap<PathBuf, PathBuf>,
    out: &Path,
    target: Option<&str>,
) -> Result<()> {
    let path = out.join(&source.name).with_extension("wasm");
    let (bytes, Inspection { manifest, .. }) = encode(source, modules)?;
    write(&path, &bytes)?;
    let roles = serde_json::to_vec(&(manifest.concern, manifest.roles))?;
    write(&path.with_extension("roles"), &roles)?;
    if let Some(target) = target {
        machine_code(&bytes, target, &path.with_extension(target))?;
    }
    println!("{}: {} KB", source.name, bytes.len().div_ceil(1000));
    Ok(())
}

#[cfg(feature = "machine-code")]
fn machine_code(component: &[u8], target: &str, path: &Path) -> Result<()> {
    let old = fs::read(path).unwrap_or_default();
    let code = arcus_plugin::precompile(component, target, old).map_err(error)?;
    write(path, &code)
}

#[cfg(not(feature = "machine-code"))]
fn machine_code(_: &[u8], target: &str, _: &Path) -> Result<()> {
    bail!("cannot compile for {target}; build this program with the feature `machine-code`")
}

/// Builds the plugin in a folder into one file.
fn component(workspace: &Workspace, folder: &Path, out: &Path) -> Result<()> {
    let source = source(folder).map_err(error)?;
    let modules = compile(workspace, std::slice::from_ref(&source))?;
    write(out, &encode(&source, &modules)?.0)
}

fn encode(source: &Source, modules: &BTreeMap<PathBuf, PathBuf>) -> Result<(Vec<u8>, Inspection)> {
    let module = compile::module(modules, source).map_err(error)?;
    arcus_component::componentize(&module, &source.manifest)
        .map_err(|cause| error(cause).context(source.name.clone()))
}

/// Writes a file unless it already has this content. A new time stamp would cause a rebuild of `arcus`.
fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    if fs::read(path).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    fs::write(path, bytes).with_context(|| path.display().to_string())
}

fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        paths.push(entry?.path());
    }
    paths.sort();
    Ok(paths)
}

fn sources(root: &Path) -> Result<Vec<Source>> {
    let mut sources = Vec::new();
    for folder in files(&root.join("plugins"))? {
        if !folder.join("Cargo.toml").is_file() {
            continue;
        }
        let source = source(&folder).map_err(error)?;
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        if source.name != name {
            bail!(
                "{}: the plugin's name is `{}`, but its folder is `{name}`",
                folder.join("manifest.toml").display(),
                source.name
            );
        }
        sources.push(source);
    }
    Ok(sources)
}

/// Adds the target for plugins to the Rust toolchain.
fn ensure_target() -> Result<()> {
    if compile::has_target(TARGET).map_err(error)? {
        return Ok(());
    }
    println!("adding the target {TARGET} to the Rust toolchain (rustup target add {TARGET})");
    let added = Command::new("rustup")
        .args(["target", "add", TARGET])
        .status();
    if !added.is_ok_and(|status| status.success()) {
        bail!("rustup cannot add the target {TARGET}; install it in the same way as Rust");
    }
    Ok(())
}

/// Compiles all crates with one run of cargo. Returns the WebAssembly modules by folder.
fn compile(workspace: &Workspace, sources: &[Source]) -> Result<BTreeMap<PathBuf, PathBuf>> {
    let root = &workspace.root;
    let registry = std::env::var_os("CARGO_HOME")
        .map(PathBuf::from)
        .or_else(|| std::env::home_dir().map(|home| home.join(".cargo")))
        .context("cannot find cargo's folder; set CARGO_HOME")?;
    let path_names = [
        (registry, "/cargo".to_owned()),
        (root.to_owned(), "/arcus".to_owned()),
    ];
    let mut arguments = vec!["--profile", "guest"];
    arguments.extend(workspace.locked.then_some("--locked"));
    let recipe = Recipe {
        root,
        target: Some(&workspace.work),
        arguments: &arguments,
        called: &path_names,
    };
    compile::compile(&recipe, sources).map_err(error)
}

fn error(cause: ComponentError) -> anyhow::Error {
    anyhow::anyhow!("{cause} ({})\n{}", cause.code, cause.help)
}
