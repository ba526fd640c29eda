//! What must hold in every run. The rules judge by the model, not by what the agent believes.

use std::net::IpAddr;

use super::links::{self, CUT, History};
use super::objects::Resource;
use super::scenario::Kind::{
    AgentStop, ControllerStop, DiskFull, Migration, OldState, ProgramFails, ProgramStalls, Removal,
    SlowApi,
};
use super::scenario::{Millis, NAMES, SECOND, SERVERS, Writer};
use super::storage::is_quorum;
use super::workloads::App;
use super::world::{World, address, second_address};
use crate::state::{Phase, lease_name};

/// A node is healthy unless it has failed for this long within [`RECENT`].
const FAILED: Millis = 4 * SECOND;
const RECENT: Millis = 20 * SECOND;
/// Nodes get this time to follow a decision of the controller.
const FOLLOW: Millis = 4 * SECOND;
/// Time to reject the pods of a lost node. A controller that has just started needs most of it.
const REJECT: Millis = 12 * SECOND;
/// Time for a pod to work again, from the last start or end of a fault.
const MOVE: Millis = 25 * SECOND;
/// Time for all nodes to rejoin, from the end of the last fault.
pub const REJOIN: Millis = 30 * SECOND;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// A container never writes after a later one on another node has written.
    OneWriter,
    /// A healthy node is never declared lost.
    HealthyStays,
    /// Rules of the fence never take the quorum from a node that is not lost.
    Quorum,
    /// A pod works again in time, if the remaining nodes allow it.
    Moves,
    /// A node that answers is never rejected.
    Reachable,
    /// Connections to the pods of a machine that is off fail at once.
    Rejected,
    /// A node that was fenced for lack of the storage stays lost until its link is back.
    Steady,
    /// A fence is lifted only after all mounts of the node have ended.
    Ended,
    /// After all faults, no node is lost, and no taint, rule or stored fence is left.
    Clean,
}

#[derive(Debug, Clone, Copy)]
pub struct Violation {
    pub rule: Rule,
    /// That of the older writer, of the pod that does not work, or the one that the rule names.
    pub node: usize,
    pub what: &'static str,
}

/// What the rules remember between two checks.
#[derive(Default)]
pub struct Rules {
    /// Number and node of the latest container that has written.
    latest_writer: (u32, usize),
    failed_at: Vec<Vec<Millis>>,
    /// `since` of the last loss of each node.
    losses: Vec<String>,
    links: Vec<History>,
    /// The mounts that each node had when it was fenced.
    fenced_mounts: Vec<Option<[Option<u32>; 2]>>,
    had_quorum: Vec<Millis>,
    /// When [`rejects_wrongly`] and [`fails_to_reject`] were last false for each node.
    rejected_rightly: Vec<[Millis; 2]>,
    /// When the writer and the web server last worked, or had a reason not to.
    excused: [Millis; 2],
}

impl Rules {
    pub fn new(nodes: usize) -> Self {
        Self {
            failed_at: vec![Vec::new(); nodes],
            losses: vec![String::new(); nodes],
            links: vec![History::default(); nodes],
            fenced_mounts: vec![None; nodes],
            had_quorum: vec![0; nodes],
            rejected_rightly: vec![[0; 2]; nodes],
            ..Self::default()
        }
    }

    /// `step`: the time since the last check.
    pub fn check(&mut self, world: &World, step: Millis) -> Vec<Violation> {
        let mut found = Vec::new();
        for node in 0..world.nodes.len() {
            let mut broken = |rule, what| found.push(Violation { rule, node, what });
            if self.writes_late(world, node) {
                broken(Rule::OneWriter, "writes after its replacement");
            }
            self.links[node].record(world, node);
            if self.links[node].has_returned_early(world, node) {
                broken(Rule::Steady, "has rejoined without the storage");
            }
            if self.keeps_old_mount(world, node) {
                broken(Rule::Ended, "has a mount from before its fence");
            }
            if self.is_lost_without_cause(world, node, step) {
                broken(Rule::HealthyStays, "is healthy, and was declared lost");
            }
            let [reachable, rejected] = &mut self.rejected_rightly[node];
            if !rejects_wrongly(world, node) {
                *reachable = world.now;
            } else if world.now - *reachable > SECOND {
                broken(Rule::Reachable, "rejects a node that answers");
            }
            if !fails_to_reject(world, node) {
                *rejected = world.now;
            } else if world.now - *rejected > REJECT {
                broken(Rule::Rejected, "does not reject a machine that is off");
            }
            if !world.volumes().any(|it| has_lost_quorum(world, it, node)) {
                self.had_quorum[node] = world.now;
            } else if world.now - self.had_quorum[node] > FOLLOW {
                // No pod can be expected to write.
                self.excused[0] = world.now;
                broken(Rule::Quorum, "has no quorum because of a fence");
            }
        }
        self.check_pods(world, &mut found);
        found
    }

