//! What a run must save, and what its list then names. Whatever it has not saved keeps its last complete snapshot.

use std::collections::{BTreeMap, BTreeSet};

use super::applications::{Applications, Pod};
use super::catalog::Catalog;
use super::snapshot::{List, Member, Part};
use super::{DUMPS, REST};

/// What exists when a run begins.
pub struct Inventory {
    /// All that need a backup, with the rest of the shared directory.
    pub volumes: BTreeSet<String>,
    pub excluded: BTreeSet<String>,
    /// Empty without the API.
    pub applications: Applications,
    pub lacks_api: bool,
}

impl Inventory {
    /// `found`: the volumes in the storage. Without the API, the last list stands for it.
    pub fn new(
        mut found: BTreeSet<String>,
        applications: Option<Applications>,
        last: &List,
    ) -> Self {
        // If the folder of a claim is lost, its volume fails, and so keeps its last backup.
        let excluded = if let Some(all) = &applications {
            found.extend(all.claims.iter().filter_map(|it| it.volume.clone()));
            found
                .iter()
                .filter(|it| all.is_excluded(it))
                .cloned()
                .collect()
        } else {
            let bound = (last.members.iter()).filter(|it| it.facts.is_bound && !it.path.is_empty());
            found.extend(bound.map(|it| it.path.clone()));
            last.excluded.clone()
        };
        found.insert(REST.into());
        Self {
            volumes: &found - &excluded,
            excluded,
            lacks_api: applications.is_none(),
            applications: applications.unwrap_or_default(),
        }
    }

    fn pods_with_dumps(&self) -> impl Iterator<Item = &Pod> {
        (self.applications.pods.iter()).filter(|it| it.dump_hook.is_some())
    }

    /// The paths that a run saves, in their order. `done`: what earlier runs have saved since the last full one.
    pub fn to_save(
        &self,
        catalog: &Catalog,
        done: &[Member],
        slow: &BTreeSet<String>,
    ) -> Vec<String> {
        let all = &self.applications;
        let has_dump =
            |pod| (done.iter().filter_map(|it| catalog.part(it))).any(|it| all.owns(pod, it));
        let dumps = self
            .pods_with_dumps()
            .filter(|it| it.is_running && !has_dump(it));
        let volumes = (self.volumes.iter()).filter(|path| done.iter().all(|it| it.path != **path));
        let mut paths = Vec::from_iter(volumes.cloned().chain(dumps.map(Pod::dump_path)));
        paths.sort_by_cached_key(|path| {
            (
                slow.contains(path) || all.pods_of(path).any(|it| slow.contains(&it.full_name())),
                path == REST,
            )
        });
        paths
    }

    /// `saved`: what this run has saved. The caller adds the facts about the run.
    pub fn next_list(&self, catalog: &Catalog, done: &[Member], saved: Vec<Member>) -> List {
        let mut next = Next {
            inventory: self,
            catalog,
            copies: catalog.last_copies(),
            members: saved.into_iter().map(|it| (it.path.clone(), it)).collect(),
            waiting: BTreeSet::new(),
        };
        next.keep_done(done);
        let fresh = next.members.clone();
        next.keep_volumes(&fresh);
        next.keep_dumps_of_pods(&fresh);
        next.keep_dumps_of_claims(&fresh);
        if let Some(last) = catalog.last().filter(|_| self.lacks_api) {
            let dumps = (last.list.members.iter()).filter(|it| it.path.starts_with(DUMPS));
            dumps.for_each(|it| next.keep(it));
            next.waiting.clone_from(&last.list.waiting);
        }
        List {
            // The rest is restored last.
            members: next.members.into_values().rev().collect(),
            excluded: self.excluded.clone(),
            waiting: next.waiting,
            lacks_api: self.lacks_api,
            ..List::default()
        }
    }
}

type Members = BTreeMap<String, Member>;

struct Next<'a> {
    inventory: &'a Inventory,
    catalog: &'a Catalog,
    copies: BTreeMap<&'a str, &'a Member>,
    members: Members,
    waiting: BTreeSet<String>,
}

impl<'a> Next<'a> {
    fn keep(&mut self, member: &Member) {
        self.members
            .entry(member.path.clone())
            .or_insert_with(|| member.clone());
    }

