//! Loads components from their sources: a file, a folder, an archive or a registry.

use std::io::{Read as _, Seek as _};
use std::path::{Path, PathBuf};

use arcus_engine::{Error, Kind};
use arcus_plugin::MAX_SIZE;
use arcus_registry::Place;

use super::{signed, unreadable};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::registries::{Registries, to_error};

/// Prefix in arcus.lock for a source that was not contacted: the plugin came in an archive, which names this source.
const IN_BUNDLE: &str = "bundle:";

/// A loaded component, not checked yet.
pub struct Component {
    pub bytes: Vec<u8>,
    /// Its signature, in the format of minisign.
    pub signature: Option<String>,
    /// Its source, as arcus.lock records it.
    pub source: String,
    /// Its source, as messages show it.
    pub shown: String,
}

/// Loads all components of a source. `folder`: the folder of the cluster file. Sources in it are recorded as relative
/// paths.
pub fn load(
    context: &Context,
    folder: Option<&Folder>,
    given: &Path,
) -> Result<Vec<Component>, Error> {
    if let Some(place) = given.to_str().filter(|text| Place::is_meant(text)) {
        return registry(context, place).map(|one| vec![one]);
    }
    let path = file(given)?;
    let shown = path.display().to_string();
    let failed = |error: std::io::Error| unreadable(&shown, &shown, &error);
    let recorded = || folder.map_or_else(|| shown.clone(), |folder| recorded_path(folder, &path));
    if !std::fs::metadata(&path).map_err(failed)?.is_file() {
        return Err(failed(std::io::Error::other("not a regular file")));
    }
    let mut opened = std::fs::File::open(&path).map_err(failed)?;
    let mut head = Vec::new();
    (&mut opened)
        .take(512)
        .read_to_end(&mut head)
        .map_err(failed)?;
    if arcus_registry::is_bundle(&head) {
        opened.rewind().map_err(failed)?;
        let all = arcus_registry::read(std::io::BufReader::new(opened), &shown, MAX_SIZE as u64)
            .map_err(to_error)?;
        let component = |one: arcus_registry::Bundled| {
            // Record the source that the archive claims only if it is a valid place in a registry.
            let claimed = one
                .source
                .as_deref()
                .and_then(|text| Place::parse(text).ok());
            let source =
                claimed.map_or_else(recorded, |place| format!("{IN_BUNDLE}{}", place.source()));
            Component {
                bytes: one.component,
                signature: one.signature,
                source,
                shown: shown.clone(),
            }
        };
        return Ok(all.into_iter().map(component).collect());
    }
    let bytes = read_file(&path)?;
    let signature = signed::read(std::fs::File::open(signed::file_name(&shown)))?;
    Ok(vec![Component {
        bytes,
        signature,
        source: recorded(),
        shown,
    }])
}

pub fn load_one(context: &Context, given: &Path) -> Result<Component, Error> {
    let [one] = <[Component; 1]>::try_from(load(context, None, given)?).map_err(|all| {
        Error::new(
            Kind::Input,
            "plugin.several",
            format!("found {} components in {}", all.len(), given.display()),
        )
        .help("give a file with one component")
    })?;
    Ok(one)
}

/// Pulls a component from a registry. Without a version, the highest one.
fn registry(context: &Context, text: &str) -> Result<Component, Error> {
    let place = Place::parse(text).map_err(to_error)?;
    let registries = Registries::of(context, &place)?;
    let registry = registries.open(&place)?;
    let version = match &place.version {
        Some(version) => version.clone(),
        None => registry.newest().map_err(to_error)?,
    };
    let pulled = registry.pull(&version, MAX_SIZE as u64).map_err(to_error)?;
    Ok(Component {
        bytes: pulled.component,
        signature: pulled.signature,
        source: place.source(),
        shown: place.at(version).to_string(),
    })
}

/// A recorded source without the mark that the plugin came in an archive.
pub fn origin(source: &str) -> &str {
    source.strip_prefix(IN_BUNDLE).unwrap_or(source)
}

/// Converts a recorded source to one that [`load`] accepts.
pub fn from_lock(folder: &Folder, name: &str, source: &str) -> Result<PathBuf, Error> {
    if source.starts_with(IN_BUNDLE) {
        return Err(Error::new(
            Kind::Input,
            "plugin.no-source",
            format!("cannot fetch {name} again: it came from an archive"),
        )
        .help(format!(
            "give the file of the new version: arcus plugin update {name} FILE"
        )));
    }
    Ok(if Place::is_meant(source) {
        PathBuf::from(source)
    } else {
        folder.path.join(source)
    })
}

/// The path of a component: the given file, or the only `.wasm` file in the given folder.
pub fn file(given: &Path) -> Result<PathBuf, Error> {
    let shown = given.display().to_string();
    let failed = |error: std::io::Error| unreadable(&shown, &shown, &error);
    if !std::fs::metadata(given).map_err(failed)?.is_dir() {
        return Ok(given.to_owned());
    }
    let mut found = Vec::new();
    for entry in std::fs::read_dir(given).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == "wasm")
            && path.is_file()
        {
            found.push(path);
        }
    }
    found.sort();
    match found.as_slice() {
        [one] => Ok(one.clone()),
        [] => Err(Error::new(
            Kind::Input,
            "plugin.none-there",
            format!("found no component in {shown}"),
        )
        .help("if it is a plugin's crate, build it first: arcus plugin build")),
        many => {
            let names: Vec<String> = many
                .iter()
                .filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned()))
                .collect();
            Err(Error::new(
                Kind::Input,
                "plugin.several",
                format!("found several components in {shown}: {}", names.join(", ")),
            )
            .help("give one of them"))
        }
    }
}

/// Reads a component. Stops after `MAX_SIZE`, because the file may be anything.
pub fn read_file(path: &Path) -> Result<Vec<u8>, Error> {
    let failed = |error: &std::io::Error| {
        unreadable(
            &path.display().to_string(),
            &path.display().to_string(),
            error,
        )
    };
    if !std::fs::metadata(path)
        .map_err(|error| failed(&error))?
        .is_file()
    {
        return Err(failed(&std::io::Error::other("not a regular file")));
    }
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_SIZE as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| failed(&error))?;
    Ok(bytes)
}

/// A path as arcus.lock records it.
/// Relative ones, and those in the folder of the cluster file, begin at that folder, so that they are valid for all operators.
fn recorded_path(folder: &Folder, path: &Path) -> String {
    let absolute = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let inside = folder.path.canonicalize().ok().and_then(|folder| {
        let mut above = folder.ancestors().enumerate();
        match above.find_map(|(up, it)| Some((up, absolute.strip_prefix(it).ok()?)))? {
            (0, rest) => Some(format!("./{}", rest.display())),
            (up, rest) => path
                .is_relative()
                .then(|| format!("{}{}", "../".repeat(up), rest.display())),
        }
    });
    inside.unwrap_or_else(|| absolute.display().to_string())
}
