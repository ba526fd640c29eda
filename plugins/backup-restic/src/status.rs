//! What a node knows about the backups: the output of the query `status`.

use crate::Config;
use arcus_sdk::prelude::*;

/// Time in seconds for the next timer, and for the backup itself.
const GRACE_S: u64 = 3 * 3600;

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

pub struct Backup<'a> {
    pub id: &'a str,
    /// In UTC: `2026-05-01 10:00:00`.
    pub time: &'a str,
    seconds: u64,
}

pub struct Status(String);

impl Status {
    pub fn of(output: &Output) -> Self {
        Self(output.text())
    }

    pub fn ask<'a>(
        cluster: &Cluster<Config>,
        nodes: &[&'a Node],
    ) -> Vec<(&'a Node, Observed<Self>)> {
        let seen = cluster.ask_each(nodes.iter().copied(), probe::query("status", []));
        nodes
            .iter()
            .map(|node| (*node, seen.of(node).as_ref().map(Self::of)))
            .collect()
    }

    fn lines<'a>(&'a self, word: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .lines()
            .filter_map(move |line| line.strip_prefix(word)?.strip_prefix(' '))
    }

    /// Whether the repository has opened with the current settings. Otherwise, no backups are listed.
    pub fn is_connected(&self) -> bool {
        self.lines("now").next().is_some()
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
            }),
            _ => None,
        };
        self.lines("backup").filter_map(read).collect()
    }

    /// Seconds since the last backup.
    pub fn age_s(&self, kind: Kind) -> Option<u64> {
        let now: u64 = self.lines("now").next()?.parse().ok()?;
        Some(now.saturating_sub(self.backups(kind).last()?.seconds))
    }
}

/// Whether the timers should have saved a newer backup by now.
pub fn is_late(config: &Config, age_s: u64) -> bool {
    age_s > u64::from(config.every_hours) * 3600 + GRACE_S
}
