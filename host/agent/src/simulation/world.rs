//! The state of the simulated cluster, and who can reach whom.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use super::control_plane::ControlPlane;
use super::crowd::Crowd;
use super::kubelet::LocalPod;
use super::machine::Table;
use super::objects::Objects;
use super::scenario::Kind::{self, *};
use super::scenario::{LOSSES, Millis, NAMES, Random, SERVERS, Scenario};
use crate::node::system::directory::Presence;
use crate::state::{Phase, State};

thread_local! {
    /// Not an `Arc`: the agent leaks what it refers to, and thousands of runs would fill the memory.
    pub static WORLD: RefCell<Option<World>> = const { RefCell::new(None) };
}

/// Gives access to the cluster of this thread. `act` must not call the agent, which calls this again.
pub fn world<T>(act: impl FnOnce(&mut World) -> T) -> T {
    WORLD.with_borrow_mut(|world| act(world.as_mut().expect("a simulation runs")))
}

pub struct World {
    pub scenario: Scenario,
    pub now: Millis,
    pub random: Random,
    pub nodes: Vec<Node>,
    pub objects: Objects,
    pub control_plane: ControlPlane,
    pub crowd: Crowd,
    /// The controller's decisions, as the API has them.
    pub state: State,
    /// Of the place for disks, on all nodes.
    pub place: Presence,
    /// The list of a storage outside the cluster.
    pub blocked: BTreeSet<IpAddr>,
    last_number: u32,
}

#[derive(Default)]
pub struct Node {
    /// One bit for each active [`Kind`].
    faults: u32,
    pub is_removed: bool,
    pub table: Table,
    /// The file with its fences.
    pub stored: Option<Vec<u8>>,
    /// The clients that its brick refuses by itself, also after a reboot.
    pub rejects: BTreeSet<IpAddr>,
    /// For each volume, the number of its mount.
    pub mounts: [Option<u32>; 2],
    /// Number of a mount whose client has died.
    pub abandoned: Option<u32>,
    /// Number of a mount whose session the storage has ended.
    pub evicted: Option<u32>,
    /// For each volume and brick, whether this node has an open connection to it.
    pub connections: [[bool; SERVERS]; 2],
    pub pods: Vec<LocalPod>,
}

pub fn address(node: usize) -> IpAddr {
    Ipv4Addr::new(10, 99, 0, 11 + node as u8).into()
}

/// From which it reaches a storage outside the cluster.
pub fn second_address(node: usize) -> IpAddr {
    Ipv4Addr::new(10, 1, 0, 11 + node as u8).into()
}

pub fn index(name: &str) -> usize {
    let found = NAMES.iter().position(|it| *it == name);
    found.expect("the name of a node")
}

impl World {
    pub fn new(scenario: Scenario) -> Self {
        Self {
            now: 0,
            random: Random(scenario.seed),
            nodes: (0..scenario.nodes).map(|_| Node::default()).collect(),
            objects: Objects::default(),
            control_plane: ControlPlane::new(scenario.nodes),
            crowd: Crowd::default(),
            state: State::default(),
            place: Presence::Installed,
            blocked: BTreeSet::new(),
            last_number: 0,
            scenario,
        }
    }

    /// Higher than all before.
    pub fn next_number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    /// The nodes that are not removed. Only the last one can be.
    pub fn members(&self) -> std::ops::Range<usize> {
        0..self.nodes.len() - usize::from(self.nodes[self.nodes.len() - 1].is_removed)
    }

    pub fn set(&mut self, node: usize, kind: Kind, is_active: bool) {
        let faults = &mut self.nodes[node].faults;
        *faults = *faults & !(1 << kind as u32) | u32::from(is_active) << kind as u32;
    }

    pub fn has(&self, node: usize, kind: Kind) -> bool {
        self.nodes[node].faults & 1 << kind as u32 != 0
    }

    pub fn has_no_fault(&self, node: usize) -> bool {
        self.nodes[node].faults == 0
    }

    /// Whether it has a fault for which it may be declared lost.
    pub fn is_failing(&self, node: usize) -> bool {
        !self.has_no_fault(node) && LOSSES.iter().any(|kind| self.has(node, *kind))
    }

    pub fn runs(&self, node: usize) -> bool {
        !self.has(node, PowerLoss) && !self.has(node, Freeze)
    }

    pub fn is_online(&self, node: usize) -> bool {
        self.runs(node) && !self.has(node, Isolation)
    }

    pub fn reaches(&self, from: usize, to: usize) -> bool {
        match from == to {
            true => self.runs(from),
            false => self.is_online(from) && self.is_online(to),
        }
    }

    /// etcd needs two of its three members.
    pub fn api_works(&self) -> bool {
        let online = |node| u8::from(self.is_online(node));
        !self.has(0, ApiDown) && online(0) + online(1) + online(2) >= 2
    }

    pub fn reaches_api(&self, node: usize) -> bool {
        self.is_online(node)
            && !self.has(node, ApiCut)
            && !self.nodes[node].is_removed
            && self.api_works()
    }

    pub fn phase(&self, node: usize) -> Option<Phase> {
        self.state.lost.get(NAMES[node]).map(|lost| lost.phase)
    }
}
