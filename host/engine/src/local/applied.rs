//! Keeps a copy of the last applied cluster file, to find the nodes whose lines the operator has deleted or added since.

use arcus_cluster::{Cluster, Diagnostic, File, Severity};
use arcus_plugin::replace_file;
use cap_std::fs::Dir;

use crate::local::folder::{existing_state_folder, state_folder};
use crate::local::stored;
use crate::local::stored::Unreadable;
use crate::model::error::Error;

/// Name of the copy in `.arcus`. Several clusters can share this folder.
fn name(cluster: &Cluster) -> String {
    format!("applied-{}.yaml", cluster.id)
}

/// Whether this path is one from [`last_applied`].
pub fn is_copy(path: &str) -> bool {
    path.starts_with(".arcus/applied-")
}

/// The last applied file of this cluster: its path, from the folder of the cluster file, and its content.
pub fn last_applied(folder: &Dir, cluster: &Cluster) -> Option<(String, Cluster)> {
    existing_state_folder(folder)?;
    let path = format!(".arcus/{}", name(cluster));
    let last = File::read(folder, &path).ok()?.cluster().ok()?;
    Some((path, last))
}

/// Fails if the copy is newer or damaged. The files that it names need not exist anymore.
pub fn check(state: &Dir, cluster: &Cluster) -> Result<(), Error> {
    let name = name(cluster);
    let damaged = |mistakes: Vec<Diagnostic>| {
        let first = mistakes.iter().find(|one| one.severity == Severity::Error);
        Unreadable::Damaged(first.map_or_else(String::new, |one| match one.span {
            Some(span) => format!("line {}: {}", span.line, one.message),
            None => one.message.clone(),
        }))
    };
    let read = || {
        let Some(bytes) = stored::content(state, &name)? else {
            return Ok(());
        };
        let file = File::from_bytes(&name, &bytes).map_err(damaged)?;
        stored::check_version(file.value(), arcus_cluster::FORMAT)?;
        file.cluster().map(drop).map_err(damaged)
    };
    let loss = "the next apply does not remove nodes whose lines you have deleted";
    read().map_err(|why| why.error(&name, loss))
}

fn defaults_name(cluster: &Cluster) -> String {
    format!("defaults-{}", cluster.id)
}

/// Whether a whole apply from this folder has had the safe defaults. That saves a plan the question to the nodes.
pub fn has_defaults(folder: &Dir, cluster: &Cluster) -> bool {
    existing_state_folder(folder).is_some_and(|state| state.exists(defaults_name(cluster)))
}

/// Stores the copy.
pub fn keep(folder: &Dir, cluster: &Cluster, file: &File) -> std::io::Result<()> {
    let text = file.source().text();
    let state = state_folder(folder)?;
    replace_file(&state, name(cluster), 0o600, text.as_bytes())?;
    state.write(defaults_name(cluster), "")
}

/// Deletes the copy. One that stays only keeps the next apply from checking the machines first.
pub fn forget(folder: &Dir, cluster: &Cluster) {
    if let Some(state) = existing_state_folder(folder) {
        let _ = state.remove_file(name(cluster));
    }
}
