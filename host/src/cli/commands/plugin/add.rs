//! `arcus plugin add`: copies a third-party plugin next to the cluster file and pins it. Does not approve it.

use std::path::Path;

use arcus_cluster::Cluster;
use arcus_engine::{Admission, Error, Kind};
use arcus_plan::manifest::{Concern, Manifest};
use arcus_plugin::{Inspection, Pin, replace_file};

use super::source::Component;
use super::{is_embedded, read, signed, source};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::output::permissions;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Adds all plugins of a source; an archive may contain several.
pub fn run(context: &Context, given: &Path) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    let mut admission = Admission::open(&folder.dir, None)?;
    let all = source::load(context, Some(&folder), given)?;
    let is_only = all.len() == 1;
    let mut report = Vec::new();
    for component in all {
        report.extend(add(
            context,
            &folder,
            &cluster,
            &mut admission,
            component,
            is_only,
        )?);
    }
    match report.as_slice() {
        [one] => context.console.report_all(one),
        many => context.console.report("added", &many),
    }
    Ok(())
}

/// Adds one plugin. Returns None if it is pinned already. This is an error if it is the only one (`is_only`).
fn add(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    admission: &mut Admission,
    component: Component,
    is_only: bool,
) -> Result<Option<serde_json::Value>, Error> {
    let Component {
        bytes,
        signature,
        source,
        shown,
    } = component;
    let inspection = read(&shown, &bytes)?;
    let console = &context.console;
    let name = inspection.manifest.name.clone();
    version(&inspection)?;
    if is_embedded(&name) && !cluster.plugins.contains_key(&name) {
        return Err(Error::new(Kind::Input, "plugin.embedded", format!("`{name}` is a built-in plugin"))
            .help(format!("to replace it, copy the file to {0} next to the cluster file, and add: `plugins: {{ {name}: ./{0} }}`", Admission::usual(&name))));
    }
    if let Some(pin) = admission.lock.pins.get(&name) {
        if !is_only && pin.digest == inspection.digest {
            console.data(safe!(
                "{} {} is already pinned",
                Untrusted::word(&name),
                Untrusted::word(&pin.version)
            ));
            return Ok(None);
        }
        return Err(Error::new(
            Kind::Input,
            "plugin.added-already",
            format!(
                "{name} is already pinned: {} from {}",
                pin.version, pin.source
            ),
        )
        .help(format!("`arcus plugin update {name}`")));
    }
    let path = cluster
        .plugins
        .get(&name)
        .cloned()
        .unwrap_or_else(|| Admission::usual(&name));
    if folder.dir.read(&path).is_ok_and(|current| current != bytes) {
        return Err(Error::new(
            Kind::Input,
            "plugin.in-the-way",
            format!("{path} already exists with different content"),
        )
        .help("delete it if it is not needed"));
    }
    let signer = signed::signer(context, &name, &bytes, signature.as_deref())?;
    put(folder, &path, &bytes)?;
    put_signature(folder, &path, signature.as_deref())?;
    admission.lock.pins.insert(
        name.clone(),
        Pin::of(&inspection, &source, signer.map(|signer| signer.key)),
    );
    admission.lock.write(&folder.dir)?;
    console.data(permissions::plugin(
        &inspection,
        &path,
        console.terminal().out,
    ));
    console.data(safe!(
        "{} {} is pinned in arcus.lock; now approve it: arcus plugin approve {}",
        Untrusted::word(&name),
        Untrusted::word(&inspection.manifest.version),
        Untrusted::word(&name)
    ));
    if let Some(line) = example(&inspection.manifest) {
        console.data(safe!(
            "to use it, add to the cluster file: `{}`",
            Untrusted::line(&line)
        ));
    }
    Ok(Some(super::json(&inspection, &path)))
}

/// A line for the cluster file that uses the plugin, with its required settings.
pub(super) fn example(manifest: &Manifest) -> Option<String> {
    let (section, short) = section(manifest)?;
    let required: Vec<&str> = manifest.schema["required"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|key| key.as_str())
        .collect();
    if required.is_empty() {
        return Some(format!("{section}: {{ use: {short} }}"));
    }
    let settings: Vec<String> = required.iter().map(|key| format!("{key}: …")).collect();
    Some(format!(
        "{section}: {{ use: {short}, {short}: {{ {} }} }}",
        settings.join(", ")
    ))
}

/// The section of the cluster file that selects the plugin, and its name there. None for preflight plugins, which the
/// cluster file does not select.
fn section(manifest: &Manifest) -> Option<(&'static str, &str)> {
    let section = manifest.concern.as_str();
    let short = manifest.name.strip_prefix(section)?.strip_prefix('-')?;
    matches!(
        manifest.concern,
        Concern::Storage
            | Concern::Gateway
            | Concern::Kubernetes
            | Concern::Network
            | Concern::Ingress
            | Concern::Backup
            | Concern::Platform
    )
    .then_some((section, short))
}

/// The plugin's version. `update` compares it with later ones.
pub(super) fn version(inspection: &Inspection) -> Result<semver::Version, Error> {
    let manifest = &inspection.manifest;
    semver::Version::parse(&manifest.version).map_err(|error| {
        Error::new(
            Kind::Input,
            "plugin.version",
            format!(
                "{} has an invalid version `{}`: {error}",
                manifest.name, manifest.version
            ),
        )
        .help("report it to the author: manifest.toml needs a semantic version, e.g. 1.2.3")
    })
}

/// Writes a file in the folder of the cluster file, unless it has this content already.
pub(super) fn put(folder: &Folder, path: &str, bytes: &[u8]) -> Result<(), Error> {
    if folder.dir.read(path).is_ok_and(|current| current == bytes) {
        return Ok(());
    }
    let failed = |error: std::io::Error| {
        Error::new(
            Kind::Input,
            "plugin.not-put",
            format!("cannot write {path}: {error}"),
        )
        .help("check the permissions of the folder of the cluster file")
    };
    if let Some(parent) = Path::new(path)
        .parent()
        .filter(|parent| *parent != Path::new(""))
    {
        folder.dir.create_dir_all(parent).map_err(failed)?;
    }
    replace_file(&folder.dir, path, 0o666, bytes).map_err(failed)
}

/// Writes the signature next to the component, or deletes an old one if there is none.
pub(super) fn put_signature(
    folder: &Folder,
    path: &str,
    signature: Option<&str>,
) -> Result<(), Error> {
    let file = signed::file_name(path);
    match signature {
        Some(signature) => put(folder, &file, signature.as_bytes()),
        None => match folder.dir.remove_file(&file) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Error::new(
                Kind::Input,
                "plugin.not-put",
                format!("cannot delete {file}: {error}"),
            )
            .help("check the permissions of the folder of the cluster file")),
            _ => Ok(()),
        },
    }
}
