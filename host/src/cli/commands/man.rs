//! `arcus man`: writes the manual pages, for packages of Arcus.

use std::path::Path;

use arcus_engine::{Error, Kind};

use crate::cli::args::command;

/// Writes a page for `arcus` and one for each command into a folder.
pub fn run(folder: &Path) -> Result<(), Error> {
    std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(command(), folder))
        .map_err(|error| {
            let message = format!(
                "cannot write the manual pages to {}: {error}",
                folder.display()
            );
            Error::new(Kind::Input, "man.unwritable", message).help("choose a writable folder")
        })
}
