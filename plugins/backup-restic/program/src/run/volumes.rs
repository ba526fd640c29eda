//! Saves each volume and dump by itself. Then a list names the last complete snapshot of each.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};

use super::hooks::Hooks;
use super::node::{NewPart, Node};
use super::session::Session;
use crate::model::catalog::Catalog;
use crate::model::next_list::Inventory;
use crate::model::snapshot::{Content, Facts, List, Mark, Member, Part};
use crate::model::{DUMPS, REST};

/// Saves all volumes if that is due, and otherwise those that the last runs have not saved.
pub fn save(
    session: &mut Session<'_>,
    is_forced: bool,
    is_due: &dyn Fn(i64) -> bool,
) -> Result<()> {
    let node = session.node;
    let last_list =
        |catalog: &Catalog| catalog.last().map(|it| it.list.clone()).unwrap_or_default();
    let has_work = |last: &List| {
        is_due(last.full)
            || last.lacks_api
            || !last.waiting.is_empty()
            || last.members.iter().any(|it| last.is_behind(it))
    };
    let Some(_guard) = node.lock_storage()? else {
        ensure!(!is_forced, "another node still saves the volumes");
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
    let is_full = is_due(last.full);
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
        hooks: Hooks::new(last.slow.clone()),
        last,
    };
    run.save_all(session)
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
    /// By path: the tag `run` of its snapshot, and its facts.
    saved: BTreeMap<String, (String, Facts)>,
    hooks: Hooks,
}

impl Run<'_> {
    fn save_all(&mut self, session: &mut Session<'_>) -> Result<()> {
        let paths = self
            .inventory
            .to_save(&session.catalog, &self.done, &self.last.slow);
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

    fn save_one(&mut self, path: &str) -> Result<()> {
        let earlier = self.last.member(path).cloned().unwrap_or_default();
        let (has_hook, mark) = self.prepare(path, &earlier.facts)?;
        if path.starts_with(DUMPS) {
            return Ok(());
        }
        let is_bound = match self.inventory.lacks_api {
            true => earlier.facts.is_bound,
            false => self.inventory.applications.claims_of(path).next().is_some(),
        };
        let read = |run: String| {
            let facts = self.node.save_volume(&NewPart {
                part: Part {
                    path: path.into(),
                    run: run.clone(),
                    ..Part::default()
                },
                time: self.begun,
                parent: earlier.id.as_deref().filter(|_| !earlier.is_in_whole),
            })?;
            let mark = if has_hook { mark.clone() } else { facts.mark };
            anyhow::Ok((
                run,
                Facts {
                    mark,
                    has_hook,
                    is_bound,
                    ..facts
                },
            ))
        };
        let mut saved = read(self.id.clone())?;
        // A volume that always changes is not read twice every time.
        if saved.1.mark == Some(Mark::Changed) && earlier.facts.mark != Some(Mark::Changed) {
            saved = read(self.id.clone() + "-again").unwrap_or(saved);
        }
        self.saved.insert(path.into(), saved);
        Ok(())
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
                disk_bytes: None,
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
                self.saved.insert(pod.dump_path(), (self.id.clone(), facts));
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
            let (_, facts) = self.saved.get(&part.path).filter(|it| it.0 == part.run)?;
            Some(Member {
                path: part.path.clone(),
                id: Some(it.id.clone()),
                time: it.time,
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
        let list = List {
            is_finished,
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
        // A list without news would only make older backups expire.
        if self.saved.is_empty()
            && list.slow == self.last.slow
            && (self.done.is_empty() || list == self.last)
        {
            return Ok(());
        }
        session.store(|| self.node.repository().store_list(&list))?;
        session.has_listed = is_finished;
        Ok(())
    }
}
