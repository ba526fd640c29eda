//! Saves each volume and dump by itself. Then a list names the last complete snapshot of each.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

use super::hooks::Hooks;
use super::moment::{Group, Origin, Saved, Volume};
use super::node::{NewPart, Node};
use super::save::Order;
use super::session::Session;
use crate::model::applications::Scope;
use crate::model::catalog::Catalog;
use crate::model::next_list::Inventory;
use crate::model::snapshot::{Content, Facts, List, Mark, Member, Part};
use crate::model::{DUMPS, REST};

/// Saves all volumes if that is due, and otherwise those that the last runs have not saved.
pub fn save(session: &mut Session<'_>, order: &Order, is_due: &dyn Fn(i64) -> bool) -> Result<()> {
    let node = session.node;
    // A snapshot can lack data until its volume is read again.
    let is_repaired = node.is_repaired();
    let is_due = |last: i64| is_repaired || is_due(last);
    let last_list =
        |catalog: &Catalog| catalog.last().map(|it| it.list.clone()).unwrap_or_default();
    let has_work = |last: &List| {
        is_due(last.full)
            || last.lacks_api
            || !last.waiting.is_empty()
            || last.members.iter().any(|it| last.is_behind(it))
    };
    let Some(_guard) = node.lock_storage()? else {
        ensure!(!order.is_forced, "another node still saves the volumes");
        return Ok(());
    };
    if has_work(&last_list(&session.catalog)) {
        // Another node can have done it while this one has waited.
        session.confirm()?;
    }
    let (last, begun) = (last_list(&session.catalog), node.now());
    if !has_work(&last) {
        return Ok(());
    }
    // The first backup has all volumes.
    let scope = order.scope.as_ref().filter(|_| last.full > 0);
    let is_full = scope.is_none() && is_due(last.full);
    let done = (last.members.iter())
        .filter(|it| !is_full && !last.is_behind(it) && !last.waiting.contains(&it.path));
    let mut run = Run {
        node,
        id: session.id.clone(),
        begun,
        full: if is_full { begun } else { last.full },
        inventory: inventory(session, &last)?,
        covered: match session.catalog.last_of_kubernetes().map(|it| &it.content) {
            Some(Content::Kubernetes { covers, .. }) => covers.clone(),
            _ => Vec::new(),
        },
        done: done.cloned().collect(),
        saved: BTreeMap::new(),
        ahead: BTreeMap::new(),
        hooks: Hooks::new(last.slow.clone()),
        order,
        scope,
        trusts_snapshots: !is_repaired && !node.has_failed_check(),
        last,
    };
    ensure!(
        scope.is_none() || !run.inventory.lacks_api,
        "without the API, nobody knows which volumes to save"
    );
    run.save_all(session)?;
    if is_repaired && is_full && session.has_listed {
        node.note_all_read()?;
    }
    Ok(())
}

fn inventory(session: &mut Session<'_>, last: &List) -> Result<Inventory> {
    let [shared, placed] = session.node.volumes();
    let mut found = shared?;
    found.extend(session.note(placed).unwrap_or_else(|| {
        let paths = last.members.iter().map(|it| it.path.clone());
        paths
            .filter(|it| session.node.settings().layout.disk_name(it).is_some())
            .collect()
    }));
    let applications = session.node.applications();
    let applications =
        session.note(applications.context("no hooks can run, because the API does not answer"));
    Ok(Inventory::new(found, applications, last))
}

struct Run<'a> {
    node: &'a dyn Node,
    id: String,
    begun: i64,
    full: i64,
    inventory: Inventory,
    /// The volumes whose data the program of a plugin has dumped.
    covered: Vec<String>,
    last: List,
    /// What earlier runs have saved since the last full one.
    done: Vec<Member>,
    /// By path.
    saved: BTreeMap<String, Saved>,
    /// The results of the disks that were saved with an earlier one.
    ahead: BTreeMap<String, Result<()>>,
    hooks: Hooks,
    order: &'a Order,
    scope: Option<&'a Scope>,
    trusts_snapshots: bool,
}