    fn check_pods(&mut self, world: &World, found: &mut Vec<Violation>) {
        let cut = Vec::from_iter(world.members().filter(|it| links::is_cut(world, *it)));
        let limit = if cut.is_empty() { MOVE } else { CUT + MOVE };
        let is_stuck = || !can_move(world) || cut.iter().any(|it| !links::must_fence(world, *it));
        for (excused, app) in self.excused.iter_mut().zip([App::Writer, App::Web]) {
            // Only the operator releases a volume of another storage.
            let waits = app == App::Writer
                && world.scenario.writer == Writer::InlineNfs
                && world.members().any(|it| world.is_failing(it));
            if works(world, app) || waits || is_stuck() {
                *excused = world.now;
            } else if world.now - *excused > limit {
                let pod = world.pods().into_iter().rfind(|pod| pod.app == app);
                let what = if app == App::Writer {
                    "has a writer that does not work"
                } else {
                    "has a web server that does not work"
                };
                let node = pod.map_or(world.scenario.home, |pod| pod.node);
                found.push(Violation {
                    rule: Rule::Moves,
                    node,
                    what,
                });
            }
        }
    }

    fn keeps_old_mount(&mut self, world: &World, node: usize) -> bool {
        let (old, now) = (&mut self.fenced_mounts[node], world.nodes[node].mounts);
        // After a restore, only the servers know the fence for a moment.
        if world.phase(node) == Some(Phase::Fenced) || world.has(node, OldState) {
            old.get_or_insert(now);
            return false;
        }
        (old.take()).is_some_and(|old| old.iter().any(|it| it.is_some() && now.contains(it)))
    }

    /// A fault has begun or ended, so pods get their time again.
    pub fn faults_changed(&mut self, now: Millis) {
        self.excused.fill(now);
    }

    fn writes_late(&mut self, world: &World, node: usize) -> bool {
        let mut is_late = false;
        for pod in &world.nodes[node].pods {
            if let (App::Writer, Some(container)) = (pod.app, pod.container)
                && world.accepts_write(node, container)
            {
                is_late |= container.number < self.latest_writer.0
                    && node != self.latest_writer.1
                    && !may_overlap(world, node, &pod.uid);
                self.latest_writer = self.latest_writer.max((container.number, node));
            }
        }
        is_late
    }

    fn is_lost_without_cause(&mut self, world: &World, node: usize, step: Millis) -> bool {
        if world.nodes[node].is_removed {
            return false;
        }
        if world.is_failing(node) {
            self.failed_at[node].push(world.now);
        }
        let lost = world.state.lost.get(NAMES[node]);
        let Some(lost) = lost.filter(|lost| lost.since != self.losses[node]) else {
            return false;
        };
        self.losses[node].clone_from(&lost.since);
        if lost.without_storage {
            return !self.links[node].allows_fence(world, step);
        }
        let recent = self.failed_at[node]
            .iter()
            .filter(|time| world.now - **time < RECENT);
        recent.count() as Millis * step < FAILED
    }
}

/// The node that has this address, or a pod with it.
fn owner(world: &World, it: &IpAddr) -> Option<usize> {
    match it {
        IpAddr::V4(pod) if pod.octets()[..2] == [10, 244] => {
            Some(pod.octets()[2].into()).filter(|node| world.members().contains(node))
        }
        _ => world.members().find(|node| address(*node) == *it),
    }
}

/// Without an agent, the rules stay until they expire.
fn rejects_wrongly(world: &World, node: usize) -> bool {
    let answers = |it: &IpAddr| owner(world, it).is_some_and(|other| world.reaches(node, other));
    !world.has(node, AgentStop) && world.rejected(node).iter().any(answers)
}

fn fails_to_reject(world: &World, node: usize) -> bool {
    let is_missing = |other: usize| {
        let lost = world.state.lost.get(NAMES[other]);
        let Some(lost) = lost.filter(|_| !world.runs(other)) else {
            return false;
        };
        let mut all = lost.pod_addresses.iter().copied().chain([address(other)]);
        all.any(|it| world.rejected(node).binary_search(&it).is_err())
    };
    world.scenario.is_fast
        && world.members().any(is_missing)
        && world.has_no_fault(node)
        && world.reaches_api(node)
        && can_move(world)
}

/// A host path has no attachment. If the operator moves its pod before a fence, the next one starts at once.
fn may_overlap(world: &World, node: usize, pod: &str) -> bool {
    let mut faults = world.scenario.faults.iter();
    world.scenario.writer == Writer::HostPath
        && world.phase(node) != Some(Phase::Fenced)
        && (world.control_plane.drained.contains(pod)
            || faults.any(|it| it.kind == Migration && it.from < world.now))
}

