//! Reads the manifests of all plugins that the cluster file can use.

use std::collections::BTreeSet;

use arcus_embedded::embedded;
use arcus_engine::{Admission, Error};
use arcus_plan::manifest::Manifest;

use super::{read, read_component};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::session::approvals;

/// The built-in plugins, then those that the cluster file names or that arcus.lock pins.
pub fn manifests(context: &Context) -> Result<Vec<Manifest>, Error> {
    let mut all = Vec::new();
    for plugin in embedded() {
        all.push(read(plugin.name, plugin.bytes)?.manifest);
    }
    // A file with mistakes is no error here: the operator may want the editor's help to correct it.
    if let Ok(folder) = Folder::open(&context.global.file)
        && folder.dir.exists(&folder.name)
        && add_third_party(context, &folder, &mut all).is_err()
    {
        let note = "cannot read the third-party plugins of the cluster file; run `arcus validate`";
        context.console.note(note);
    }
    Ok(all)
}

fn add_third_party(
    context: &Context,
    folder: &Folder,
    all: &mut Vec<Manifest>,
) -> Result<(), Error> {
    let cluster = folder.cluster()?;
    let admission = Admission::open(&folder.dir, approvals(context, folder, &cluster)?)?;
    for name in BTreeSet::from_iter(cluster.plugins.keys().chain(admission.lock.pins.keys())) {
        if let Some(path) = admission.path(&cluster, name) {
            all.push(read(&path, &read_component(folder, name, &path)?)?.manifest);
        }
    }
    Ok(())
}
