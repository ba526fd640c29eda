//! Chooses the cheapest way to save the files that some volumes have at one moment.

use anyhow::Result;

use super::node::{NewPart, Node, Outage, Refusal, Way};
use crate::model::applications::Writers;
use crate::model::snapshot::{Facts, Mark, Member, Obstacle, Part};
use crate::model::{CLONED, DAY, REST};

/// After this time, the timer tries again what has not fitted.
pub const RETRY: i64 = 7 * DAY;

pub struct Volume {
    pub path: String,
    /// What the last list has of it.
    pub earlier: Member,
    /// A hook or a dump covers it, with this mark.
    pub hook: Option<Option<Mark>>,
    pub is_bound: bool,
}

pub struct Saved {
    pub origin: Origin,
    pub facts: Facts,
}

pub enum Origin {
    /// The tag `run` of its new snapshot.
    Run(String),
    /// The id of an earlier snapshot, which has the same files.
    Kept(String),
}

/// How to save one folder, or the disks of a pod.
pub struct Group<'a> {
    pub node: &'a dyn Node,
    pub run: &'a str,
    pub begun: i64,
    pub writers: Writers,
    /// Earlier snapshots have all their data.
    pub trusts_snapshots: bool,
    pub is_forced: bool,
}

impl Volume {
    fn snapshot(&self) -> Option<&str> {
        (self.earlier.id.as_deref()).filter(|_| !self.earlier.is_in_whole)
    }
}

fn has_changed(saved: &Saved) -> bool {
    saved.facts.mark == Some(Mark::Changed)
}

/// An outage ends the work. Other errors belong to one volume, or to one way.
fn unless_outage<T>(result: Result<T>) -> Result<Result<T>> {
    match result {
        Err(error) if error.is::<Outage>() => Err(error),
        other => Ok(other),
    }
}