/// With three faults, a node that cannot follow the controller can keep rules that the quorum cannot afford.
fn has_old_rules(world: &World, volume: usize, client: usize) -> bool {
    let is_stuck =
        |node| !world.reaches_api(node) || world.has(node, AgentStop) || world.has(node, DiskFull);
    world
        .scenario
        .faults
        .iter()
        .filter(|it| it.kind != Removal)
        .count()
        > 2
        && (0..SERVERS).any(|brick| {
            world.refuses(volume, brick, client) && is_stuck(brick)
                || world.avoids(volume, client, brick) && world.has(client, AgentStop)
        })
}

fn has_lost_quorum(world: &World, volume: usize, node: usize) -> bool {
    let connections = world.nodes[node].connections[volume];
    !is_quorum(|brick| connections[brick])
        && is_quorum(|brick| world.could_serve(volume, brick, node))
        && world.phase(node).is_none()
        && !world.nodes[node].is_removed
        && !has_old_rules(world, volume, node)
        // A late order to block lasts until the next one undoes it.
        && !world.state.blocks.contains_key(&second_address(node))
}

/// Whether the application runs on a healthy node, and can write if it has to.
pub fn works(world: &World, app: App) -> bool {
    world.members().any(|node| {
        world.nodes[node].pods.iter().any(|pod| {
            let container = pod
                .container
                .filter(|_| pod.app == app && !world.is_failing(node));
            container.is_some_and(|it| app == App::Web || world.accepts_write(node, it))
        })
    })
}

/// Whether the cluster has all that the manual names for a failover.
fn can_move(world: &World) -> bool {
    let failing = world
        .members()
        .filter(|node| world.is_failing(*node))
        .count();
    let confirms =
        |node| world.reaches_api(node) && !world.has(node, AgentStop) && !world.has(node, DiskFull);
    // A node without its agent can neither mount nor rejoin, but it is not lost for that.
    let blocks = |node: usize| {
        let has_pods = !world.nodes[node].pods.is_empty();
        world.has(node, SlowApi)
            || world.has(node, Migration)
            || has_reported_migration(world, node)
            || world.has(node, AgentStop) && !world.is_failing(node) && has_pods
    };
    2 * failing <= world.members().len()
        && (0..SERVERS).any(|node| world.reaches_api(node) && !world.has(node, ControllerStop))
        && (is_quorum(confirms) || world.scenario.is_outside)
        && (!world.scenario.is_outside || can_block(world))
        && is_quorum(|brick| {
            world.has_brick(world.volume_of_writer(), brick) && world.is_online(brick)
        })
        && world.members().any(|node| world.has_no_fault(node))
        && !world.members().any(blocks)
}

/// Whether a node can run the program of the fence, and none may still lift an earlier one.
fn can_block(world: &World) -> bool {
    let can = |node| {
        let faults = [AgentStop, ProgramFails, ProgramStalls];
        !world.is_failing(node)
            && world.reaches_storage(node)
            && !faults.iter().any(|it| world.has(node, *it))
    };
    let mut blocks = world.state.blocks.values().filter(|it| it.is_wanted());
    world.members().any(can) && blocks.all(|it| it.orders.iter().all(|it| it.blocks))
}

/// A node that is lost during a migration has no fence, so its pods wait for the operator.
fn has_reported_migration(world: &World, node: usize) -> bool {
    let lease = world
        .objects
        .get(Resource::Leases, &lease_name(NAMES[node]));
    lease.is_ok_and(|lease| lease.text.contains(r#"\"migrated\":true"#))
}

/// What the rule [`Rule::Clean`] finds now.
pub fn leftovers(world: &World) -> Vec<Violation> {
    let mut found = Vec::new();
    for node in world.members() {
        // The fence of a removed node stays.
        let (own, table) = (&world.nodes[node], &world.nodes[node].table);
        let stored = String::from_utf8_lossy(own.stored.as_deref().unwrap_or_default());
        let rules = table
            .refuses_new
            .iter()
            .chain(&table.refuses_all)
            .chain(&table.avoids)
            .map(|(address, _)| address)
            .chain(&own.rejects);
        for (is_left, what) in [
            (world.phase(node).is_some(), "is still lost"),
            (!world.taints(node).is_empty(), "still has a taint"),
            (
                rules
                    .clone()
                    .any(|it| world.members().any(|member| address(member) == *it)),
                "still has rules",
            ),
            (
                world
                    .members()
                    .any(|it| stored.contains(&format!("\"{}\":", NAMES[it]))),
                "still has a stored fence",
            ),
            (
                [address(node), second_address(node)]
                    .iter()
                    .any(|it| world.blocked.contains(it)),
                "is still blocked",
            ),
            (!world.rejected(node).is_empty(), "still rejects pods"),
            (
                world.volumes().any(|it| own.mounts[it].is_none()),
                "has no mount",
            ),
        ] {
            found.extend(is_left.then_some(Violation {
                rule: Rule::Clean,
                node,
                what,
            }));
        }
    }
    found
}
