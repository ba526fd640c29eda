//! What a node knows about the backups: the output of the query `status`.

use crate::config::Config;
use crate::marks::Marked;
use arcus_sdk::prelude::*;

/// Time in seconds for the next timer, and for a backup that takes longer than the last one.
const GRACE_S: u64 = 3 * 3600;

/// Seconds by which the clocks of two nodes may differ, as in the program.
const SKEW_S: u64 = 600;

/// What a backup has. Different nodes can save the two.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Kubernetes,
    Volumes,
}

impl Kind {
    pub const ALL: [Self; 2] = [Self::Kubernetes, Self::Volumes];

    /// The tag in restic.
    pub fn word(self) -> &'static str {
        match self {
            Self::Kubernetes => "kubernetes",
            Self::Volumes => "volumes",
        }
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Kubernetes => "Kubernetes",
            Self::Volumes => "the volumes",
        }
    }
}

/// What a node has as its program.
#[derive(Clone, Copy, PartialEq)]
pub enum Installed {
    Binary,
    Script,
    /// It does not know the tasks.
    Other,
}

pub struct Backup<'a> {
    pub id: &'a str,
    /// In UTC: `2026-05-01 10:00:00`.
    pub time: &'a str,
    pub seconds: u64,
    /// Its time has not come yet, so the clock of some node is or was wrong.
    pub is_future: bool,
}

/// The last backup that is not from the future.
pub struct Last<'a> {
    /// As in [`Backup`].
    pub time: &'a str,
    seconds: u64,
    /// Seconds since its oldest part was saved. `None`: a volume was never saved.
    pub age_s: Option<u64>,
    /// That part, if the last run could not save it.
    pub behind: Option<&'a str>,
    /// Its run is still at work, or was interrupted.
    pub is_unfinished: bool,
    pub marked: Vec<Marked<'a>>,
    /// The dumps whose pods do not run, as for [`Status::behind`].
    pub waiting: Vec<(&'a str, &'a str)>,
    /// How long the last run over all volumes took. Ages count from the start of a run.
    took_s: u64,
}

impl Last<'_> {
    /// Whether the timers should have saved a newer backup by now.
    pub fn is_late(&self, config: &Config) -> bool {
        let limit = u64::from(config.every_hours) * 3600 + GRACE_S;
        self.age_s
            .is_none_or(|age| age > limit.saturating_add(self.took_s))
    }
}

pub struct Status(String);

impl Status {
    pub fn of(output: &Output) -> Self {
        Self(output.text())
    }

    pub fn ask() -> Asks<Observed<Self>> {
        probe::query("status", []).convert(|it| it.as_ref().map(Self::of))
    }

