//! One process of the program on a simulated node.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};

use super::world::{Data, State, World};
use crate::model::applications::{Applications, Pod, Writers};
use crate::model::catalog::Catalog;
use crate::model::snapshot::{Facts, Mark, Obstacle};
use crate::model::{REST, SETTLED_S};
use crate::run::node::{Guard, NewPart, Node, Repository, TimedOut, Unconfirmed, Way};
use crate::settings::Settings;

pub struct Process<'a> {
    pub world: &'a RefCell<World>,
    pub node: usize,
    settings: Settings,
    /// The calls until it is killed. Later ones have no effect.
    pub life: Cell<usize>,
    /// In its call of restic with this number, it stalls for these seconds, and the other node saves a backup.
    pub overlap: Cell<Option<(usize, i64)>>,
}

impl<'a> Process<'a> {
    pub fn new(world: &'a RefCell<World>, node: usize) -> Self {
        let settings = Settings {
            node: format!("k{node}"),
            ..world.borrow().settings.clone()
        };
        Self {
            world,
            node,
            settings,
            life: Cell::new(usize::MAX),
            overlap: Cell::new(None),
        }
    }

    pub fn call(&self) -> Result<RefMut<'a, World>> {
        ensure!(self.life.get() > 0, "killed");
        self.life.set(self.life.get() - 1);
        let mut world = self.world.borrow_mut();
        world.time += 1;
        Ok(world)
    }
}

struct StorageLock<'a>(&'a RefCell<World>);

impl Drop for StorageLock<'_> {
    fn drop(&mut self) {
        self.0.borrow_mut().is_storage_locked = false;
    }
}

impl Node for Process<'_> {
    fn settings(&self) -> &Settings {
        &self.settings
    }

    fn repository(&self) -> &dyn Repository {
        self
    }

    fn now(&self) -> i64 {
        let world = self.world.borrow();
        world.time + world.offsets[self.node]
    }

    fn sleep(&self, seconds: u64) {
        self.world.borrow_mut().time += seconds.cast_signed();
    }

    fn say(&self, _: &str) {}

    fn new_run_id(&self) -> String {
        format!("{:06}", self.world.borrow_mut().new_number())
    }

    fn lock_storage(&self) -> Result<Option<Guard<'_>>> {
        let was_locked = std::mem::replace(&mut self.call()?.is_storage_locked, true);
        Ok((!was_locked).then(|| Box::new(StorageLock(self.world)) as Guard<'_>))
    }

    fn lock_for_expiry(&self) -> Option<Guard<'_>> {
        Some(Box::new(()))
    }

    fn unconfirmed(&self) -> Option<Unconfirmed> {
        self.world.borrow().unconfirmed[self.node].clone()
    }

    fn note_unconfirmed(&self, work: Option<Unconfirmed>) -> Result<()> {
        self.call().map(|mut it| it.unconfirmed[self.node] = work)
    }

    fn volumes(&self) -> [Result<BTreeSet<String>>; 2] {
        let bound = self.call().map(|it| {
            it.applications
                .iter()
                .filter_map(|it| it.volume.clone())
                .chain(it.second.clone())
                .collect()
        });
        [bound, self.call().map(|it| it.retained.clone())]
    }

    fn applications(&self) -> Result<Applications> {
        let world = self.call()?;
        ensure!(world.has_api, "no API");
        Ok(world.in_api())
    }

    fn has_unsaved_files(&self, catalog: &Catalog) -> bool {
        catalog.files_of(&self.settings.node).next().is_none()
            || self.world.borrow_mut().below(20) == 0
    }

    fn save_files(&self) -> Result<()> {
        self.store_new(vec!["files".into(), format!("node=k{}", self.node)])
    }

    fn save_kubernetes(&self, keep_until: Option<i64>) -> Result<()> {
        ensure!(self.call()?.has_api, "no API");
        let mut tags = vec!["kubernetes".into(), format!("node=k{}", self.node)];
        tags.extend(keep_until.map(|it| format!("keep={it}")));
        self.store_new(tags)
    }

    fn has_failed_check(&self) -> bool {
        false
    }

    fn is_repaired(&self) -> bool {
        let world = self.world.borrow();
        world.has_agent && world.is_repaired[self.node]
    }

    fn note_all_read(&self) -> Result<()> {
        self.call().map(|mut it| it.is_repaired[self.node] = false)
    }

    fn is_disk(&self, path: &str) -> bool {
        path != REST
    }

    fn stamp(&self, path: &str) -> Option<u64> {
        let world = self.world.borrow();
        let Some(own) = world.owner(path) else {
            return world.has_agent.then_some(0);
        };
        let is_quiet = ![State::Busy, State::Broken].contains(&own.state);
        (world.has_agent && is_quiet && world.time - own.changed >= SETTLED_S)
            .then_some(own.version.into())
    }

    fn save_at_once(&self, way: Way, all: &[NewPart<'_>], _: &Writers) -> Result<Vec<Facts>> {
        let mut world = self.world.borrow_mut();
        ensure!(
            world.has_agent && (world.has_clones || way != Way::Clone),
            "not offered"
        );
        let paths = Vec::from_iter(all.iter().map(|it| it.part.path.clone()));
        world.holds.push((way, paths.clone()));
        let is_fast = world
            .owner(&paths[0])
            .is_some_and(|it| it.version.is_multiple_of(3));
        ensure!(
            way == Way::Clone || !is_fast,
            Obstacle::TooBusy.because("too busy")
        );
        drop(world);
        let still = |facts| Facts {
            mark: None,
            ..facts
        };
        all.iter()
            .map(|it| self.save_volume(it).map(still))
            .collect()
    }

    fn save_volume(&self, new: &NewPart<'_>) -> Result<Facts> {
        let of = new.part.path.clone();
        let found = self.call()?.owner(&of).map(|it| (it.version, it.state));
        let (version, state) = found.unwrap_or((0, State::Stopped));
        self.store(
            new.part.tags(),
            new.time,
            Data {
                of,
                version,
                is_complete: state != State::Broken,
            },
        )?;
        ensure!(state != State::Broken, "a file is unreadable");
        Ok(Facts {
            mark: (state == State::Busy).then_some(Mark::Changed),
            kib: Some(1),
            ..Facts::default()
        })
    }

    fn run_hooks(&self, pod: &Pod, seconds: i64, dump: &NewPart<'_>) -> Result<Facts> {
        let own = (self.call()?.applications.iter())
            .find(|it| pod.name.starts_with(it.name))
            .cloned()
            .unwrap();
        let is_complete = ![State::Broken, State::Hangs].contains(&own.state);
        self.store(
            dump.part.tags(),
            dump.time,
            Data {
                of: own.name.into(),
                version: own.version,
                is_complete,
            },
        )?;
        if own.state == State::Hangs {
            self.sleep(seconds.unsigned_abs());
            bail!(TimedOut);
        }
        ensure!(is_complete, "the hook has failed");
        Ok(Facts {
            has_hook: true,
            ..Facts::default()
        })
    }
}
