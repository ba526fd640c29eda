//! What a run needs from restic and from its node.

use std::collections::BTreeSet;
use std::fmt;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use crate::model::applications::{Applications, Pod, Writers};
use crate::model::catalog::Catalog;
use crate::model::snapshot::{Facts, List, Obstacle, Part};
use crate::settings::Settings;

pub trait Repository {
    /// Reads the snapshots, and notes them for the plugin.
    fn catalog(&self) -> Result<Catalog>;
    fn store_list(&self, list: &List) -> Result<()>;
    fn forget(&self, ids: &[&str]) -> Result<()>;
    /// Deletes the data that no snapshot has. `is_full`: only what needs no new space.
    fn prune(&self, is_full: bool) -> Result<()>;
    /// Gives up or takes the space in which a full repository can still write its locks.
    fn keep_reserve(&self, is_wanted: bool);
    /// Whether data is missing. Damage that a new index has not repaired does not count.
    fn has_new_damage(&self) -> Result<bool>;
    fn rebuild_index(&self) -> Result<()>;
    fn locks(&self) -> Result<Vec<Lock>>;
    /// Removes all locks, or those that are stale for restic.
    fn unlock(&self, all: bool) -> Result<()>;
    fn can_lock(&self) -> bool;
}

#[derive(Debug, Clone, PartialEq)]
pub struct Lock {
    /// Its owner renews it every five minutes.
    pub time: i64,
    pub host: String,
    pub is_exclusive: bool,
    /// It belongs to a process of this node that has ended.
    pub is_orphan: bool,
}

/// Holds a lock until it is dropped.
pub type Guard<'a> = Box<dyn Held + 'a>;
pub trait Held {}
impl<T> Held for T {}

pub trait Node {
    fn settings(&self) -> &Settings;
    fn repository(&self) -> &dyn Repository;
    fn now(&self) -> i64;
    fn sleep(&self, seconds: u64);
    /// Shows the progress.
    fn say(&self, line: &str);
    fn new_run_id(&self) -> String;

    /// Only one node saves the volumes at a time. `None`: another one still does.
    fn lock_storage(&self) -> Result<Option<Guard<'_>>>;
    /// `None`: this node restores something.
    fn lock_for_expiry(&self) -> Option<Guard<'_>>;
    fn unconfirmed(&self) -> Option<Unconfirmed>;
    fn note_unconfirmed(&self, work: Option<Unconfirmed>) -> Result<()>;

    /// The volumes in the shared directory, and those in the place for disks.
    fn volumes(&self) -> [Result<BTreeSet<String>>; 2];
    fn applications(&self) -> Result<Applications>;

    /// Whether the files that plugins have listed on this node have changed.
    fn has_unsaved_files(&self, catalog: &Catalog) -> bool;
    fn save_files(&self) -> Result<()>;
    fn save_kubernetes(&self, keep_until: Option<i64>) -> Result<()>;
    /// Whether the repository has failed its last check on this node.
    fn has_failed_check(&self) -> bool;
    /// Whether the repository was repaired on this node, and no run has read all volumes since.
    fn is_repaired(&self) -> bool;
    fn note_all_read(&self) -> Result<()>;
    fn is_disk(&self, path: &str) -> bool;
    /// Equal stamps mean equal files. `None`: the volume has changed in the last minute, or nobody knows.
    fn stamp(&self, path: &str) -> Option<u64>;
    /// Saves these volumes as they are at one moment. Its error can be a [`Refusal`].
    fn save_at_once(&self, way: Way, all: &[NewPart<'_>], writers: &Writers) -> Result<Vec<Facts>>;
    /// Succeeds only if the snapshot has every file that still exists.
    fn save_volume(&self, new: &NewPart<'_>) -> Result<Facts>;
    /// Runs the hooks of a pod, and stores its dump.
    fn run_hooks(&self, pod: &Pod, seconds: i64, dump: &NewPart<'_>) -> Result<Facts>;
}

/// What a node has stored since it last knew that no prune had run beside it.
#[derive(Clone)]
pub struct Unconfirmed {
    pub since: i64,
    pub run: String,
}

/// How the files of one moment are kept while restic reads them.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Way {
    /// The storage clones frozen disks.
    Clone,
    /// A node copies the files, which take this space. Their writers pause while it copies the last changes.
    Copy { kib: u64 },
}

pub struct NewPart<'a> {
    pub part: Part,
    /// All snapshots of a run have the time of its start.
    pub time: i64,
    /// The last snapshot of this volume. Without it, restic reads every file.
    pub parent: Option<&'a str>,
}

/// The repository is full, or does not answer. Other volumes would fail, too.
#[derive(Debug)]
pub struct Outage(pub String);

#[derive(Debug)]
pub struct TimedOut;

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("it has not ended in time")
    }
}

impl std::error::Error for Outage {}
impl std::error::Error for TimedOut {}

/// Why volumes cannot be kept at one moment.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Refusal {
    pub obstacle: Option<Obstacle>,
    /// No other way may save this disk.
    pub is_damage: bool,
    pub message: String,
}

impl Refusal {
    pub fn damage() -> Self {
        Self {
            obstacle: None,
            is_damage: true,
            message: "the disk has errors; restart its pod, and run `arcus verify`".into(),
        }
    }

    /// Keeps the obstacle that an error has.
    pub fn of(error: &anyhow::Error) -> Self {
        let known = error.downcast_ref::<Self>();
        Self {
            obstacle: known.and_then(|it| it.obstacle),
            is_damage: known.is_some_and(|it| it.is_damage),
            message: format!("{error:#}"),
        }
    }
}

impl Obstacle {
    pub fn because(self, message: impl Into<String>) -> Refusal {
        Refusal {
            obstacle: Some(self),
            is_damage: false,
            message: message.into(),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Refusal {}