    pub fn lines<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .lines()
            .filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
    }

    pub fn program(&self) -> Option<Installed> {
        Some(match self.lines("program").next()? {
            "binary" => Installed::Binary,
            "script" => Installed::Script,
            _ => Installed::Other,
        })
    }

    /// Whether the repository has opened with the current settings. Otherwise, no backups are listed.
    pub fn is_connected(&self) -> bool {
        self.now().is_some()
    }

    /// The repository to which this node saves now.
    pub fn repository(&self) -> Option<&str> {
        self.lines("repository").next()
    }

    /// The shared directory whose volumes are saved now.
    pub fn shared(&self) -> Option<&str> {
        self.lines("shared").find(|it| !it.is_empty())
    }

    fn now(&self) -> Option<u64> {
        self.lines("now").next()?.parse().ok()
    }

    /// Whether the repository already had backups when this node first opened it, and nobody has adopted them since.
    pub fn is_earlier(&self) -> bool {
        self.lines("owner").any(|it| it == "earlier")
    }

    /// Whether this node may write to the repository.
    pub fn is_owner(&self) -> bool {
        self.lines("owner").any(|it| it == "this")
    }

    /// Whether the files that plugins have listed on this node are saved. `None`: there are none.
    pub fn are_files_saved(&self) -> Option<bool> {
        Some(self.lines("files").next()? == "saved")
    }

    /// The result of the last check of the repository. `Err`: what restic has said.
    pub fn checked(&self) -> Option<Result<(), &str>> {
        Some(
            self.lines("checked")
                .next()?
                .strip_prefix("failed ")
                .map_or(Ok(()), Err),
        )
    }

    /// The volumes that a restore has `left`, that have `failed` or are `marked`, or that its backup `lacks`.
    /// With `dump`: the arguments that get each dump of the restored ones.
    pub fn volumes(&self, word: &str) -> Vec<&str> {
        let all = self.lines("volume").filter_map(|it| it.split_once(' '));
        all.filter(|it| it.0 == word).map(|it| it.1).collect()
    }

    /// The volumes that were restored without their ACLs.
    pub fn lost_acls(&self) -> Vec<&str> {
        self.lines("lost-acls").collect()
    }

    /// Why the last run has failed.
    pub fn error(&self) -> Option<&str> {
        self.lines("error").next()
    }

    /// The ids of the backups that a restore has chosen, in the order of [`Kind::ALL`].
    pub fn restoring(&self) -> Option<Vec<&str>> {
        Some(self.lines("restoring").next()?.split(' ').collect())
    }

    pub fn is_restoring(&self) -> bool {
        self.restoring().is_some()
    }

    /// The oldest first.
    pub fn backups(&self, kind: Kind) -> Vec<Backup<'_>> {
        let read = |line| match str::splitn(line, 4, ' ').collect::<Vec<_>>()[..] {
            [word, id, seconds, time] if word == kind.word() => Some(Backup {
                id,
                time,
                seconds: seconds.parse().ok()?,
                is_future: seconds.parse::<u64>().ok()? > self.now()?.saturating_add(SKEW_S),
            }),
            _ => None,
        };
        self.lines("backup").filter_map(read).collect()
    }

    /// The rest of each line of the catalog that begins with this word and backup.
    pub fn about<'a>(
        &'a self,
        backup: &str,
        word: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let prefix = format!("{word} {backup}");
        self.lines("backup")
            .filter_map(move |it| Some(it.strip_prefix(&prefix)?.trim_start()))
    }

    /// Time and path of the oldest volume in a backup. The time is 0 if the backup lacks it.
    fn oldest(&self, backup: &str) -> Option<(u64, &str)> {
        let (seconds, path) = self.about(backup, "oldest").next()?.split_once(' ')?;
        Some((seconds.parse().ok()?, path))
    }

    /// The volumes that the run of this backup could not save, each with the time of its snapshot, or `never`.
    pub fn behind(&self, backup: &str) -> Vec<(&str, &str)> {
        self.about(backup, "behind")
            .filter_map(|it| it.split_once(' '))
            .collect()
    }

    pub fn waiting(&self, backup: &str) -> Vec<(&str, &str)> {
        self.about(backup, "waiting")
            .filter_map(|it| it.split_once(' '))
            .collect()
    }

    pub fn bytes(&self, backup: &str) -> Option<u64> {
        bytes(self.about(backup, "size").next()?)
    }

    fn last(&self, kind: Kind) -> Option<Last<'_>> {
        let last = self.backups(kind).into_iter().rfind(|it| !it.is_future)?;
        let (oldest, path) = self.oldest(last.id).unzip();
        Some(Last {
            time: last.time,
            seconds: last.seconds,
            age_s: (oldest != Some(0))
                .then_some(self.now()?.saturating_sub(oldest.unwrap_or(last.seconds))),
            behind: path.filter(|_| !self.behind(last.id).is_empty()),
            is_unfinished: self.about(last.id, "unfinished").next().is_some(),
            marked: self
                .about(last.id, "marked")
                .filter_map(Marked::of)
                .collect(),
            waiting: self.waiting(last.id),
            took_s: self
                .about(last.id, "took")
                .find_map(|it| it.parse().ok())
                .unwrap_or(0),
        })
    }
}

/// The program gives sizes in KiB.
pub fn bytes(kib: &str) -> Option<u64> {
    kib.parse::<u64>().ok()?.checked_mul(1024)
}

/// The last backup that any of these nodes knows of.
pub fn last<'a>(all: impl IntoIterator<Item = &'a Status>, kind: Kind) -> Option<Last<'a>> {
    all.into_iter()
        .filter_map(|it| it.last(kind))
        .max_by_key(|it| it.seconds)
}
