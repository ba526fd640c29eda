//! What the restores of a claim and of the cluster share.

use crate::config::{NOTES, PROGRAM, TRANSFER_S};
use crate::status::{Backup, Kind, Status};
use arcus_backup_types::{CHOICE, Older};
use arcus_sdk::prelude::*;

pub fn chosen(request: &RestoreRequest) -> Option<&str> {
    request.before.as_deref()?.strip_prefix(CHOICE)
}

/// Names volumes that return from an earlier backup than the chosen one.
pub fn warn_of_older<'a>(behind: impl IntoIterator<Item = &'a Older>, plan: &mut Plan) {
    let describe = |it: &Older| format!("{} ({})", it.path, it.time.as_deref().unwrap_or("never"));
    let all = Vec::from_iter(behind.into_iter().map(describe));
    if !all.is_empty() {
        let message = format!(
            "this backup could not save all volumes; the last complete ones, in UTC: {}",
            all.join(", ")
        );
        plan.warn(problem("backup.behind", message).help("these return as they were then"));
    }
}

/// `arguments`: those of `arcus-backup dump`, with the pod first.
pub fn warn_of_dump(arguments: &str, has_files: bool, plan: &mut Plan) {
    let pod = arguments.split(' ').next().unwrap_or_default();
    let why = if has_files {
        "its files were saved while it ran, and may not be from one moment"
    } else {
        "the backup does not have its files"
    };
    let message = format!("you must load the dump of the pod {pod}: {why}");
    plan.warn(problem("backup.load-dump", message).help(format!(
        "`arcus-backup dump {arguments}` prints it on a control plane; docs/tasks/backup-databases.md shows how to load it"
    )));
}

/// The backup that the request asks for.
pub fn last<'a>(
    status: &'a Status,
    kind: Kind,
    request: &RestoreRequest,
) -> Result<&'a Backup, Problem> {
    let all = status.backups(kind);
    let help = match all.first() {
        Some(oldest) => format!("the oldest is of {} UTC; give a later time", oldest.time),
        None => "`repository` and `cluster.id` must be those of the cluster that was saved".into(),
    };
    // If all are from the future, the clock of this node is wrong.
    let has_past = all.iter().any(|it| !it.is_future);
    let fits = |it: &&Backup| match request.before.as_deref() {
        Some(ids) if ids.starts_with(CHOICE) => ids.split(' ').any(|id| id == it.id),
        Some(before) => it.time.as_str() < before,
        None => !(it.is_future && has_past),
    };
    let message = format!("the repository has no such backup of {}", kind.title());
    all.into_iter()
        .rfind(fits)
        .ok_or_else(|| problem("backup.none", message).help(help))
}

/// Runs a task of the program, which writes the file `end` when it is done. The task is the verb.
pub fn run(words: &[&str], node: &Node, end: &str, plan: &mut Plan) -> Planned {
    plan.job(words[0], node, [PROGRAM].iter().chain(words).copied())
        .until(
            [probe::file(format!("{NOTES}/{end}")).on(node)],
            "it is done",
            10,
        )
        .timeout_s(TRANSFER_S)
}
