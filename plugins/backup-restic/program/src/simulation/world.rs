//! The simulated applications and repository, and the truth about them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::model::applications::{Applications, Claim, Pod};
use crate::model::catalog::Catalog;
use crate::model::snapshot::Tagged;
use crate::run::node::{Lock, Unconfirmed, Way};
use crate::settings::Settings;

/// The content of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Data {
    /// The path of a volume, or the name of the application whose dump it is.
    pub of: String,
    pub version: u32,
    pub is_complete: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum State {
    Runs,
    /// Its files change while they are read.
    Busy,
    /// Its hook fails, or a file cannot be read.
    Broken,
    Hangs,
    Pending,
    /// It has no pod.
    Stopped,
}

#[derive(Debug, Clone)]
pub struct Application {
    pub name: &'static str,
    pub has_dump: bool,
    pub has_claim: bool,
    /// `None`: it is not in the shared directory.
    pub volume: Option<String>,
    /// Part of its pod's name.
    pub generation: u32,
    pub version: u32,
    pub state: State,
    /// Since when it has had a pod, and this volume.
    pub since: i64,
    /// When it got this version.
    pub changed: i64,
}

pub struct Held {
    pub lock: Lock,
    pub node: usize,
    pub is_renewed: bool,
    pub has_owner: bool,
}

pub struct World {
    random: u64,
    pub log: Vec<String>,
    pub settings: Settings,
    pub time: i64,
    /// By how much the clock of each node is wrong.
    pub offsets: [i64; 2],
    pub has_jumped: bool,
    pub applications: Vec<Application>,
    /// Volumes whose claim is gone.
    pub retained: BTreeSet<String>,
    pub has_api: bool,
    pub is_storage_locked: bool,
    pub unconfirmed: [Option<Unconfirmed>; 2],
    pub snapshots: BTreeMap<String, (Tagged, Data)>,
    pub packs: BTreeSet<Data>,
    /// restic does not store again what this has.
    pub index: BTreeSet<Data>,
    pub locks: BTreeMap<u32, Held>,
    pub is_full: bool,
    pub has_reserve: bool,
    /// The newest version of each that a list has named.
    pub listed: BTreeMap<String, u32>,
    /// By `full` of a list: the true time.
    pub runs: BTreeMap<i64, i64>,
    /// Without it, no volume has a stamp, a clone or a copy.
    pub has_agent: bool,
    pub has_clones: bool,
    /// A second disk of the first application.
    pub second: Option<String>,
    pub is_repaired: [bool; 2],
    /// Each freeze or pause, with its volumes.
    pub holds: Vec<(Way, Vec<String>)>,
    /// By id: until when a backup must stay.
    pub protected: BTreeMap<String, i64>,
    count: u32,
}

impl World {
    pub fn new(seed: u64) -> RefCell<Self> {
        let (days, least) = (1 + seed % 3, 1 + seed / 3 % 2);
        let (weeks, months) = (seed / 6 % 3, seed / 18 % 3);
        let hour = ["", "18"][usize::from(seed % 5 < 2)];
        let text = format!(
            "kinds=kubernetes volumes\nevery-hours=24\nkeep-days={days}\nkeep-at-least={least}\n\
             keep-weekly={weeks}\nkeep-monthly={months}\nstart-hour-utc={hour}"
        );
        let application = |name, has_dump, has_claim, is_shared: bool| Application {
            name,
            has_dump,
            has_claim,
            volume: is_shared.then(|| format!("claims/shop_{name}_0")),
            generation: 0,
            version: 0,
            state: State::Runs,
            since: 0,
            changed: 0,
        };
        RefCell::new(Self {
            random: seed,
            log: Vec::new(),
            settings: Settings::parse(&text).unwrap(),
            time: 1_700_000_000,
            offsets: [0; 2],
            has_jumped: false,
            applications: vec![
                application("web", false, true, true),
                application("orders", true, true, true),
                application("local", true, true, false),
                application("remote", true, false, false),
            ],
            retained: BTreeSet::new(),
            has_api: true,
            is_storage_locked: false,
            unconfirmed: [None, None],
            snapshots: BTreeMap::new(),
            packs: BTreeSet::new(),
            index: BTreeSet::new(),
            locks: BTreeMap::new(),
            is_full: false,
            has_reserve: false,
            listed: BTreeMap::new(),
            runs: BTreeMap::new(),
            has_agent: seed.is_multiple_of(2),
            has_clones: seed.is_multiple_of(4),
            second: (seed % 8 < 4 && seed.is_multiple_of(2)).then(|| "claims/shop_logs_0".into()),
            is_repaired: [false; 2],
            holds: Vec::new(),
            protected: BTreeMap::new(),
            count: 0,
        })
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random >> 33) as usize % limit
    }

    pub fn choose<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    pub fn new_number(&mut self) -> u32 {
        self.count += 1;
        self.count
    }

    pub fn say(&mut self, line: impl std::fmt::Display) {
        self.log.push(format!("{} {line}", self.time));
    }

    /// The application that writes to this volume.
    pub fn owner(&self, path: &str) -> Option<&Application> {
        let first = (self.applications.first()).filter(|_| self.second.as_deref() == Some(path));
        first.or_else(|| {
            self.applications
                .iter()
                .find(|it| it.volume.as_deref() == Some(path))
        })
    }

    pub fn tagged(&self) -> Vec<Tagged> {
        let mut all = Vec::from_iter(self.snapshots.values().map(|it| it.0.clone()));
        all.sort_by_key(|it| it.time);
        all
    }

    pub fn catalog(&self, node: usize) -> Catalog {
        Catalog::new(self.tagged(), self.time + self.offsets[node])
    }

    /// What a restore of this snapshot brings back.
    pub fn read(&self, id: &str) -> Option<&Data> {
        Some(&self.snapshots.get(id)?.1).filter(|it| it.is_complete && self.packs.contains(it))
    }

    pub fn in_api(&self) -> Applications {
        let pod = |it: &Application| Pod {
            namespace: "shop".into(),
            name: format!("{}-{}", it.name, it.generation),
            is_running: it.state != State::Pending,
            // Some are followed only by their claim.
            workload: (!it.has_claim || it.generation.is_multiple_of(3)).then(|| it.name.into()),
            claims: Vec::from_iter(it.has_claim.then(|| it.name.into())),
            node: "k0".into(),
            volumes: (it
                .volume
                .iter()
                .chain(self.second.iter().filter(|_| it.name == "web"))
                .cloned())
            .collect(),
            dump_hook: it.has_dump.then(|| it.name.into()),
            ..Pod::default()
        };
        let claim = |it: &Application| Claim {
            namespace: "shop".into(),
            name: it.name.into(),
            volume: it.volume.clone(),
            ..Claim::default()
        };
        Applications {
            pods: self
                .applications
                .iter()
                .filter(|it| it.state != State::Stopped)
                .map(pod)
                .collect(),
            claims: self
                .applications
                .iter()
                .filter(|it| it.has_claim)
                .map(claim)
                .collect(),
        }
    }
}
