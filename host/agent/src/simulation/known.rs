//! The faults that the agent is known to have. When one is fixed, its test fails: then remove it here.

use serde_json::Value;

use super::rules::{RULES_LEFT, Rule, Violation, WRITER_WAITS};
use super::scenario::Kind::{self, *};
use super::scenario::Writer::*;
use super::scenario::{K1, K2, K3, K4, Millis, NAMES, SERVERS, Scenario};
use super::storage::is_quorum;
use super::workloads::App;
use super::world::World;
use crate::node::fence::GUARD;
use crate::state::Phase;

pub struct Known {
    pub name: &'static str,
    /// The scenario breaks the first one. Further faults can break the others, too.
    pub rules: &'static [Rule],
    pub scenario: fn() -> Scenario,
    /// Whether this fault causes the violation. It must test the cause, or it hides other faults.
    pub explains: fn(&World, Violation) -> bool,
}

/// The writer's node is fenced, and keeps running.
fn cut_off() -> Scenario {
    Scenario::new(Deployment, K1).with(ApiCut, K1, 4..28)
}

pub const KNOWN: &[Known] = &[
    Known {
        name: "an emptied table is never filled again",
        rules: &[Rule::OneWriter],
        scenario: || cut_off().with(TableFlush, K2, 26..27),
        explains: |world, it| passes_wiped_table(world, it.node, TableFlush, |_, _| true),
    },
    Known {
        name: "a reload of the firewall opens the fence until the agent's next check",
        rules: &[Rule::OneWriter],
        scenario: || cut_off().with(FirewallReload, K2, 26..27),
        explains: |world, it| {
            let is_unchecked = |server, since| {
                world.has(server, AgentStop) || u128::from(world.now - since) <= GUARD.as_millis()
            };
            passes_wiped_table(world, it.node, FirewallReload, is_unchecked)
        },
    },
    Known {
        name: "after a reboot, the brick starts without fences if the agent does not start",
        rules: &[Rule::OneWriter],
        scenario: || {
            cut_off()
                .with(PowerLoss, K2, 25..26)
                .with(AgentStop, K2, 25..28)
        },
        explains: |world, it| {
            passes_wiped_table(world, it.node, PowerLoss, |server, _| {
                world.has(server, AgentStop)
            })
        },
    },
    Known {
        name: "removing a node releases its pods, and lifts its fence",
        rules: &[Rule::OneWriter],
        scenario: || {
            Scenario::new(Deployment, K4)
                .with(Isolation, K4, 4..24)
                .with(Removal, K4, 20..21)
        },
        explains: |world, it| {
            world.nodes[it.node].is_removed && world.phase(it.node) != Some(Phase::Fenced)
        },
    },
    Known {
        name: "a claim with mixed access modes is attached to two nodes",
        rules: &[Rule::OneWriter],
        scenario: || Scenario::new(MixedModes, K1).with(Drain, K1, 4..8),
        explains: |world, it| {
            world.scenario.writer == MixedModes && is_replaced_by_kubernetes(world, it.node)
        },
    },
    Known {
        name: "Kubernetes replaces a pod with a host path without a fence",
        rules: &[Rule::OneWriter],
        scenario: || {
            Scenario::new(HostPath, K1)
                .with(ApiCut, K1, 4..36)
                .with(AgentStop, K2, 4..36)
        },
        explains: |world, it| {
            world.scenario.writer == HostPath && is_replaced_by_kubernetes(world, it.node)
        },
    },
    Known {
        name: "a fence releases a pod whose inline volume it does not cover",
        rules: &[Rule::OneWriter],
        scenario: || Scenario::new(InlineNfs, K1).with(ApiCut, K1, 4..24),
        explains: |world, it| {
            world.scenario.writer == InlineNfs && world.phase(it.node) == Some(Phase::Fenced)
        },
    },
    Known {
        name: "clients avoid the brick of a lost node although their quorum needs it",
        rules: &[Rule::Quorum],
        scenario: || cut_off().with(BrickDown, K2, 4..28),
        explains: |world, it| {
            let counts =
                |brick| world.could_serve(brick, it.node) && !world.refuses(brick, it.node);
            is_quorum(counts) && !world.nodes[it.node].store_failed
        },
    },
    Known {
        name: "a node rejoins while a server that cannot follow still refuses it",
        rules: &[Rule::Quorum],
        scenario: || {
            Scenario::new(Deployment, K4)
                .with(PowerLoss, K4, 4..16)
                .with(AgentStop, K2, 15..34)
                .with(BrickDown, K3, 26..34)
        },
        explains: |world, it| {
            let has_old_fence = |server: usize| {
                let stored = world.nodes[server].stored.as_deref().unwrap_or(b"{}");
                serde_json::from_slice::<Value>(stored).unwrap()[NAMES[it.node]].is_object()
            };
            has_quorum_without(world, it.node, has_old_fence)
        },
    },
    Known {
        name: "rules stay for ever if storing the fence has failed",
        rules: &[Rule::Clean, Rule::Quorum],
        scenario: || {
            Scenario::new(Deployment, K1)
                .with(PowerLoss, K1, 4..16)
                .with(DiskFull, K2, 4..30)
        },
        explains: |world, it| {
            let has_forgotten = |node: usize| world.nodes[node].store_failed;
            match it.what {
                RULES_LEFT => has_forgotten(it.node),
                _ => {
                    !world.has_quorum(it.node) && has_quorum_without(world, it.node, has_forgotten)
                }
            }
        },
    },
    Known {
        name: "a pod with a missing claim keeps the volumes of its lost node attached",
        rules: &[Rule::Moves],
        scenario: || {
            Scenario::new(Deployment, K1)
                .with(MissingClaim, K1, 3..32)
                .with(PowerLoss, K1, 4..32)
        },
        explains: |world, it| {
            let holds = |node| {
                world.has(node, MissingClaim)
                    && world.phase(node) == Some(Phase::Fenced)
                    && world.attachment(node).is_some()
            };
            it.what == WRITER_WAITS && world.members().any(holds)
        },
    },
];

/// Whether the fenced node has its quorum only through bricks whose rules this kind of fault has removed.
fn passes_wiped_table(
    world: &World,
    node: usize,
    kind: Kind,
    is_open: impl Fn(usize, Millis) -> bool,
) -> bool {
    let is_wiped = |server: usize| {
        let wiped = world.nodes[server].table.wiped;
        wiped.is_some_and(|(by, since)| by == kind && is_open(server, since))
    };
    world.phase(node) == Some(Phase::Fenced)
        && (0..SERVERS)
            .any(|server| server != node && is_wiped(server) && world.serves(server, node))
}

/// Whether the node's pod was deleted without a fence: by an eviction, or for a migration.
fn is_replaced_by_kubernetes(world: &World, node: usize) -> bool {
    let mut pods = world.nodes[node].pods.iter();
    let mut faults = world.scenario.faults.iter();
    pods.any(|pod| pod.app == App::Writer && world.control_plane.evicted.contains(&pod.uid))
        || faults.any(|fault| fault.kind == Migration && fault.from < world.now)
            && world.phase(node) != Some(Phase::Fenced)
}

/// Whether the client would have its quorum if these nodes had no rules.
fn has_quorum_without(world: &World, client: usize, ignored: impl Fn(usize) -> bool) -> bool {
    is_quorum(|brick| {
        world.could_serve(brick, client)
            && (ignored(brick) || !world.refuses(brick, client))
            && (ignored(client) || !world.avoids(client, brick))
    })
}
