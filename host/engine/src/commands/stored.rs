//! Checks all files in `.arcus`.

use cap_std::fs::Dir;
use serde_json::Value;

use crate::cluster::site::Site;
use crate::local::folder::open_state;
use crate::local::journal::Journal;
use crate::local::stored::{Unreadable, content, oldest, parse};
use crate::local::{applied, fetched, verification};
use crate::model::error::{Error, Kind};

/// Caches in `.arcus`. A damaged one is rebuilt, but a newer one is not replaced.
const CACHES: [&str; 2] = [
    crate::plan::prefetch::NAME,
    crate::cluster::secrets::artifacts::NAME,
];

fn check_cache(state: &Dir, name: &str) -> Result<(), Error> {
    let bytes = content(state, name).ok().flatten().unwrap_or_default();
    match parse::<Value>(&bytes, oldest()) {
        Err(newer @ Unreadable::Newer { .. }) => Err(newer.error(name, "")),
        _ => Ok(()),
    }
}

/// Checks that everything in `.arcus` can be read. Commands call this before they use or replace any of it.
///
/// # Errors
/// One for each file that is newer or damaged.
pub fn check_stored(site: &Site) -> Result<(), Error> {
    // Reading must not create the folder.
    if site.folder.symlink_metadata(".arcus").is_err() {
        return Ok(());
    }
    let state = open_state(&site.folder)?;
    let runs = Journal::runs(&state)
        .map_err(|error| Unreadable::from(error).error("runs", "the history is lost"))?;
    let journals = runs.iter().map(|run| Journal::read(&state, run).map(drop));
    let others = [
        verification::read(&state).map(drop),
        applied::check(&state, &site.cluster),
        fetched::check(&state),
    ];
    let caches = CACHES.map(|name| check_cache(&state, name));
    let errors = journals.chain(others).chain(caches).filter_map(Result::err);
    let troubles = errors.flat_map(|error| error.troubles);
    Error::many(Kind::Input, troubles.collect()).into_result()
}
