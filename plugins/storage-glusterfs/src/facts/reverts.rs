//! Finds the bricks that have gone back in time, from the reports of their guards.

use crate::config::Config;
use crate::config::layout::{Brick, Layout, has_fences, storage};
use arcus_brick_guard::{Report, Seen};
use arcus_sdk::prelude::*;
use std::net::Ipv4Addr;

/// `Known(None)`: the guard does not run.
pub struct Reports(pub PerNode<Observed<Option<Report>>>);

/// The nodes that run the guard. It is the binary of the agent, and only a majority can do without a brick.
pub fn guarded<'a>(cluster: &'a Cluster<Config>, layout: &Layout) -> Vec<&'a Node> {
    let mut nodes = storage(cluster);
    nodes.retain(|_| has_fences(cluster) && layout.has_majority());
    nodes
}

pub fn ask() -> Ask<Output> {
    probe::query("guard", [])
}

/// `None`: it does not run.
pub fn report(answer: &Output) -> Option<Report> {
    serde_json::from_slice(&answer.stdout).ok()
}

pub fn has(addresses: &[Ipv4Addr], brick: &Brick) -> bool {
    addresses.iter().any(|it| it.to_string() == brick.address)
}

impl Reports {
    pub fn ask(cluster: &Cluster<Config>, layout: &Layout) -> Survey<Self> {
        let read = |it: Observed<Output>| it.map(|it| report(&it));
        survey::each(guarded(cluster, layout), ask().convert(read)).convert(Self)
    }

    pub fn of(&self, brick: &Brick) -> Option<&Seen> {
        self.0
            .get(&brick.node)?
            .known()?
            .as_ref()?
            .bricks
            .get(&brick.path)
    }

    /// `false`: its directory is empty, as on a new disk.
    pub fn exists(&self, brick: &Brick) -> bool {
        self.of(brick).is_some_and(|it| it.counter.is_some())
    }

    /// By its own report, or by that of a copy.
    pub fn behind<'a>(&self, set: &'a [Brick]) -> Vec<&'a Brick> {
        let is_behind = |brick: &&Brick| {
            let own = self.of(brick).and_then(|it| it.counter.as_ref());
            let mut copies = set.iter().filter_map(|it| self.of(it));
            own.is_some_and(|it| it.behind) || copies.any(|it| has(&it.older, brick))
        };
        set.iter().filter(is_behind).collect()
    }

    pub fn any(&self, layout: &Layout) -> bool {
        layout.sets().any(|it| !self.behind(it).is_empty())
    }
}
