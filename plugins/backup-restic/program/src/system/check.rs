//! Checks the repository, and reads a part of its data. The note `checked` has the result.

use anyhow::{Context, Result};

use super::notes;
use super::restic::Restic;
use crate::model::DAY;
use crate::run::locks::Access;

/// About 500 MB.
const PACKS_IN_A_PART: usize = 30;
const MOST_PARTS: usize = 90;

/// Once a day, and every hour while it fails.
pub fn is_due() -> bool {
    let age = notes::path("checked")
        .metadata()
        .ok()
        .and_then(|it| it.modified().ok()?.elapsed().ok());
    age.is_none_or(|it| it.as_secs() >= DAY.unsigned_abs()) || notes::lines("checked") != ["passed"]
}

pub fn has_failed() -> bool {
    notes::read("checked").is_some_and(|it| it.starts_with("failed"))
}

/// A part that fails is read again next time.
pub fn check(restic: &Restic) -> Result<()> {
    let noted = notes::read("next-part").unwrap_or_default();
    let mut numbers = noted.split_whitespace().flat_map(str::parse::<usize>);
    // Each node begins at another part.
    let turn = numbers.next().unwrap_or(std::process::id() as usize);
    let parts = match numbers.next() {
        Some(parts) => parts,
        None => {
            restic
                .ask(&["list", "packs"], Access::Unlocked)?
                .lines()
                .count()
                / PACKS_IN_A_PART
                + 1
        }
    }
    .clamp(1, MOST_PARTS);
    let subset = format!("--read-data-subset={}/{parts}", turn % parts + 1);
    // Without a lock, it stops no backup. With one, it cannot meet a prune.
    let run = |access| restic.run(&mut restic.reading(&["check", &subset], access));
    let Err(error) = run(Access::Unlocked).or_else(|_| run(Access::Locked)) else {
        notes::write("next-part", format!("{}\n", turn + 1))?;
        notes::remove("old-damage")?;
        // Somebody has repaired it.
        if has_failed() {
            notes::write(notes::REPAIRED, "")?;
        }
        return notes::write("checked", "passed\n");
    };
    notes::write("next-part", format!("{turn} {parts}\n"))?;
    if !error.to_string().contains("already locked") {
        notes::write("checked", format!("failed {error}\n"))?;
    }
    Err(error).context("the repository has failed its check")
}
