//! Builds a plugin file from a core module and a manifest.

use std::collections::BTreeSet;

use arcus_plan::manifest::Manifest;
use wasm_encoder::{ComponentSection as _, CustomSection};
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::{Resolve, SourceMap};

use crate::{CONTRACT_VERSION, ComponentError, Inspection, contract::PACKAGE, inspect};

/// The files of the contract, as (name, text).
const WIT: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/wit.rs"));

/// Converts a core module into a component with this manifest, and checks the result like a plugin that is loaded.
///
/// The module must be built for `wasm32-unknown-unknown`. If it has no type section, because it was built without the
/// SDK, it gets the types of the interfaces that it exports. If `module` is already a component, only the manifest is added.
///
/// The same input gives the same bytes.
///
/// # Errors
/// If the module cannot be converted, or the result is not a valid plugin.
pub fn componentize(
    module: &[u8],
    manifest: &Manifest,
) -> Result<(Vec<u8>, Inspection), ComponentError> {
    let mut bytes = if module.get(4..8) == Some(&[0x0d, 0, 1, 0]) {
        module.to_vec()
    } else {
        with_types(module).and_then(|module| encode(&module)).map_err(|error| {
            ComponentError::new(
                "plugin.encode",
                format!("cannot convert the core module into a component: {error}"),
                "in Rust, build it for `wasm32-unknown-unknown` as a `cdylib` that exports a plugin with the SDK's macro; for other languages see docs/writing-plugins/other-languages.md",
            )
        })?
    };
    let data = manifest.to_section();
    CustomSection {
        name: arcus_plan::manifest::SECTION.into(),
        data: data.as_slice().into(),
    }
    .append_to_component(&mut bytes);
    let inspection = inspect(&bytes)?;
    Ok((bytes, inspection))
}

fn encode(module: &[u8]) -> Result<Vec<u8>, String> {
    let mut encoder = ComponentEncoder::default();
    encoder
        .validate(true)
        .module(module)
        .map_err(|error| format!("{error:#}"))?;
    encoder.encode().map_err(|error| format!("{error:#}"))
}

/// Adds the contract's types to a module that was built without the SDK. The names of its exports tell which interfaces it has.
fn with_types(module: &[u8]) -> Result<Vec<u8>, String> {
    let mut interfaces = BTreeSet::new();
    for payload in Parser::new(0).parse_all(module) {
        match payload.map_err(|error| error.to_string())? {
            Payload::CustomSection(section) if section.name().starts_with("component-type") => {
                return Ok(module.to_vec());
            }
            Payload::ExportSection(section) => {
                for export in section {
                    let export = export.map_err(|error| error.to_string())?;
                    if let Some((interface, _)) = export.name.split_once('#') {
                        interfaces.insert(interface.to_owned());
                    }
                }
            }
            _ => {}
        }
    }
    let mut module = module.to_vec();
    let mut files = SourceMap::new();
    for (name, text) in WIT {
        files.push(std::path::Path::new(name), *text);
    }
    let mut resolve = Resolve::default();
    let group = files.parse().map_err(|(_, error)| error.to_string())?;
    resolve
        .push_group(group)
        .map_err(|error| error.to_string())?;
    let exports: String = interfaces
        .iter()
        .map(|interface| format!(" export {interface};"))
        .collect();
    let world = format!(
        "package arcus:built; world built {{ import {PACKAGE}/log@{CONTRACT_VERSION}; import {PACKAGE}/observe@{CONTRACT_VERSION};{exports} }}"
    );
    let package = resolve
        .push_str("built.wit", &world)
        .map_err(|error| error.to_string())?;
    let world = resolve
        .select_world(&[package], Some("built"))
        .map_err(|error| error.to_string())?;
    wit_component::embed_component_metadata(
        &mut module,
        &resolve,
        world,
        StringEncoding::UTF8,
        false,
    )
    .map_err(|error| format!("{error:#}"))?;
    Ok(module)
}
