//! Describes the backups for the plugin.

use std::collections::{BTreeMap, BTreeSet};

use arcus_backup_types::{self as told, Kind, Listing, Marked, Older};

use super::catalog::{Backup, Catalog};
use super::snapshot::{Content, Member};
use super::{DAY, date};

/// What a backup of the volumes has, and lacks.
pub struct Summary<'a> {
    pub backup: &'a Backup,
    /// How long the last run over all volumes took that has ended.
    pub took: i64,
    /// It decides whether the backup is late.
    pub oldest: Option<&'a Member>,
    /// Their run has tried them in vain.
    pub behind: Vec<&'a Member>,
}

pub fn summaries(catalog: &Catalog) -> Vec<Summary<'_>> {
    let (mut all, mut known, mut ended, mut took) =
        (Vec::new(), BTreeSet::new(), BTreeSet::new(), 0);
    let last = catalog.last().map(|it| &it.id);
    for backup @ Backup { id, time, list } in &catalog.backups {
        // An expired list can stay for one volume, without the others.
        let counts = |it: &&Member| {
            (!it.path.is_empty() || Some(id) == last) && !list.waiting.contains(&it.path)
        };
        let members = || list.members.iter().filter(counts);
        if list.is_finished {
            known.extend(members().map(|it| &it.path));
            if ended.insert(list.full) {
                took = (time - list.full).clamp(0, DAY);
            }
        }
        // While a run is at work, a volume that no finished run has seen is not late.
        let dated =
            members().filter(|it| it.id.is_some() || known.is_empty() || known.contains(&it.path));
        all.push(Summary {
            backup,
            took,
            oldest: dated.min_by_key(|it| it.time),
            behind: members().filter(|it| list.is_behind(it)).collect(),
        });
    }
    all
}

pub fn listing(catalog: &Catalog) -> Listing {
    let plain = |kind, id: &str, time: i64| told::Backup {
        kind,
        id: id.into(),
        time: date(time),
        seconds: seconds(time),
        is_future: time > catalog.limit(),
        ..told::Backup::default()
    };
    let mut backups = Vec::new();
    for it in catalog.of_kubernetes() {
        let mut own = plain(Kind::Kubernetes, &it.id, it.time);
        if let Content::Kubernetes {
            kib, keep_until, ..
        } = it.content
        {
            (own.bytes, own.kept_until) = (kib.map(bytes), keep_until.map(date));
        }
        backups.push(own);
    }
    let older = |it: &Member| Older {
        path: it.name().to_string(),
        time: known_date(it.time),
    };
    for summary in summaries(catalog) {
        let Backup { id, time, list } = summary.backup;
        let members = || list.members.iter();
        let saved = || members().filter(|it| it.id.is_some());
        let waiting = members().filter(|it| list.waiting.contains(&it.path));
        let kib = saved().filter_map(|it| it.facts.kib);
        let last = catalog.last().filter(|it| it.id == *id);
        backups.push(told::Backup {
            bytes: kib.reduce(u64::saturating_add).map(bytes),
            took_s: seconds(summary.took),
            oldest: (summary.oldest).map(|it| (seconds(it.time), it.name().to_string())),
            behind: summary.behind.into_iter().map(older).collect(),
            waiting: waiting.map(older).collect(),
            scope: list.scope.clone(),
            kept_until: list.keep_until.map(date),
            is_unfinished: !list.is_finished,
            is_partial: members().any(|it| it.path.is_empty()),
            marks: (saved().filter_map(|it| Some(it.facts.mark.as_ref()?.to_string()))).collect(),
            marked: last.map(|it| marks(catalog, it)).unwrap_or_default(),
            ..plain(Kind::Volumes, id, *time)
        });
    }
    Listing {
        now: seconds(catalog.now),
        backups,
    }
}

/// When each volume last had the files that the backup has of it.
pub fn times(catalog: &Catalog) -> BTreeMap<&str, u64> {
    let all = catalog.last_copies().into_iter();
    all.map(|(path, it)| (path, seconds(it.time))).collect()
}

pub fn bytes(kib: u64) -> u64 {
    kib.saturating_mul(1024)
}

pub fn seconds(time: i64) -> u64 {
    time.try_into().unwrap_or(0)
}

fn known_date(time: i64) -> Option<String> {
    (time != 0).then(|| date(time))
}

/// Each marked member of the last backup, with the last backup in which it has no mark.
fn marks(catalog: &Catalog, last: &Backup) -> Vec<Marked> {
    let mut unmarked = BTreeMap::new();
    for backup in catalog.backups.iter().take_while(|it| it.id != last.id) {
        let good =
            (backup.list.members.iter()).filter(|it| it.id.is_some() && it.facts.mark.is_none());
        unmarked.extend(good.map(|it| (&it.path, backup.time)));
    }
    let marked = |it: &Member| {
        let (mark, _) = it.facts.mark.as_ref().zip(it.id.as_ref())?;
        Some(Marked {
            path: it.path.clone(),
            mark: mark.to_string(),
            obstacle: it.facts.obstacle.map(|it| it.0.word().into()),
            unmarked: unmarked.get(&it.path).copied().and_then(known_date),
        })
    };
    last.list.members.iter().filter_map(marked).collect()
}
