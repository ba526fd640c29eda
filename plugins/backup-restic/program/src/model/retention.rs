//! Which backups have expired, and which snapshots go with them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::tz::Offset;

use super::DAY;
use super::catalog::Catalog;
use super::snapshot::{Content, Snapshot};

/// Another node can be about to name a younger snapshot in its list.
const LONGEST_RUN: i64 = 7 * DAY;

pub type Ids<'a> = BTreeSet<&'a str>;

#[derive(Clone, Copy)]
pub struct Policy {
    pub days: i64,
    pub at_least: usize,
    pub weeks: usize,
    pub months: usize,
}

/// The same rule as `restic forget --keep-within --keep-last --keep-daily --keep-weekly --keep-monthly`, for each kind of backup.
pub fn expired(catalog: &Catalog, policy: Policy) -> Ids<'_> {
    let finished = catalog.backups.iter().filter(|it| it.list.is_finished);
    let kinds = [
        Vec::from_iter(catalog.of_kubernetes().map(|it| (&*it.id, it.time))),
        Vec::from_iter(finished.map(|it| (&*it.id, it.time))),
    ];
    let mut expired = Ids::new();
    for all in kinds {
        let Some((_, newest)) = all.iter().rfind(|it| it.1 <= catalog.now) else {
            continue;
        };
        let least = policy.at_least + all.iter().filter(|it| it.1 > catalog.limit()).count();
        let [mut days, mut weeks, mut months] = [const { BTreeSet::new() }; 3];
        for (place, (id, time)) in all.iter().rev().enumerate() {
            let is_daily = days.len() < least && days.insert(time / DAY);
            let is_past = *time <= catalog.limit();
            let is_weekly = is_past && weeks.len() < policy.weeks && weeks.insert(week(*time));
            let is_monthly = is_past && months.len() < policy.months && months.insert(month(*time));
            let is_protected = keep_until(catalog, id) > Some(*newest);
            let stays = is_daily || is_weekly || is_monthly || is_protected || place < least;
            if !stays && *time <= newest - policy.days * DAY {
                expired.insert(id);
            }
        }
    }
    expired
}

fn keep_until(catalog: &Catalog, id: &str) -> Option<i64> {
    match &catalog.get(id)?.content {
        Content::Kubernetes { keep_until, .. } => *keep_until,
        Content::List(list) => list.keep_until,
        Content::Files(_) | Content::Part(_) | Content::Whole | Content::Foreign => None,
    }
}

/// Weeks begin on Monday, and 1970 began on a Thursday.
fn week(time: i64) -> i64 {
    (time / DAY + 3) / 7
}

fn month(time: i64) -> i64 {
    let date = Offset::UTC.to_datetime(Timestamp::from_second(time).unwrap_or_default());
    i64::from(date.year()) * 12 + i64::from(date.month())
}

/// For each volume and dump, the last finished backup that has a copy of it.
pub fn with_last_copies(catalog: &Catalog) -> Ids<'_> {
    let mut last = BTreeMap::new();
    for backup in catalog.backups.iter().filter(|it| it.list.is_finished) {
        let saved = backup.list.members.iter().filter(|it| it.id.is_some());
        last.extend(saved.map(|it| (&it.path, &*backup.id)));
    }
    last.into_values().collect()
}

/// The snapshots that can go. `is_full`: young ones go with their lists, too.
pub fn unused<'a>(catalog: &'a Catalog, expired: &Ids<'_>, is_full: bool) -> Vec<&'a Snapshot> {
    let (mut needed, mut listed) = (last_unmarked(catalog, expired), Ids::new());
    needed.extend(files_in_use(catalog, expired));
    for backup in &catalog.backups {
        let members = backup.list.members.iter().filter_map(|it| it.id.as_deref());
        match expired.contains(&*backup.id) {
            true => listed.extend(members),
            false => needed.extend(members.chain([&*backup.id])),
        }
    }
    let can_go = |it: &Snapshot| match it.content {
        Content::Kubernetes { .. } => expired.contains(&*it.id),
        Content::Part(_) => {
            it.time < catalog.limit() - LONGEST_RUN || (is_full && listed.contains(&*it.id))
        }
        Content::List(_) | Content::Whole | Content::Files(_) => true,
        Content::Foreign => false,
    };
    let past = catalog
        .snapshots
        .iter()
        .filter(|it| it.time <= catalog.limit());
    past.filter(|it| can_go(it) && !needed.contains(&*it.id))
        .collect()
}

/// A volume with a mark also keeps its last snapshot without one, with its list and its dumps.
fn last_unmarked<'a>(catalog: &'a Catalog, expired: &Ids<'_>) -> Ids<'a> {
    let (mut marked, mut unmarked) = (BTreeSet::new(), BTreeMap::new());
    for backup in &catalog.backups {
        for member in &backup.list.members {
            if member.facts.mark.is_some() {
                marked.extend((!expired.contains(&*backup.id)).then_some(&member.path));
            } else if member.id.is_some() && member.time <= catalog.limit() {
                unmarked.insert(&member.path, backup);
            }
        }
    }
    let mut needed = Ids::new();
    for path in marked {
        let Some(backup) = unmarked.get(path) else {
            needed.extend(catalog.last_whole().map(|it| &*it.id));
            continue;
        };
        let members = backup.list.members.iter();
        let own = members.filter(|it| {
            it.path == *path || catalog.part(it).is_some_and(|it| it.volumes.contains(path))
        });
        needed.extend(own.filter_map(|it| it.id.as_deref()).chain([&*backup.id]));
    }
    needed
}

/// The last files of each node, and those from the time of each backup of Kubernetes.
fn files_in_use<'a>(catalog: &'a Catalog, expired: &Ids<'_>) -> Ids<'a> {
    let (mut needed, mut last) = (Ids::new(), BTreeMap::new());
    for Snapshot { id, content, .. } in &catalog.snapshots {
        match content {
            Content::Files(node) => _ = last.insert(node, id.as_str()),
            Content::Kubernetes { .. } if !expired.contains(&**id) => needed.extend(last.values()),
            _ => {}
        }
    }
    needed.extend(last.values());
    needed
}

#[cfg(test)]
mod tests;
