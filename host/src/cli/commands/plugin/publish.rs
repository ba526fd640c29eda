//! `arcus plugin publish`: pushes a component to a registry, with its version as the tag. Never replaces a published
//! version.

use std::path::Path;

use arcus_engine::Error;
use arcus_registry::Place;

use super::pack::artefact;
use super::source;
use crate::cli::registries::{Registries, to_error};
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, policy};
use crate::safe;

pub fn run(context: &Context, component: &Path, to: &str) -> Result<(), Error> {
    let place = Place::parse(to).map_err(to_error)?;
    let component = source::load_one(context, component)?;
    let console = &context.console;
    if let Some(signature) = &component.signature {
        let checked = policy::policy(context)?.signer(&component.bytes, signature);
        checked.map_err(|error| policy::to_error(&error))?;
    } else {
        console.note(console.terminal().err.yellow(safe!(
            "{} is not signed: sign it first, e.g. `minisign -Sm {}`",
            Untrusted::line(&component.shown),
            Untrusted::line(&component.shown)
        )));
    }
    let (artefact, _) = artefact(component)?;
    let registries = Registries::of(context, &place)?;
    let pushed = registries.open(&place)?.push(&artefact).map_err(to_error)?;
    console.report("place", &pushed.place.to_string());
    console.report("digest", &pushed.digest);
    console.report("known", &pushed.known);
    let word = if pushed.known {
        "already exists"
    } else {
        "published"
    };
    console.data(safe!(
        "{} {}: {}",
        Untrusted::line(&pushed.place.to_string()),
        word,
        Untrusted::word(&pushed.digest)
    ));
    console.data(safe!(
        "to use it: arcus plugin add {}",
        Untrusted::line(&pushed.place.to_string())
    ));
    Ok(())
}
