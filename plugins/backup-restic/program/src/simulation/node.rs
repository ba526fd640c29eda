//! One process of the program on a simulated node.

use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};

use super::world::{Data, State, World};
use crate::model::applications::{Applications, Pod};
use crate::model::catalog::Catalog;
use crate::model::snapshot::{Facts, Mark};
use crate::run::node::{Guard, NewPart, Node, Repository, TimedOut, Unconfirmed};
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

    fn save_kubernetes(&self) -> Result<()> {
        ensure!(self.call()?.has_api, "no API");
        self.store_new(vec!["kubernetes".into(), format!("node=k{}", self.node)])
    }

    fn save_volume(&self, new: &NewPart<'_>) -> Result<Facts> {
        let of = new.part.path.clone();
        let found = (self.call()?.applications.iter())
            .find(|it| it.volume.as_ref() == Some(&of))
            .map(|it| (it.version, it.state));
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
