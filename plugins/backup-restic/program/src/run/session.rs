//! The state of one run: the snapshots that it knows, and its errors.

use std::collections::BTreeSet;

use anyhow::{Context, Error, Result, bail};

use super::locks;
use super::node::{Node, Outage, Unconfirmed};
use crate::model::catalog::Catalog;
use crate::model::choice;
use crate::model::snapshot::{Content, Snapshot};

/// restic can lose its lock in a call that takes longer.
const SAFE_CALL: i64 = 25 * 60;

pub struct Session<'a> {
    pub node: &'a dyn Node,
    /// The tag `run` of its snapshots begins with this.
    pub id: String,
    pub catalog: Catalog,
    pub errors: Vec<Error>,
    /// It has tried to store something.
    pub has_begun: bool,
    /// It has stored a finished list of the volumes.
    pub has_listed: bool,
    needs_check: bool,
}

impl<'a> Session<'a> {
    pub fn open(node: &'a dyn Node) -> Result<Self> {
        // A run that was killed can have stalled before.
        check_and_repair(node)?;
        Ok(Self {
            node,
            id: node.new_run_id(),
            catalog: node.repository().catalog()?,
            errors: Vec::new(),
            has_begun: false,
            has_listed: false,
            needs_check: false,
        })
    }

    /// Returns the value, or notes the error. One part that fails does not stop the others.
    pub fn note<T>(&mut self, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.errors.push(error)).ok()
    }

    pub fn has_outage(&self) -> bool {
        self.errors.iter().any(Error::is::<Outage>)
    }

    /// Runs work that stores snapshots. They count after [`Session::confirm`].
    pub fn store<T>(&mut self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        // After an error, a prune can have begun between two calls.
        if !std::mem::replace(&mut self.has_begun, true) || !self.errors.is_empty() {
            locks::wait_for_prune(self.node).map_err(|it| Outage(format!("{it:#}")))?;
        }
        let begun = self.node.now();
        if self.node.unconfirmed().is_none() {
            self.node.note_unconfirmed(Some(Unconfirmed {
                since: begun,
                run: self.id.clone(),
            }))?;
        }
        let result = work();
        self.needs_check |= (self.node.now() - begun).abs() > SAFE_CALL;
        result
    }

    /// Reads the snapshots again. If a prune can have run beside this node, it also checks that the new ones have their data.
    pub fn confirm(&mut self) -> Result<()> {
        self.confirm_with(|_| true)
    }

    /// `has_own`: whether the new snapshots still exist. A node whose clock is ahead can have expired some.
    pub fn confirm_with(&mut self, has_own: impl Fn(&Catalog) -> bool) -> Result<()> {
        let repository = self.node.repository();
        // Only one catalog is in memory at a time.
        let old = std::mem::replace(&mut self.catalog, Catalog::new(Vec::new(), 0));
        let known = BTreeSet::from_iter({ old }.snapshots.into_iter().map(|it| it.id));
        self.catalog = repository
            .catalog()
            .inspect_err(|_| self.needs_check = true)
            .map_err(|it| Outage(format!("{it:#}")))?;
        self.needs_check |=
            !has_own(&self.catalog) || known.iter().any(|it| self.catalog.get(it).is_none());
        let was_damaged = self.needs_check && check_and_repair(self.node)?;
        self.needs_check = false;
        self.node.note_unconfirmed(None)?;
        if was_damaged {
            self.catalog = repository.catalog()?;
            bail!(
                "data was deleted from the repository during this backup, so it does not count; the next run saves it again"
            );
        }
        Ok(())
    }
}

/// Returns whether the unconfirmed snapshots of this node had lost data.
fn check_and_repair(node: &dyn Node) -> Result<bool> {
    let Some(unconfirmed) = node.unconfirmed() else {
        return Ok(false);
    };
    node.say("checking that the repository has all data");
    // The check has no lock, so the work of another node can fail it once.
    let fails = || locks::wait_for_prune(node).and_then(|_| node.repository().has_new_damage());
    let is_damaged = fails()? && fails()?;
    if is_damaged {
        repair(node, &unconfirmed).context("a backup has lost its data, and the index is not repaired yet; the next run tries again")?;
    }
    node.note_unconfirmed(None).map(|()| is_damaged)
}

/// The index of a backup that has lost its data makes later backups leave that data out.
fn repair(node: &dyn Node, Unconfirmed { since, run }: &Unconfirmed) -> Result<()> {
    let (repository, own) = (node.repository(), &node.settings().node);
    let catalog = repository.catalog()?;
    let listed = BTreeSet::from_iter(
        catalog
            .backups
            .iter()
            .flat_map(choice::sources)
            .map(|it| it.id),
    );
    let is_unconfirmed = |it: &&Snapshot| match &it.content {
        Content::Kubernetes { node, .. } | Content::Files(node) => {
            node == own && (*since..=catalog.limit()).contains(&it.time)
        }
        Content::Part(part) => part.run.starts_with(run) && !listed.contains(&*it.id),
        Content::List(_) | Content::Whole | Content::Foreign => false,
    };
    locks::is_idle(node)?;
    repository.keep_reserve(false);
    repository.forget(&Vec::from_iter(
        catalog
            .snapshots
            .iter()
            .filter(is_unconfirmed)
            .map(|it| &*it.id),
    ))?;
    repository.rebuild_index()
}