impl Group<'_> {
    /// Returns a result for each volume.
    pub fn save(&self, all: &[Volume]) -> Result<Vec<Result<Saved>>> {
        // Before the files are read, so that every later change shows.
        let stamps = Vec::from_iter(all.iter().map(|it| self.node.stamp(&it.path)));
        let kept = all
            .iter()
            .zip(&stamps)
            .map(|(it, stamp)| self.keep(it, *stamp));
        let mut results = match kept.collect::<Option<Vec<_>>>() {
            Some(kept) => kept.into_iter().map(Ok).collect(),
            None => self.read(all, &stamps)?,
        };
        for ((volume, stamp), result) in all.iter().zip(stamps).zip(&mut results) {
            if let Ok(Saved { facts, .. }) = result {
                facts.mark = volume.hook.clone().unwrap_or(facts.mark.take());
                (facts.has_hook, facts.is_bound) = (volume.hook.is_some(), volume.is_bound);
                facts.stamp = stamp;
            }
        }
        Ok(results)
    }

    fn keep(&self, volume: &Volume, stamp: Option<u64>) -> Option<Saved> {
        let (id, facts) = (volume.snapshot()?, &volume.earlier.facts);
        (self.trusts_snapshots && facts.mark.is_none() && facts.stamp? == stamp?).then(|| Saved {
            origin: Origin::Kept(id.into()),
            facts: Facts {
                seen: Some(self.begun),
                ..facts.clone()
            },
        })
    }

    fn read(&self, all: &[Volume], stamps: &[Option<u64>]) -> Result<Vec<Result<Saved>>> {
        if all.iter().all(|it| self.node.is_disk(&it.path)) {
            match self.at_once(Way::Clone, &Vec::from_iter(all))? {
                Ok(saved) => return Ok(saved.into_iter().map(Ok).collect()),
                Err(error) if Refusal::of(&error).is_damage => {
                    return Ok(all.iter().map(|_| Err(Refusal::damage().into())).collect());
                }
                Err(_) => {}
            }
        }
        let read = all.iter().map(|it| unless_outage(self.directly(it, "")));
        let mut results = read.collect::<Result<Vec<_>>>()?;
        let mut open = Vec::from_iter(all.iter().zip(stamps).zip(&mut results).filter_map(
            |((volume, stamp), result)| {
                let saved = result.as_mut().ok().filter(|_| volume.hook.is_none())?;
                Some((volume, *stamp, saved))
            },
        ));
        // One disk can change while another one is read.
        let is_quiet = |(volume, stamp, saved): &(&Volume, Option<u64>, &mut Saved)| {
            !has_changed(saved)
                && (open.len() == 1 || stamp.is_some() && *stamp == self.node.stamp(&volume.path))
        };
        if !open.iter().all(is_quiet) {
            let (volumes, mut saved): (Vec<_>, Vec<_>) =
                open.drain(..).map(|it| (it.0, it.2)).unzip();
            self.improve(&volumes, &mut saved)?;
        }
        Ok(results)
    }

    /// Replaces snapshots whose files have changed while they were read, or else marks them.
    fn improve(&self, volumes: &[&Volume], saved: &mut [&mut Saved]) -> Result<()> {
        let is_recent = |(_, time): &(Obstacle, i64)| (0..RETRY).contains(&(self.begun - time));
        let known = volumes.iter().find_map(|it| it.earlier.facts.obstacle);
        let mut obstacle = known.filter(|it| is_recent(it) && !self.is_forced);
        let can_pause = !self.writers.nodes.is_empty() && volumes.iter().all(|it| it.path != REST);
        if can_pause && obstacle.is_none() {
            let kib = saved.iter().filter_map(|it| it.facts.kib).sum();
            match self.at_once(Way::Copy { kib }, volumes)? {
                Ok(copies) => {
                    saved
                        .iter_mut()
                        .zip(copies)
                        .for_each(|(old, new)| **old = new);
                    return Ok(());
                }
                Err(error) => {
                    let refused = error.downcast_ref::<Refusal>().and_then(|it| it.obstacle);
                    obstacle = refused.map(|it| (it, self.begun));
                }
            }
        }
        for it in saved.iter_mut() {
            (it.facts.mark, it.facts.obstacle) = (Some(Mark::Changed), obstacle);
        }
        // A volume that always changes is not read twice every time.
        if let ([volume], [saved], None) = (volumes, saved, obstacle)
            && volume.earlier.facts.mark != Some(Mark::Changed)
            && let Ok(again) = self.directly(volume, "-again")
        {
            **saved = again;
        }
        Ok(())
    }

    fn part<'v>(&self, volume: &'v Volume, ending: &str) -> NewPart<'v> {
        NewPart {
            part: Part {
                path: volume.path.clone(),
                run: format!("{}{ending}", self.run),
                ..Part::default()
            },
            time: self.begun,
            parent: volume.snapshot().filter(|_| self.trusts_snapshots),
        }
    }

    fn directly(&self, volume: &Volume, ending: &str) -> Result<Saved> {
        let new = self.part(volume, ending);
        Ok(Saved {
            facts: self.node.save_volume(&new)?,
            origin: Origin::Run(new.part.run),
        })
    }

    fn at_once(&self, way: Way, volumes: &[&Volume]) -> Result<Result<Vec<Saved>>> {
        let (word, ending) = match way {
            Way::Clone => ("clone", CLONED),
            Way::Copy { .. } => ("copy", "-copy"),
        };
        let parts = Vec::from_iter(volumes.iter().map(|it| self.part(it, ending)));
        let result = unless_outage(self.node.save_at_once(way, &parts, &self.writers))?;
        if let (Err(error), [first, ..]) = (&result, volumes) {
            (self.node).say(&format!("{} gets no {word}: {error:#}", first.path));
        }
        let saved = |(new, facts): (NewPart<'_>, Facts)| Saved {
            origin: Origin::Run(new.part.run),
            facts,
        };
        Ok(result.map(|facts| parts.into_iter().zip(facts).map(saved).collect()))
    }
}
