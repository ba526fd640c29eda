//! Checks whether a plugin file can be used, without compiling or running it.

use std::collections::BTreeSet;

use arcus_plan::file_match::digest;
use arcus_plan::manifest::{Manifest, SECTION};

use crate::{
    Anatomy, ComponentError,
    anatomy::Item,
    contract::{
        CONTRACT_VERSION, EXPECTED_IMPORTS, InterfaceName, concern_of, is_of_libraries,
        required_functions,
    },
};

/// Maximum size of a plugin file, in bytes.
pub const MAX_SIZE: usize = 8 << 20;

/// Maximum size of a manifest, in bytes.
const MAX_MANIFEST: usize = 256 << 10;

/// What is known about a plugin from its file alone.
#[derive(Debug, Clone, PartialEq)]
pub struct Inspection {
    pub manifest: Manifest,
    /// SHA-256 of the whole file, lower-case hex.
    pub digest: String,
    /// Size of the file, in bytes.
    pub size: usize,
    /// The contract's functions that it imports, sorted, for example `arcus:plugin/observe@0.5.0#ask`.
    pub imports: Vec<String>,
    /// WASI interfaces that its language's standard library imports. A call of their functions ends the plugin's call.
    pub withheld: Vec<String>,
    /// Functions that it exports, in the same notation.
    pub exports: Vec<String>,
    /// Interfaces that it names but does not export, including those with types only.
    pub interfaces: Vec<String>,
}

/// Checks that this version of Arcus can use a plugin. Runs no code and does not validate function bodies, which the
/// compiler does.
///
/// # Errors
/// The first error, in the order in which an author would fix them.
pub fn inspect(bytes: &[u8]) -> Result<Inspection, ComponentError> {
    check_header(bytes)?;
    Anatomy::read(bytes)?.inspect(digest(bytes), bytes.len())
}

const REBUILD: &str = "build the plugin with `arcus plugin build` and use the file that it writes";

/// Refuses files that are not components, with clearer messages than those of a parser.
///
/// # Errors
/// What the file is instead.
pub fn check_header(bytes: &[u8]) -> Result<(), ComponentError> {
    if bytes.len() > MAX_SIZE {
        let message = format!("it has {} bytes, but the limit is {MAX_SIZE}", bytes.len());
        return Err(ComponentError::new(
            "plugin.too-large",
            message,
            "strip debug information and optimise for size (`strip = \"debuginfo\"`, `opt-level = \"z\"`)",
        ));
    }
    if bytes.is_empty() {
        return Err(ComponentError::new(
            "plugin.not-wasm",
            "it is empty",
            REBUILD,
        ));
    }
    if !bytes.starts_with(b"\0asm") {
        let what = if std::str::from_utf8(&bytes[..bytes.len().min(64)]).is_ok() {
            "text"
        } else {
            "binary data"
        };
        return Err(ComponentError::new(
            "plugin.not-wasm",
            format!("it is {what}, not WebAssembly"),
            REBUILD,
        ));
    }
    match bytes.get(4..8) {
        Some([1, 0, 0, 0]) => Err(ComponentError::new(
            "plugin.core-module",
            "it is a core module, not a component",
            REBUILD,
        )),
        Some([0x0d, 0, 1, 0]) => Ok(()),
        Some(other) => Err(ComponentError::damaged(format!(
            "its format version {} is unknown",
            hex::encode(other)
        ))),
        None => Err(ComponentError::damaged("it is truncated within its header")),
    }
}

impl Anatomy {
    /// Checks that this version of Arcus can use the component.
    ///
    /// # Errors
    /// Same as [`inspect`].
    pub fn inspect(&self, digest: String, size: usize) -> Result<Inspection, ComponentError> {
        let exports: Vec<String> = self.exports.iter().map(Item::to_string).collect();
        self.check_versions()?;
        self.check_imports()?;
        let manifest = self.manifest()?;
        self.check_exports(&manifest)?;
        Ok(Inspection {
            digest,
            size,
            imports: self
                .imports
                .iter()
                .filter(|item| !is_of_libraries(&item.interface))
                .map(Item::to_string)
                .collect(),
            withheld: self
                .interfaces
                .iter()
                .filter(|name| is_of_libraries(name))
                .cloned()
                .collect(),
            exports,
            interfaces: self
                .interfaces
                .iter()
                .filter(|name| !self.exports.iter().any(|item| item.interface == **name))
                .cloned()
                .collect(),
            manifest,
        })
    }