impl Run<'_> {
    fn save_all(&mut self, session: &mut Session<'_>) -> Result<()> {
        let done = if self.scope.is_some() {
            &[]
        } else {
            &self.done[..]
        };
        let mut paths = (self.inventory).to_save(&session.catalog, done, &self.last.slow);
        paths.retain(|it| self.is_wanted(it));
        let (node, mut noted) = (self.node, self.begun);
        for (number, path) in (1..).zip(&paths) {
            if !self.saved.is_empty() && node.now() - noted >= node.settings().progress_interval {
                self.write_list(session, false)?;
                noted = node.now();
            }
            let name = if path == REST {
                "the rest of the shared directory"
            } else {
                path
            };
            node.say(&format!("saving {name} ({number} of {})", paths.len()));
            let saved = session.store(|| self.save_one(path));
            if saved.is_err() && self.was_deleted(path) {
                self.inventory.volumes.remove(path);
            } else if session
                .note(saved.with_context(|| format!("{path} is not saved")))
                .is_none()
                && session.has_outage()
            {
                self.hooks.slow.insert(path.clone());
                break;
            }
        }
        self.write_list(session, true)
    }

    /// Whether both the volume and its claim have gone since this run began.
    fn was_deleted(&self, path: &str) -> bool {
        self.node.settings().layout.is_volume(path)
            && (self.node.volumes().iter()).all(|it| it.as_ref().is_ok_and(|it| !it.contains(path)))
            && (self.node.applications()).is_ok_and(|it| it.claims_of(path).next().is_none())
    }

    fn is_wanted(&self, path: &str) -> bool {
        (self.scope).is_none_or(|it| self.inventory.applications.is_in(it, path))
    }

    fn save_one(&mut self, path: &str) -> Result<()> {
        if let Some(result) = self.ahead.remove(path) {
            return result;
        }
        let first = self.with_hooks(path)?;
        if path.starts_with(DUMPS) {
            return Ok(());
        }
        let together = (self.inventory.applications).together(path, |it| self.node.is_disk(it));
        let others = together.into_iter().skip(1).map(String::from);
        let others = Vec::from_iter(others.filter(|it| self.inventory.volumes.contains(it)));
        let mut volumes = vec![first];
        // One whose hook fails does so again at its own turn.
        volumes.extend(others.iter().flat_map(|it| self.with_hooks(it)));
        let group = Group {
            node: self.node,
            run: &self.id,
            begun: self.begun,
            writers: (self.inventory.applications).writers(volumes.iter().map(|it| &*it.path)),
            trusts_snapshots: self.trusts_snapshots,
            is_forced: self.order.is_forced,
        };
        let results = group.save(&volumes)?;
        for (volume, result) in volumes.into_iter().zip(results) {
            let stored = result.map(|it| _ = self.saved.insert(volume.path.clone(), it));
            self.ahead.insert(volume.path, stored);
        }
        self.ahead.remove(path).unwrap_or(Ok(()))
    }

    fn with_hooks(&mut self, path: &str) -> Result<Volume> {
        let earlier = self.last.member(path).cloned().unwrap_or_default();
        let (has_hook, mark) = self.prepare(path, &earlier.facts)?;
        Ok(Volume {
            path: path.into(),
            is_bound: match self.inventory.lacks_api {
                true => earlier.facts.is_bound,
                false => self.inventory.applications.claims_of(path).next().is_some(),
            },
            hook: has_hook.then_some(mark),
            earlier,
        })
    }

    /// Runs the hooks of its pods. Returns whether a hook belongs to it, and then its mark.
    fn prepare(&mut self, path: &str, earlier: &Facts) -> Result<(bool, Option<Mark>)> {
        let (mut has_hook, mut mark) = (self.covered.iter().any(|it| it == path), None);
        ensure!(
            has_hook || !(self.inventory.lacks_api && earlier.has_hook),
            "its hook cannot run"
        );
        let pods = || self.inventory.applications.pods_of(path);
        for pod in pods().filter(|it| it.is_running && it.has_hook()) {
            let part = Part {
                path: pod.dump_path(),
                run: self.id.clone(),
                volumes: pod.volumes.clone(),
                claims: pod.claims.clone(),
                workload: pod.workload.clone(),
                ..Part::default()
            };
            let facts = self.hooks.run(
                self.node,
                pod,
                &NewPart {
                    part,
                    time: self.begun,
                    parent: None,
                },
            )?;
            (has_hook, mark) = (true, mark.or(facts.mark.clone()));
            if pod.dump_hook.is_some() {
                let origin = Origin::Run(self.id.clone());
                self.saved.insert(pod.dump_path(), Saved { origin, facts });
            }
        }
        let had_hook = path != REST && earlier.has_hook && !pods().any(|it| it.is_running);
        if !has_hook && (had_hook || pods().any(|it| it.has_hook())) {
            return Ok((true, Some(Mark::NoHook)));
        }
        Ok((has_hook, mark))
    }

    fn saved_in(&self, catalog: &Catalog) -> Vec<Member> {
        Vec::from_iter(catalog.snapshots.iter().filter_map(|it| {
            let Content::Part(part) = &it.content else {
                return None;
            };
            let Saved { facts, .. } =
                self.saved.get(&part.path).filter(|own| match &own.origin {
                    Origin::Run(run) => *run == part.run,
                    Origin::Kept(id) => *id == it.id,
                })?;
            Some(Member {
                path: part.path.clone(),
                id: Some(it.id.clone()),
                time: facts.seen.unwrap_or(it.time),
                is_in_whole: false,
                facts: facts.clone(),
            })
        }))
    }

    fn write_list(&self, session: &mut Session<'_>, is_finished: bool) -> Result<()> {
        if session.has_begun {
            session.confirm_with(|it| self.saved_in(it).len() == self.saved.len())?;
        }
        let saved = self.saved_in(&session.catalog);
        ensure!(
            saved.len() == self.saved.len(),
            "another node has deleted snapshots of this run; check the clocks of all nodes"
        );
        let pods = self
            .inventory
            .applications
            .pods
            .iter()
            .map(|it| it.full_name());
        let mut list = List {
            is_finished,
            scope: self.scope.map(ToString::to_string),
            keep_until: self.order.keep_until,
            full: self.full,
            slow: pods
                .chain(
                    self.inventory
                        .volumes
                        .iter()
                        .filter(|it| !self.saved.contains_key(*it))
                        .cloned(),
                )
                .filter(|it| self.hooks.slow.contains(it))
                .collect(),
            ..self
                .inventory
                .next_list(&session.catalog, &self.done, saved)
        };
        if !self.trusts_snapshots {
            // No later run may keep a snapshot that this one could not replace.
            let others = list.members.iter_mut();
            (others.filter(|it| !self.saved.contains_key(&it.path)))
                .for_each(|it| it.facts.stamp = None);
        }
        if self.scope.is_some() {
            // The next full run saves the other new volumes.
            list.members.retain(|it| {
                it.id.is_some() || self.is_wanted(&it.path) || self.last.member(&it.path).is_some()
            });
            list.lacks_api = self.last.lacks_api;
        }
        // A list without news would only make older backups expire.
        if self.saved.is_empty()
            && list.slow == self.last.slow
            && (self.done.is_empty() || self.scope.is_some() || list.has_same_members(&self.last))
        {
            return Ok(());
        }
        session.store(|| self.node.repository().store_list(&list))?;
        session.has_listed = is_finished;
        Ok(())
    }
}
