//! One run: saves what is due, and deletes what has expired.

use anyhow::{Context, Error, Result, bail};

use super::node::Node;
use super::session::Session;
use super::{locks, volumes};
use crate::model::applications::Scope;
use crate::model::catalog::Catalog;
use crate::model::retention;
use crate::model::snapshot::{Content, Snapshot};

/// What a run is asked for. The default is that of the timer.
#[derive(Debug, Clone, Default)]
pub struct Order {
    /// It also saves what is not due.
    pub is_forced: bool,
    pub scope: Option<Scope>,
    pub keep_until: Option<i64>,
}

/// Returns all errors.
pub fn save(node: &dyn Node, order: &Order) -> Vec<Error> {
    let (errors, has_made_room) = attempt(node, order);
    if has_made_room {
        attempt(node, order).0
    } else {
        errors
    }
}

fn attempt(node: &dyn Node, order: &Order) -> (Vec<Error>, bool) {
    let mut session = match Session::open(node) {
        Ok(session) => session,
        Err(error) => return (vec![error], false),
    };
    let settings = node.settings();
    let is_due = |last: i64| order.is_forced || settings.schedule.is_due(last, node.now());
    let saved = save_files(&mut session);
    session.note(saved);
    if settings.saves_kubernetes
        && order.scope.as_ref().is_none_or(|it| it.claim.is_none())
        && !session.has_outage()
        && is_due(session.catalog.last_of_kubernetes().map_or(0, |it| it.time))
    {
        node.say("saving Kubernetes");
        let saved = session
            .store(|| node.save_kubernetes(order.keep_until))
            .and_then(|()| session.confirm());
        session.note(saved);
    }
    if settings.saves_volumes && !session.has_outage() {
        let saved = volumes::save(&mut session, order, &is_due);
        session.note(saved);
    }
    if !session.has_begun {
        return (session.errors, false);
    }
    // Also after a failure, or a full repository would stay full. Ages count from the last backup, so that is safe.
    let (is_full, confirmed) = (session.has_outage(), session.confirm());
    let Session {
        catalog,
        mut errors,
        has_listed,
        ..
    } = session;
    let expired = confirmed.and_then(|()| {
        expire(node, catalog, is_full, has_listed).context("old backups are not deleted")
    });
    let has_made_room = is_full && matches!(expired, Ok(1..));
    errors.extend(expired.err());
    (errors, has_made_room)
}

/// Each node saves its own, because only one may have them.
pub fn save_files(session: &mut Session<'_>) -> Result<()> {
    let node = session.node;
    if node.has_unsaved_files(&session.catalog) {
        session
            .store(|| node.save_files())
            .context("the files of the plugins are not saved")?;
        session.confirm()?;
    }
    Ok(())
}

/// Returns the number of deleted snapshots.
fn expire(node: &dyn Node, catalog: Catalog, is_full: bool, has_listed: bool) -> Result<usize> {
    let repository = node.repository();
    if let Some(gap) = &catalog.gap {
        bail!("{gap}; run `arcus-backup check`");
    }
    let mut expired = retention::expired(&catalog, node.settings().policy);
    // After a jump of a clock, an "old" backup can have the only copy of a new volume. A new list takes that over.
    if !has_listed && !is_full {
        expired = &expired - &retention::with_last_copies(&catalog);
    }
    let unused = retention::unused(&catalog, &expired, is_full);
    if unused.is_empty() && !is_full {
        repository.keep_reserve(true);
        return Ok(0);
    }
    let guard = node.lock_for_expiry();
    if guard.is_none() || !locks::is_idle(node)? {
        node.say("the repository is in use, so a later run deletes the old backups");
        return Ok(0);
    }
    node.say("deleting expired backups and unused data");
    repository.keep_reserve(false);
    // The lists go first, so that an interruption leaves none without its volumes.
    for are_lists in [true, false] {
        let is_next = |it: &&&Snapshot| {
            are_lists == matches!(it.content, Content::List(_) | Content::Kubernetes { .. })
        };
        repository.forget(&Vec::from_iter(
            unused.iter().filter(is_next).map(|it| &*it.id),
        ))?;
    }
    let count = unused.len();
    drop(catalog);
    repository.catalog()?;
    let pruned = repository
        .prune(is_full)
        .or_else(|_| repository.prune(true));
    repository.keep_reserve(true);
    pruned.map(|()| count)
}
