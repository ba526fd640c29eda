//! How far the repair of a storage node has come.

use crate::config::layout::{Brick, Layout};
use arcus_sdk::prelude::*;

/// Exists on a reinstalled node from the first change of its repair to the last, so that an interrupted repair continues.
pub const RECORD: &str = "/var/lib/glusterd/arcus-repair";
/// In the record: the bricks that had their files when the repair began, with commas. Release 5 wrote no such line.
pub const KEPT: &str = "kept";

pub fn ask_record() -> Ask<Option<FileFact>> {
    probe::content(RECORD, 65_536)
}

/// The name of a brick in the steps of its reset, and in the consent.
pub fn subject(layout: &Layout, brick: &Brick) -> String {
    let mut own = layout.bricks.iter().filter(|it| it.node == brick.node);
    match own.position(|it| it == brick) {
        None | Some(0) => brick.node.clone(),
        Some(place) => format!("{}:brick-{}", brick.node, place + 1),
    }
}

/// The last job that has reset this brick.
pub fn ask_reset(layout: &Layout, brick: &Brick) -> Ask<Option<JobFact>> {
    probe::job(format!(
        "{}:{}",
        layout.id("refill"),
        subject(layout, brick)
    ))
}

/// Whether the brick still needs its reset. The directory does not show that: a reset first gives it the id of the
/// volume, and only at its end tells the other bricks that this one lacks their files.
pub fn awaits_reset(path: &str, record: Option<&FileFact>, reset: Option<&JobFact>) -> bool {
    let keeps = |record: &FileFact| {
        let text = record.text();
        let kept = text
            .lines()
            .find_map(|it| it.strip_prefix(KEPT)?.strip_prefix('='));
        kept.is_some_and(|all| all.split(',').any(|it| it == path))
    };
    match reset {
        Some(job) => job.status != Some(0),
        None => record.is_some_and(|it| !keeps(it)),
    }
}
