//! What a run needs from restic and from its node.

use std::collections::BTreeSet;
use std::fmt;

use anyhow::Result;

use crate::model::applications::{Applications, Pod};
use crate::model::catalog::Catalog;
use crate::model::snapshot::{Facts, List, Part};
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
    fn save_kubernetes(&self) -> Result<()>;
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

pub struct NewPart<'a> {
    pub part: Part,
    /// All snapshots of a run have the time of its start.
    pub time: i64,
    /// The last snapshot of this volume.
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