    fn old_dumps(&self, fits: impl Fn(&Part) -> bool) -> Vec<&'a Member> {
        let dumps = self
            .copies
            .range(DUMPS..)
            .take_while(|it| it.0.starts_with(DUMPS));
        let mut all = Vec::from_iter(dumps.map(|it| *it.1));
        all.retain(|it| self.catalog.part(it).is_some_and(&fits));
        all.sort_by_key(|it| it.time);
        all
    }

    fn has(&self, members: &Members, fits: impl Fn(&Part) -> bool) -> bool {
        members
            .values()
            .filter_map(|it| self.catalog.part(it))
            .any(fits)
    }

    /// Without the dumps of pods whose successor has just made one.
    fn keep_done(&mut self, done: &[Member]) {
        let inventory = self.inventory;
        let dumped = Vec::from_iter(
            (inventory.pods_with_dumps()).filter(|it| self.members.contains_key(&it.dump_path())),
        );
        for member in done
            .iter()
            .filter(|it| !inventory.excluded.contains(&it.path))
        {
            let is_replaced = |dump| {
                dumped
                    .iter()
                    .any(|pod| inventory.applications.owns(pod, dump))
            };
            if !self.catalog.part(member).is_some_and(is_replaced) {
                self.keep(member);
            }
        }
    }

    /// Each also keeps the dumps that belong to its files.
    fn keep_volumes(&mut self, fresh: &Members) {
        let whole = self.catalog.last_whole();

        for path in &self.inventory.volumes {
            if self.members.contains_key(path) {
                continue;
            }
            let copy = (self.copies.get(&**path))
                .filter(|it| whole.is_none_or(|whole| whole.time <= it.time));
            let mut member = copy.copied().cloned().unwrap_or_else(|| Member {
                path: path.clone(),
                id: whole.map(|it| it.id.clone()),
                time: whole.map_or(0, |it| it.time),
                is_in_whole: whole.is_some(),
                ..Member::default()
            });
            // A later run without the API must know it.
            member.facts.has_hook |=
                copy.is_some() && self.inventory.applications.pods_of(path).any(Pod::has_hook);
            self.keep(&member);
            let is_own = |it: &Part| it.volumes.contains(path);
            if !self.has(fresh, is_own) {
                let dumps = self.old_dumps(is_own);
                let newest = dumps.last().map_or(0, |it| it.time).max(member.time);
                dumps
                    .into_iter()
                    .filter(|it| it.time == newest)
                    .for_each(|it| self.keep(it));
            }
        }
    }

    /// The files of a stopped pod are newer than its last dump, so that stays only if they are not saved.
    fn keep_dumps_of_pods(&mut self, fresh: &Members) {
        let all = &self.inventory.applications;
        for pod in self.inventory.pods_with_dumps() {
            let is_own = |it: &Part| all.owns(pod, it);
            let is_replaced = || {
                (all.pods.iter()).any(|it| {
                    it.is_running
                        && it.workload.is_some()
                        && (&it.namespace, &it.workload) == (&pod.namespace, &pod.workload)
                })
            };
            if self.has(fresh, is_own)
                || (!pod.is_running && (!all.has_only_its_dump(pod) || is_replaced()))
            {
                continue;
            }
            let lacking = Member {
                path: pod.dump_path(),
                ..Member::default()
            };
            let last = self.old_dumps(is_own).pop().unwrap_or(&lacking);
            self.keep(last);
            self.waiting
                .extend((!pod.is_running).then(|| last.path.clone()));
        }
    }

    /// For a claim without a pod, or whose workload has another name. A running pod without a hook ends its dumps.
    fn keep_dumps_of_claims(&mut self, fresh: &Members) {
        let all = &self.inventory.applications;
        for claim in all.outside() {
            let is_own = |it: &Part| it.is_dump_of(&claim.namespace, &claim.name);
            let running =
                Vec::from_iter(all.pods.iter().filter(|it| it.is_running && it.uses(claim)));
            let has_ended = !running.is_empty() && running.iter().all(|it| it.dump_hook.is_none());
            if let Some(last) = self
                .old_dumps(is_own)
                .pop()
                .filter(|_| !has_ended && !self.has(fresh, is_own))
            {
                self.keep(last);
                self.waiting
                    .extend(running.is_empty().then(|| last.path.clone()));
            }
        }
    }
}
