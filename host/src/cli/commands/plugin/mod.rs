//! `arcus plugin`: manages plugins. Only `build` and `test` run code of a plugin.

mod add;
mod approve;
mod build;
mod inspect;
mod list;
mod manifests;
mod new;
mod pack;
mod publish;
mod remove;
mod sdk;
mod signed;
mod source;
mod test;
mod update;

pub use approve::ask as ask_for_approvals;
pub use manifests::manifests;

use arcus_cluster::Cluster;
use arcus_embedded::embedded;
use arcus_engine::{Admission, Error, ErrorDetail, Kind};
use arcus_plugin::Inspection;

use crate::cli::Context;
use crate::cli::args::Plugin;
use crate::cli::folder::Folder;
use crate::cli::output::permissions;

/// Origin of built-in plugins, as `list` and `inspect` show it.
const EMBEDDED: &str = "this arcus";

pub fn run(context: &Context, command: Plugin) -> Result<(), Error> {
    match command {
        Plugin::List => list::run(context),
        Plugin::Inspect { plugin } => inspect::run(context, &plugin),
        Plugin::Add { source } => add::run(context, &source),
        Plugin::Approve {
            plugin,
            digest,
            draft,
        } => approve::run(context, &plugin, digest.as_deref(), draft),
        Plugin::Update(args) => update::run(context, &args),
        Plugin::Remove { plugin } => remove::run(context, &plugin),
        Plugin::New(args) => new::run(context, &args),
        Plugin::Test(args) => test::run(context, &args),
        Plugin::Build {
            folder,
            offline,
            module,
        } => build::run(context, &folder, offline, module.as_deref()),
        Plugin::Pack { sources, out, key } => pack::run(context, &sources, out, key.as_deref()),
        Plugin::Publish { component, to } => publish::run(context, &component, &to),
    }
}

fn is_embedded(name: &str) -> bool {
    embedded().iter().any(|plugin| plugin.name == name)
}

/// Path of a third-party plugin's component, from the folder of the cluster file.
fn third_party_path(admission: &Admission, cluster: &Cluster, name: &str) -> Option<String> {
    let path = admission.path(cluster, name)?;
    (cluster.plugins.contains_key(name) || !is_embedded(name)).then_some(path)
}

/// Reads a plugin's component in the folder of the cluster file.
fn read_component(folder: &Folder, name: &str, path: &str) -> Result<Vec<u8>, Error> {
    let read = folder.dir.read(path);
    read.map_err(|error| unreadable(name, path, &error))
}

fn unreadable(name: &str, path: &str, error: &std::io::Error) -> Error {
    Error::one(
        Kind::Input,
        ErrorDetail {
            code: "plugin.unreadable".into(),
            message: format!("cannot read {path}: {error}"),
            help: Some(
                "give a component, i.e. a `.wasm` file or oci://HOST/REPOSITORY:VERSION".into(),
            ),
            plugin: Some(name.to_owned()),
            ..ErrorDetail::default()
        },
    )
}

/// Reads a component's manifest and interfaces without running it.
fn read(origin: &str, bytes: &[u8]) -> Result<Inspection, Error> {
    arcus_plugin::inspect(bytes).map_err(|error| {
        let detail = ErrorDetail {
            message: format!("{origin} is not a usable plugin: {error}"),
            plugin: Some(origin.to_owned()),
            ..ErrorDetail::of_error(&error)
        };
        Error::one(Kind::Input, detail)
    })
}

/// The error for a name that is not a third-party plugin of this cluster.
fn not_third_party(name: &str) -> Error {
    if is_embedded(name) {
        return Error::new(
            Kind::Input,
            "plugin.embedded",
            format!("`{name}` is built in and needs no approval"),
        )
        .help(format!(
            "to show its permissions: arcus plugin inspect {name}"
        ));
    }
    Error::new(
        Kind::Input,
        "plugin.unknown",
        format!("this cluster has no plugin `{name}`"),
    )
    .help("to list the plugins: arcus plugin list; to add one: arcus plugin add")
}

fn json(inspection: &Inspection, origin: &str) -> serde_json::Value {
    let powers: Vec<String> = permissions::powers(&inspection.manifest.permissions)
        .iter()
        .map(|power| power.as_str().to_owned())
        .collect();
    serde_json::json!({
        "name": inspection.manifest.name,
        "origin": origin,
        "digest": inspection.digest,
        "size": inspection.size,
        "imports": inspection.imports,
        "exports": inspection.exports,
        "manifest": inspection.manifest,
        "amounts_to_root": powers,
    })
}
