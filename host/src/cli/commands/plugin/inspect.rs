//! `arcus plugin inspect`: shows a plugin's purpose and permissions.

use std::path::Path;

use arcus_embedded::embedded;
use arcus_engine::{Admission, Error, Kind};
use arcus_plugin::Inspection;

use super::{EMBEDDED, json, read, read_component, source};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::output::permissions;
use crate::cli::session::not_embedded;

/// Shows a plugin, given by its name, the path of its component, or its place in a registry.
pub fn run(context: &Context, wanted: &str) -> Result<(), Error> {
    let console = &context.console;
    let (inspection, origin) = find(context, wanted)?;
    console.report_all(&json(&inspection, &origin));
    console.data(permissions::plugin(
        &inspection,
        &origin,
        console.terminal().out,
    ));
    Ok(())
}

fn find(context: &Context, wanted: &str) -> Result<(Inspection, String), Error> {
    if let Some(plugin) = embedded().iter().find(|plugin| plugin.name == wanted) {
        return Ok((read(plugin.name, plugin.bytes)?, EMBEDDED.into()));
    }
    if wanted.contains('/') || wanted.ends_with(".wasm") || wanted.ends_with(".tar") {
        let component = source::load_one(context, Path::new(wanted))?;
        return Ok((read(&component.shown, &component.bytes)?, component.shown));
    }
    if let Ok(folder) = Folder::open(&context.global.file)
        && let Ok(cluster) = folder.cluster()
        && let Some(path) = Admission::open(&folder.dir, None)?.path(&cluster, wanted)
    {
        let bytes = read_component(&folder, wanted, &path)?;
        return Ok((read(&path, &bytes)?, path));
    }
    if embedded().is_empty() {
        return Err(not_embedded().help("run `cargo xtask build`; or give the path of a component"));
    }
    let names: Vec<&str> = embedded().iter().map(|plugin| plugin.name).collect();
    Err(Error::new(
        Kind::Input,
        "plugin.unknown",
        format!("unknown plugin `{wanted}`"),
    )
    .help(format!(
        "plugins: {}; or the path of a component",
        names.join(", ")
    )))
}
