//! Free inodes. Without them, no file can be created, although the disk has space.
//!
//! The manifest needs the query `inodes`: `argv = ["stat", "-f", "-c", "%c %d", "<path:/>"]`.

use crate::ask::answers::{Ask, Observed};
use crate::ask::fact::OutputText;
use crate::ask::probe;
use crate::check::findings::{Finding, failed, passed, warned};
use arcus_contract::facts::Output;

/// Fewer than these are gone with the next files. GlusterFS needs several for each.
const LEAST: u64 = 16;

/// The probe for the file system that has this path.
pub fn ask(path: &str) -> Ask<Output> {
    probe::query("inodes", [path])
}

/// Warns below a tenth. `place` names the file system. `None`: it has no fixed number of inodes, or does not answer.
pub fn finding(place: &str, answer: &Observed<Output>) -> Option<Finding> {
    let text = answer.known()?.text();
    let (all, free) = text.trim().split_once(' ')?;
    let (all, free) = (all.parse::<u64>().ok()?, free.parse::<u64>().ok()?);
    let count = format!("{free} of {all} inodes are free");
    match free {
        _ if all == 0 => None,
        ..LEAST => Some(failed(format!(
            "no file can be created in {place}: {count}"
        ))),
        _ if free < all / 10 => Some(warned(format!("{place} has too many files: {count}"))),
        _ => Some(passed(count)),
    }
}
