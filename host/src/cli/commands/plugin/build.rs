//! `arcus plugin build`: compiles a plugin's crate to a component that contains its manifest.

use std::path::Path;

use arcus_component::compile::{self, PROFILE, Recipe, TARGET};
use arcus_engine::{Error, Kind};
use arcus_plan::manifest::Manifest;

use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, write};
use crate::safe;

/// Writes `NAME.wasm` into the plugin's folder, from its crate or from the module of another toolchain.
pub fn run(
    context: &Context,
    folder: &Path,
    offline: bool,
    module: Option<&Path>,
) -> Result<(), Error> {
    let (module, manifest) = match module {
        Some(made) => {
            let read = |path: &Path| {
                std::fs::read(path).map_err(|error| {
                    Error::new(Kind::Input, "plugin.no-module", format!("cannot read {}: {error}", path.display())).help("--module needs a core module or a component; manifest.toml must be in the folder")
                })
            };
            (read(made)?, compile::manifest(folder)?)
        }
        None => compiled(context, folder, offline)?,
    };
    let (bytes, inspection) = arcus_plugin::componentize(&module, &manifest)?;
    let path = folder.join(&manifest.name).with_extension("wasm");
    write::replace(&path, 0o666, &bytes).map_err(|error| {
        Error::new(
            Kind::Input,
            "plugin.not-written",
            format!("cannot write {}: {error}", path.display()),
        )
        .help("check the permissions of the folder")
    })?;
    let shown = path.display().to_string();
    let console = &context.console;
    console.report("component", &shown);
    console.report("digest", &inspection.digest);
    console.report("size", &inspection.size);
    console.data(safe!(
        "{}: {} bytes, sha256 {}",
        Untrusted::line(&shown),
        inspection.size,
        Untrusted::word(&inspection.digest)
    ));
    Ok(())
}

/// Compiles the crate to a core module. Returns it with the manifest.
fn compiled(context: &Context, folder: &Path, offline: bool) -> Result<(Vec<u8>, Manifest), Error> {
    let source = compile::source(folder)?;
    if !compile::has_target(TARGET)? {
        return Err(Error::new(
            Kind::Input,
            "plugin.no-target",
            format!("the Rust toolchain cannot compile for {TARGET}"),
        )
        .help(format!("rustup target add {TARGET}")));
    }
    let mut renamed = compile::local_crates(&source.folder, offline)?;
    // Paths in the crate itself are relative and need no new name. Without it, the compiler flags are the same for all
    // plugins, so cargo compiles shared dependencies once.
    renamed.retain(|(path, _)| *path != source.folder);
    if let Some(home) = context.environment.cargo_home() {
        renamed.insert(0, (home, "/cargo".to_owned()));
    }
    let mut arguments = PROFILE.to_vec();
    if context.global.quiet {
        arguments.push("--quiet");
    }
    if offline {
        arguments.push("--offline");
    }
    let recipe = Recipe {
        root: &source.folder,
        target: None,
        arguments: &arguments,
        called: &renamed,
    };
    let modules = compile::compile(&recipe, std::slice::from_ref(&source))?;
    let module = compile::module(&modules, &source)?;
    Ok((module, source.manifest))
}
