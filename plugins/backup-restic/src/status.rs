//! Asks a node what it knows about the backups.

use crate::config::{Config, PROGRAM};
pub use arcus_backup_types::{Backup, Kind, Status};
use arcus_sdk::prelude::*;
use serde::de::DeserializeOwned;

/// Time in seconds for the next timer, and for a backup that takes longer than the last one.
const GRACE_S: u64 = 3 * 3600;

const NO_PROGRAM: &str = "backup.no-program";

/// What a node has as its program.
#[derive(Clone, Copy, PartialEq)]
pub enum Installed {
    Binary,
    /// It does not know the tasks.
    Other,
}

/// `output`: of the query `status`, here and below.
pub fn installed(output: &Output) -> Option<Installed> {
    match output.status {
        0 => (!output.stdout.is_empty()).then_some(Installed::Binary),
        _ => Some(Installed::Other),
    }
}

pub fn read(output: &Output) -> Result<Status, Problem> {
    match installed(output) {
        None => Ok(Status::default()),
        Some(Installed::Binary) => parse(output),
        Some(Installed::Other) => {
            let message = format!("{PROGRAM} is damaged, or from an earlier release");
            Err(problem(NO_PROGRAM, message).help("run `arcus apply`"))
        }
    }
}

/// What any task of the program has printed.
pub fn parse<T: DeserializeOwned>(output: &Output) -> Result<T, Problem> {
    serde_json::from_slice(&output.stdout).map_err(|error| {
        let message = format!("cannot read the answer of {PROGRAM}: {error}");
        problem("backup.unreadable", message).help("run `arcus apply`")
    })
}

pub fn ask() -> Asks<Observed<Status>> {
    probe::query("status", []).convert(|it| {
        let status = it.or_problem().and_then(|output| read(&output));
        status.map_or_else(Unknown, Known)
    })
}

pub fn of_goal(case: &Case<'_>) -> GoalResult<Status> {
    Ok(read(case.query("status")?).map_err(|it| it.message)?)
}

/// The node answers, but only a new program can read its notes.
pub fn lacks_program(status: &Observed<Status>) -> bool {
    status.problem().is_some_and(|it| it.code == NO_PROGRAM)
}

/// The last backup that is not from the future.
pub struct Last<'a> {
    pub backup: &'a Backup,
    /// Seconds since its oldest part was saved. `None`: a volume was never saved.
    pub age_s: Option<u64>,
    /// That part, if the last run could not save it.
    pub behind: Option<&'a str>,
}

impl<'a> Last<'a> {
    fn of(status: &'a Status, kind: Kind) -> Option<Self> {
        let listing = status.listing.as_ref()?;
        let backup = listing.of(kind).into_iter().rfind(|it| !it.is_future)?;
        let oldest = backup.oldest.as_ref();
        let seconds = oldest.map_or(backup.seconds, |it| it.0);
        Some(Self {
            backup,
            age_s: (seconds != 0).then_some(listing.now.saturating_sub(seconds)),
            behind: (oldest.filter(|_| !backup.behind.is_empty())).map(|it| it.1.as_str()),
        })
    }

    /// Whether the timers should have saved a newer backup by now.
    pub fn is_late(&self, config: &Config) -> bool {
        let limit = u64::from(config.every_hours) * 3600 + GRACE_S;
        self.age_s
            .is_none_or(|age| age > limit.saturating_add(self.backup.took_s))
    }
}

/// The last backup that any of these nodes knows of.
pub fn last<'a>(all: impl IntoIterator<Item = &'a Status>, kind: Kind) -> Option<Last<'a>> {
    all.into_iter()
        .filter_map(|it| Last::of(it, kind))
        .max_by_key(|it| it.backup.seconds)
}
