//! The phase of the migration: one line in a file on each manager, written before the phase begins.

use crate::route::{MEMORY, Route};
use arcus_sdk::prelude::*;

/// A phase. If managers differ, the latest one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// No migration is in progress, or it is being prepared.
    None,
    /// The live copy runs.
    Copying,
    /// Users are stopped; then the changes are copied and everything is compared.
    Freezing,
    /// The nodes switch to the new storage.
    Switching,
    /// The new storage is in use. A rollback also begins in this phase.
    Thawed,
    /// Rollback with changes: users are stopped, and the changes are copied to the old storage.
    Reversing,
    /// Rollback: the old storage has all files, and the nodes switch back.
    Returning,
    /// The old storage is released.
    Confirming,
}

const WORDS: [(Phase, &str); 7] = [
    (Phase::Copying, "phase 2 of 7, live copy"),
    (Phase::Freezing, "phase 3 of 7, freeze"),
    (Phase::Switching, "phase 5 of 7, switch"),
    (Phase::Thawed, "phase 6 of 7, in use again, not confirmed"),
    (Phase::Reversing, "on the way back by a reverse migration"),
    (Phase::Returning, "on the way back"),
    (
        Phase::Confirming,
        "phase 7 of 7, letting go of the old storage",
    ),
];

impl Phase {
    /// The text in the phase file and in messages. Running migrations depend on it.
    pub fn words(self) -> &'static str {
        WORDS
            .iter()
            .find(|(phase, _)| *phase == self)
            .map_or("not begun", |(_, words)| words)
    }

    /// The receipt's name of the copy in this phase.
    pub fn copy(self) -> Option<&'static str> {
        match self {
            Self::Copying => Some("live"),
            Self::Freezing => Some("final"),
            Self::Thawed => Some("back-live"),
            Self::Reversing => Some("back"),
            _ => None,
        }
    }

    /// The verb of the steps that write this phase.
    pub fn verb(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Copying => "copying",
            Self::Freezing => "freezing",
            Self::Switching => "switching",
            Self::Thawed => "thawed",
            Self::Reversing => "reversing",
            Self::Returning => "returning",
            Self::Confirming => "confirming",
        }
    }
}

/// Path of the phase file.
pub fn path() -> String {
    format!("{MEMORY}/phase")
}

/// Old and new storage, as in the phase file. It names the place for disks, because after the freeze no mount would show
/// that an edited cluster file hides it.
pub fn ends(route: &Route) -> String {
    let disks = route.disks.map_or("", |_| " and its place for disks");
    format!("from {}{disks} to {}", route.old.name, route.new.name)
}

/// Content of the phase file.
pub fn line(route: &Route, phase: Phase) -> String {
    format!("{}; {}\n", phase.words(), ends(route))
}

/// Parses a manager's phase file. Fails if it belongs to another migration.
pub fn parse(route: &Route, node: &Node, text: &str) -> Result<Phase, Problem> {
    let text = text.trim_end();
    let known = text.split_once("; ").and_then(|(words, ends)| {
        let phase = WORDS.iter().find(|(_, known)| *known == words)?.0;
        (ends == self::ends(route)).then_some(phase)
    });
    known.ok_or_else(|| {
        let help = "finish it first, with its own cluster file: `arcus migrate start`, `rollback` or `confirm`";
        problem("migrate.another", format!("another migration is in progress: {text}")).on(node).help(help)
    })
}

/// Like [`write`], for a second phase in the same plan. The phase file has changed since planning. Without a group, the
/// step would need a new plan, while users wait.
pub fn write_next(route: &Route, phase: Phase, after: &[Planned], plan: &mut Plan) -> Vec<Planned> {
    let notes = write(route, phase, after, plan);
    // Steps of a group are checked again when their turn comes. Each manager has its own group, so that none waits for
    // another.
    route
        .keepers
        .iter()
        .zip(notes)
        .map(|(node, note)| note.group(format!("note@{}", node.name)))
        .collect()
}

/// Steps that write a phase on every manager.
pub fn write(route: &Route, phase: Phase, after: &[Planned], plan: &mut Plan) -> Vec<Planned> {
    let each = route.keepers.iter().map(|node| {
        plan.file(
            phase.verb(),
            node,
            file(path()).content(line(route, phase)).mode(0o600),
        )
        .title(format!("record the phase: {}", phase.words()))
        .after(after)
    });
    each.collect()
}
