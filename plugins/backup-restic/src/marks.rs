//! Explains the marks of backups whose files may not fit together.

use arcus_backup_types::Marked;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// A check names at most so many volumes.
const SHOWN: usize = 20;

fn with_last_good(it: &Marked) -> String {
    let unmarked = (it.unmarked.as_ref()).map_or("none".into(), |it| format!("{it} UTC"));
    let why = match it.obstacle.as_deref() {
        Some("too-large") => ", and is too large for a copy on the node",
        Some("too-busy") => ", and changes too fast for a short pause",
        _ => "",
    };
    format!(
        "{}{why} (last backup without a mark: {unmarked})",
        describe(&it.path, &it.mark)
    )
}

pub fn describe(path: &str, mark: &str) -> String {
    let name = match path {
        "." => "the rest of the shared directory",
        path => path,
    };
    match mark {
        "changed" => format!("{name} changed while it was read"),
        "unproven" => format!("{name} has no proof that its hook ended well"),
        "no-hook" => format!("{name} was saved while the pod with its hook did not run"),
        // A later release has saved it.
        other => format!("{name} has the mark `{other}`"),
    }
}

/// The check `consistency`.
pub fn finding(all: &[Marked]) -> Finding {
    if all.is_empty() {
        return passed("no backup of a volume has a mark");
    }
    let mut texts = Vec::from_iter(all.iter().take(SHOWN).map(with_last_good));
    if all.len() > SHOWN {
        texts.push(format!(
            "and {} more, which `arcus-backup status` lists on a node that saves volumes",
            all.len() - SHOWN
        ));
    }
    match all.iter().any(|it| it.obstacle.is_some()) {
        false => warned(texts.join("; ")),
        true => warned(texts.join("; ")).help(
            "give its pod the annotation `arcus/backup-dump`, or use a disk (ReadWriteOnce) on bricks with XFS, which any size can have; \
             for a copy, free space in /var/lib/arcus-agent; then run `arcus backup`",
        ),
    }
}

/// The warning of a restore. `volumes`: each with its mark.
pub fn warning(volumes: &str) -> Problem {
    let message = format!("the saved files may not fit together: {volumes}");
    problem("backup.marked", message).help(
        "check the application's data; `arcus restore --list --claim NAMESPACE/NAME` shows its other backups",
    )
}
