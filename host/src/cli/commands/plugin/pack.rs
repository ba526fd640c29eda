//! `arcus plugin pack`: writes components to an OCI archive, for `plugin add` and registry tools.

use std::path::{Path, PathBuf};

use arcus_engine::{Admission, Error, Kind};
use arcus_plugin::Inspection;
use arcus_registry::{Artefact, Described, Place};

use super::add::version;
use super::source::{self, Component};
use super::{not_third_party, read, read_component, signed};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Packs the named components, or all that the lock file pins.
pub fn run(
    context: &Context,
    sources: &[PathBuf],
    out: Option<PathBuf>,
    key: Option<&Path>,
) -> Result<(), Error> {
    let mut components = Vec::new();
    for given in sources {
        components.extend(source::load(context, None, given)?);
    }
    if sources.is_empty() {
        components = pinned(context)?;
    }
    let mut all = Vec::new();
    for component in components {
        signed::require_valid(context, &component, key)?;
        all.push(artefact(component)?);
    }
    let name = match all.as_slice() {
        [(one, _)] => {
            context.console.report("digest", &one.digest());
            format!("{}-{}.tar", one.name, one.version)
        }
        _ => "plugins.tar".to_owned(),
    };
    write(context, &out.unwrap_or_else(|| name.into()), &all)
}

fn pinned(context: &Context) -> Result<Vec<Component>, Error> {
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    let admission = Admission::open(&folder.dir, None)?;
    let mut all = Vec::new();
    for (name, pin) in &admission.lock.pins {
        let path = admission
            .path(&cluster, name)
            .ok_or_else(|| not_third_party(name))?;
        let bytes = read_component(&folder, name, &path)?;
        if arcus_plugin::digest(&bytes) != pin.digest {
            return Err(Error::new(
                Kind::Denied,
                "plugin.not-as-pinned",
                format!("{path} is not the component in arcus.lock"),
            )
            .help(format!(
                "restore it from version control, or run `arcus plugin update {name}`"
            )));
        }
        let signature = signed::read(folder.dir.open(signed::file_name(&path)))?;
        all.push(Component {
            bytes,
            signature,
            source: pin.source.clone(),
            shown: path,
        });
    }
    if all.is_empty() {
        return Err(Error::new(
            Kind::Input,
            "plugin.none-there",
            "arcus.lock pins no third-party plugin",
        )
        .help("name the plugins: files, or oci://HOST/REPOSITORY:VERSION"));
    }
    Ok(all)
}

/// Converts a component to the format of registries. Also returns its source if that is a registry: a local path means
/// nothing on other machines.
pub(super) fn artefact(component: Component) -> Result<(Artefact, Option<String>), Error> {
    let inspection = read(&component.shown, &component.bytes)?;
    version(&inspection)?;
    let source = Some(source::origin(&component.source))
        .filter(|source| Place::is_meant(source))
        .map(str::to_owned);
    Ok((
        Artefact::of(
            &described(&inspection),
            component.bytes,
            component.signature.as_deref(),
        ),
        source,
    ))
}

fn described(inspection: &Inspection) -> Described {
    let manifest = &inspection.manifest;
    Described {
        name: manifest.name.clone(),
        version: manifest.version.clone(),
        summary: manifest.summary.clone(),
        imports: inspection.interfaces.clone(),
        exports: inspection.exports.clone(),
    }
}

fn write(context: &Context, out: &Path, all: &[(Artefact, Option<String>)]) -> Result<(), Error> {
    let shown = out.display().to_string();
    let failed = |error: std::io::Error| {
        Error::new(
            Kind::Input,
            "plugin.not-written",
            format!("cannot write {shown}: {error}"),
        )
        .help("check the permissions of the folder")
    };
    let bytes = arcus_registry::write(all).map_err(failed)?;
    std::fs::write(out, &bytes).map_err(failed)?;
    let console = &context.console;
    let names: Vec<String> = all
        .iter()
        .map(|(one, _)| format!("{} {}", one.name, one.version))
        .collect();
    console.report("file", &shown);
    console.report("plugins", &names);
    console.data(safe!(
        "{}: {}",
        Untrusted::line(&shown),
        Untrusted::line(&names.join(", "))
    ));
    console.data(safe!(
        "to add it on another machine: arcus plugin add {}",
        Untrusted::line(&shown)
    ));
    Ok(())
}
