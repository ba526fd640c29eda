//! What the rules need to know about a node that runs but does not reach the storage.

use super::scenario::Kind::{AgentStop, Migration, SlowStorage};
use super::scenario::{Millis, NAMES, SECOND};
use super::world::World;
use crate::state::Phase;

/// Time without the storage until a node is fenced.
pub const CUT: Millis = 30 * SECOND;
/// The controller trusts a report for this long.
const LATE: Millis = 8 * SECOND;

/// Of one node.
#[derive(Clone, Default)]
pub struct History {
    /// The times at which it lacked the storage, was not lost, and most other nodes had the storage.
    alone: Vec<Millis>,
    reached_storage: Millis,
    /// It was fenced for lack of the storage, and has not rejoined.
    waits: bool,
}

impl History {
    pub fn record(&mut self, world: &World, node: usize) {
        if world.reaches_storage(node) {
            self.reached_storage = world.now;
        } else if world.phase(node).is_none()
            && !world.has(node, Migration)
            && most_others(world, node, |it| world.reaches_storage(it))
        {
            self.alone.push(world.now);
        }
    }

    /// `step`: the time between two records.
    pub fn allows_fence(&self, world: &World, step: Millis) -> bool {
        let recent = self.alone.iter().filter(|it| world.now - **it < CUT + LATE);
        world.scenario.fence_without_storage && recent.count() as Millis * step >= CUT - LATE
    }

    pub fn has_returned_early(&mut self, world: &World, node: usize) -> bool {
        let lost = world.state.lost.get(NAMES[node]);
        let waits = lost.is_some_and(|it| it.without_storage && it.phase != Phase::Fencing);
        std::mem::replace(&mut self.waits, waits)
            && lost.is_none()
            && world.now - self.reached_storage > LATE
    }
}

fn most_others(world: &World, node: usize, counts: impl Fn(usize) -> bool) -> bool {
    let others = world.members().filter(|it| *it != node && counts(*it));
    2 * others.count() > world.members().len() - 1
}

pub fn is_cut(world: &World, node: usize) -> bool {
    !world.is_failing(node) && !world.reaches_storage(node)
}

/// Whether the cluster has all that the manual names for the fence of a node without the storage.
pub fn must_fence(world: &World, node: usize) -> bool {
    let tells =
        |it| !world.is_failing(it) && !world.has(it, AgentStop) && !world.has(it, SlowStorage);
    let works = |it| tells(it) && world.reaches_storage(it) && world.phase(it).is_none();
    world.scenario.fence_without_storage && tells(node) && most_others(world, node, works)
}
