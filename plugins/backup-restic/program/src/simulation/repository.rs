//! A stand-in for restic 0.14, which goes on after it has lost its lock.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};

use super::node::Process;
use super::scenario::forced;
use super::world::{Data, Held, World};
use crate::model::catalog::Catalog;
use crate::model::snapshot::{List, Tagged};
use crate::run::node::{Lock, Node as _, Outage, Repository};
use crate::run::save::save;

fn full() -> anyhow::Error {
    Outage("no space left on device".into()).into()
}

impl Process<'_> {
    /// A kill leaves the lock.
    pub fn locked<T>(&self, is_exclusive: bool, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let lock = Lock {
            time: self.now(),
            host: format!("k{}", self.node),
            is_exclusive,
            is_orphan: false,
        };
        let mut world = self.call()?;
        if world.is_full && world.has_reserve {
            return Err(full());
        }
        ensure!(
            world
                .locks
                .values()
                .all(|it| !it.lock.is_exclusive && !is_exclusive),
            "already locked"
        );
        let id = world.new_number();
        world.locks.insert(
            id,
            Held {
                lock,
                node: self.node,
                is_renewed: true,
                has_owner: true,
            },
        );
        drop(world);
        let result = work();
        let is_alive = self.call().is_ok();
        let locks = &mut self.world.borrow_mut().locks;
        if let Some(held) = locks.remove(&id).filter(|_| !is_alive) {
            locks.insert(
                id,
                Held {
                    is_renewed: false,
                    has_owner: false,
                    ..held
                },
            );
        }
        result
    }

    /// The point in a call of restic at which the other node can act.
    pub fn meanwhile(&self) {
        match self.overlap.take() {
            Some((0, stall)) => {
                let mut world = self.world.borrow_mut();
                world.time += stall;
                world
                    .locks
                    .values_mut()
                    .for_each(|it| it.is_renewed &= stall == 0);
                drop(world);
                let errors = save(&Process::new(self.world, 1 - self.node), &forced());
                self.world.borrow_mut().say(format!(
                    "meanwhile, the other node saves, with {} errors",
                    errors.len()
                ));
            }
            other => self
                .overlap
                .set(other.map(|(calls, stall)| (calls - 1, stall))),
        }
    }

    pub fn store(&self, tags: Vec<String>, time: i64, data: Data) -> Result<()> {
        self.locked(false, || {
            if !self.call()?.index.contains(&data) {
                let mut world = self.call()?;
                if world.is_full {
                    return Err(full());
                }
                world.packs.insert(data.clone());
            }
            self.meanwhile();
            let mut world = self.call()?;
            let id = format!("{:08x}", world.new_number());
            world.say(format!("  {id} of {time}: {}", tags.join(" ")));
            world.index.insert(data.clone());
            world
                .snapshots
                .insert(id.clone(), (Tagged { id, time, tags }, data));
            Ok(())
        })
    }

    pub fn store_new(&self, tags: Vec<String>) -> Result<()> {
        let data = Data {
            of: tags[0].clone(),
            version: self.call()?.new_number(),
            is_complete: true,
        };
        self.store(tags, self.now(), data)
    }

    fn as_seen(&self, world: &World, held: &Held) -> Lock {
        Lock {
            time: if held.is_renewed {
                world.time / 300 * 300 + world.offsets[held.node]
            } else {
                held.lock.time
            },
            is_orphan: held.node == self.node && !held.has_owner,
            ..held.lock.clone()
        }
    }
}

impl Repository for Process<'_> {
    fn catalog(&self) -> Result<Catalog> {
        Ok(self.call()?.catalog(self.node))
    }

    fn store_list(&self, list: &List) -> Result<()> {
        let true_time = list.full - self.call()?.offsets[self.node];
        self.call()?.runs.entry(list.full).or_insert(true_time);
        self.store_new(list.tags())
    }

    fn forget(&self, ids: &[&str]) -> Result<()> {
        if ids.is_empty() {
            return Ok(());
        }
        self.call()?.say(format!("  forget {ids:?}"));
        self.locked(true, || {
            ids.iter()
                .try_for_each(|id| self.call().map(|mut it| _ = it.snapshots.remove(*id)))
        })
    }

    fn prune(&self, is_full: bool) -> Result<()> {
        self.locked(true, || {
            let mut world = self.call()?;
            let used = BTreeSet::from_iter(world.snapshots.values().map(|it| it.1.clone()));
            if !used.is_subset(&world.packs) {
                bail!("data is missing");
            } else if world.is_full && !is_full {
                return Err(full());
            }
            world.is_full &= used == world.packs;
            (world.index, world.packs) = (used.clone(), used);
            Ok(())
        })
    }

    fn keep_reserve(&self, is_wanted: bool) {
        let _ = self.call().map(|mut it| it.has_reserve = is_wanted);
    }

    fn has_new_damage(&self) -> Result<bool> {
        self.call().map(|it| !it.index.is_subset(&it.packs))
    }

    fn rebuild_index(&self) -> Result<()> {
        self.locked(true, || {
            self.call()
                .map(|mut it| (it.index, it.is_repaired[self.node]) = (it.packs.clone(), true))
        })
    }

    fn locks(&self) -> Result<Vec<Lock>> {
        let world = self.call()?;
        Ok(world
            .locks
            .values()
            .map(|it| self.as_seen(&world, it))
            .collect())
    }

    fn unlock(&self, all: bool) -> Result<()> {
        let (now, mut seen) = (self.now(), self.locks()?.into_iter());
        let mut stays = || {
            seen.next()
                .is_some_and(|it| !all && !it.is_orphan && now - it.time <= 1800)
        };
        self.call().map(|mut it| it.locks.retain(|_, _| stays()))
    }

    fn can_lock(&self) -> bool {
        self.locked(false, || Ok(())).is_ok()
    }
}
