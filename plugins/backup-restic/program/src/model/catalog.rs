//! All snapshots of a cluster at one time, and the backups that they form.

use std::collections::{BTreeMap, HashMap};

use super::CLONED;
use super::REST;
use super::snapshot::{Content, List, Member, Part, Snapshot, Tagged};

/// Seconds by which the clocks of two nodes may differ. A later backup is from the future, and does not count.
const SKEW: i64 = 600;

pub struct Catalog {
    /// The oldest first, as the backups.
    pub snapshots: Vec<Snapshot>,
    /// Those of volumes. An unfinished one counts only while it is the last.
    pub backups: Vec<Backup>,
    pub now: i64,
    /// Why a snapshot is missing. It can be the list that needs others.
    pub gap: Option<String>,
    places: HashMap<String, usize>,
}

pub struct Backup {
    pub id: String,
    pub time: i64,
    pub list: List,
}

impl Catalog {
    pub fn new(all: Vec<Tagged>, now: i64) -> Self {
        let mut catalog = Self {
            places: all.iter().map(|it| it.id.clone()).zip(0..).collect(),
            snapshots: all.into_iter().map(Snapshot::of).collect(),
            backups: Vec::new(),
            now,
            gap: None,
        };
        catalog.backups = catalog
            .snapshots
            .iter()
            .filter_map(|it| catalog.as_backup(it))
            .collect();
        let last = catalog.last().map(|it| it.id.clone());
        (catalog.backups).retain(|it| it.list.is_finished || Some(&it.id) == last.as_ref());
        catalog
    }

    fn as_backup(&self, Snapshot { id, time, content }: &Snapshot) -> Option<Backup> {
        let mut list = match content {
            Content::List(list) => list.clone(),
            Content::Whole => List {
                is_finished: true,
                full: *time,
                members: vec![Member {
                    path: REST.into(),
                    id: Some(id.clone()),
                    ..Member::default()
                }],
                ..List::default()
            },
            _ => return None,
        };
        for member in &mut list.members {
            let found = member.id.as_ref().and_then(|id| self.get(id));
            match found.map(|it| (it.time, &it.content)) {
                Some((time, Content::Part(part))) => {
                    member.time = member.facts.seen.unwrap_or(time);
                    member.path.clone_from(&part.path);
                }
                Some((time, _)) => (member.time, member.is_in_whole) = (time, true),
                None => member.id = None,
            }
        }
        Some(Backup {
            id: id.clone(),
            time: *time,
            list,
        })
    }

    pub fn get(&self, id: &str) -> Option<&Snapshot> {
        Some(&self.snapshots[*self.places.get(id)?])
    }

    pub fn part(&self, member: &Member) -> Option<&Part> {
        match &self.get(member.id.as_ref()?)?.content {
            Content::Part(part) => Some(part),
            _ => None,
        }
    }

    /// Then its files are from one moment, also if its pod has a hook.
    pub fn is_from_clone(&self, member: &Member) -> bool {
        self.part(member).is_some_and(|it| it.run.ends_with(CLONED))
    }

    pub fn backup(&self, id: &str) -> Option<&Backup> {
        self.backups.iter().find(|it| it.id == id)
    }

    /// Later times are in the future.
    pub fn limit(&self) -> i64 {
        self.now + SKEW
    }

    /// The last backup of the volumes that counts.
    pub fn last(&self) -> Option<&Backup> {
        self.backups.iter().rfind(|it| it.time <= self.limit())
    }

    pub fn of_kubernetes(&self) -> impl DoubleEndedIterator<Item = &Snapshot> {
        (self.snapshots.iter()).filter(|it| matches!(it.content, Content::Kubernetes { .. }))
    }

    pub fn last_of_kubernetes(&self) -> Option<&Snapshot> {
        self.of_kubernetes().rfind(|it| it.time <= self.limit())
    }

    pub fn last_whole(&self) -> Option<&Snapshot> {
        (self.snapshots.iter())
            .rfind(|it| matches!(it.content, Content::Whole) && it.time <= self.limit())
    }

    pub fn files_of<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Snapshot> {
        (self.snapshots.iter())
            .filter(move |it| matches!(&it.content, Content::Files(own) if own == node))
    }

    pub fn has_backups(&self) -> bool {
        !self.backups.is_empty() || self.of_kubernetes().next().is_some()
    }

    /// The last complete snapshot of each volume and dump, by its path.
    pub fn last_copies(&self) -> BTreeMap<&str, &Member> {
        let mut all = BTreeMap::<_, &Member>::new();
        for member in self.backups.iter().flat_map(|it| &it.list.members) {
            let is_newer = all
                .get(&*member.path)
                .is_none_or(|it| it.time <= member.time);
            if member.id.is_some() && !member.is_in_whole && member.time <= self.limit() && is_newer
            {
                all.insert(&*member.path, member);
            }
        }
        all
    }
}