    /// Checks the contract version first: without a supported version, later errors would be misleading.
    fn check_versions(&self) -> Result<(), ComponentError> {
        for name in &self.interfaces {
            if let Some(name) = InterfaceName::parse(name)
                && !name.has_version(CONTRACT_VERSION)
            {
                let version = if name.version.is_empty() {
                    "no version"
                } else {
                    name.version
                };
                return Err(ComponentError::new(
                    "plugin.contract-version",
                    format!(
                        "it was built for {version} of the contract (interface `{}`), but this version of Arcus supports {CONTRACT_VERSION}",
                        name.interface
                    ),
                    "get the plugin for this contract with `arcus plugin update`; its author sets `contract` in manifest.toml, and builds it with the SDK of this Arcus",
                ));
            }
        }
        Ok(())
    }

    fn check_imports(&self) -> Result<(), ComponentError> {
        let allowed = |item: &&Item| {
            is_of_libraries(&item.interface)
                || InterfaceName::parse(&item.interface).is_some_and(|name| {
                    EXPECTED_IMPORTS.iter().any(|(interface, function)| {
                        name.interface == *interface && item.function.as_deref() == Some(function)
                    })
                })
        };
        let (wasi, others): (Vec<&Item>, Vec<&Item>) = self
            .imports
            .iter()
            .filter(|item| !allowed(item))
            .partition(|item| item.interface.starts_with("wasi:"));
        if !wasi.is_empty() {
            let interfaces: BTreeSet<&str> =
                wasi.iter().map(|item| item.interface.as_str()).collect();
            return Err(ComponentError::new(
                "plugin.imports-wasi",
                format!(
                    "it imports {} of the operating system, which plugins cannot use: {}",
                    plural(interfaces.len(), "interface"),
                    list(interfaces)
                ),
                "do not use files, sockets, clocks or random numbers; code built for `wasm32-unknown-unknown`, as by `arcus plugin build`, has no such imports",
            ));
        }
        if !others.is_empty() {
            return Err(ComponentError::new(
                "plugin.imports",
                format!(
                    "it imports functions that plugins cannot use: {}",
                    list(others)
                ),
                "import only `log.emit` and `observe.ask`",
            ));
        }
        Ok(())
    }

    fn manifest(&self) -> Result<Manifest, ComponentError> {
        let section = match self.sections.as_slice() {
            [] => {
                return Err(ComponentError::new(
                    "plugin.manifest-missing",
                    format!("it has no manifest (custom section `{SECTION}`)"),
                    REBUILD,
                ));
            }
            [section] => section,
            more => {
                return Err(ComponentError::new(
                    "plugin.manifest-wrong",
                    format!("it has {} manifests", more.len()),
                    REBUILD,
                ));
            }
        };
        let wrong = |message: String| {
            ComponentError::new(
                "plugin.manifest-wrong",
                message,
                "fix `manifest.toml`, then build the plugin again",
            )
        };
        if section.len() > MAX_MANIFEST {
            return Err(wrong(format!(
                "its manifest has {} bytes, but the limit is {MAX_MANIFEST}",
                section.len()
            )));
        }
        Manifest::parse(section).map_err(|error| wrong(error.to_string()))
    }

    fn check_exports(&self, manifest: &Manifest) -> Result<(), ComponentError> {
        let has = |(interface, function): &(&str, &str)| {
            self.exports.iter().any(|item| {
                item.function.as_deref() == Some(*function)
                    && InterfaceName::parse(&item.interface)
                        .is_some_and(|name| name.interface == *interface)
            })
        };
        let concerns: BTreeSet<_> = self
            .exports
            .iter()
            .filter_map(|item| concern_of(InterfaceName::parse(&item.interface)?.interface))
            .collect();
        let concern = manifest.concern;
        if concerns.iter().any(|found| *found != concern) {
            return Err(ComponentError::new(
                "plugin.concern",
                format!(
                    "its manifest has the concern `{}`, but it exports the functions of {}",
                    concern.as_str(),
                    list(concerns.iter().map(|c| c.as_str()))
                ),
                "set `concern` in `manifest.toml` to the concern that the code implements, and implement only one",
            ));
        }
        let missing: Vec<String> = required_functions(concern)
            .iter()
            .filter(|f| !has(f))
            .map(|(i, f)| format!("{i}.{f}"))
            .collect();
        if !missing.is_empty() {
            return Err(ComponentError::new(
                "plugin.export-missing",
                format!(
                    "it does not export all functions of the concern `{}`; missing: {}",
                    concern.as_str(),
                    list(missing)
                ),
                "implement the SDK's trait for the concern and export it with the SDK's macro",
            ));
        }
        Ok(())
    }
}

/// Lists at most eight items, because a component can have thousands.
fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let mut names: Vec<String> = items
        .into_iter()
        .map(|item| format!("`{}`", item.to_string()))
        .collect();
    let more = names.len().saturating_sub(8);
    names.truncate(8);
    if more > 0 {
        names.push(format!("and {more} more"));
    }
    names.join(", ")
}

fn plural(count: usize, noun: &str) -> String {
    if count == 1 {
        format!("1 {noun}")
    } else {
        format!("{count} {noun}s")
    }
}
