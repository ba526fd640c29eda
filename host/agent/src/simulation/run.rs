//! Runs one scenario: injects its faults, advances the model, and checks the rules.

use std::time::Duration;

use tokio::task::LocalSet;

use super::events;
use super::machine::Table;
use super::objects::Resource;
use super::processes::Processes;
use super::rules::{self, REJOIN, Rules, Violation};
use super::scenario::Kind::{self, *};
use super::scenario::{K1, Millis, NAMES, SECOND, Scenario, Writer};
use super::workloads::App;
use super::world::{WORLD, World, world};
use crate::state::{STATE, State, lease_name};

/// The writer writes, and the rules are checked, this often. Kubernetes acts at every second step.
const STEP: Millis = 250;
/// A run ends when all has been well for this long. A late decision would show by then.
const CALM: Millis = 2 * SECOND;

#[derive(Default)]
pub struct Outcome {
    /// The first one. It ends the run.
    pub violation: Option<Violation>,
    pub events: Vec<String>,
}

pub fn run(scenario: Scenario) -> Outcome {
    let (outcome, events) = simulate(scenario, steps());
    Outcome { events, ..outcome }
}

/// For unit tests: runs `test` with the API and the machines, but without processes, pods or faults.
pub fn in_empty_cluster(test: impl Future<Output = ()>) {
    let limited = async { tokio::time::timeout(Duration::from_secs(600), test).await };
    let (result, _) = simulate(Scenario::new(Writer::Deployment, K1), limited);
    result.expect("the test ends within ten simulated minutes");
}

fn simulate<T>(scenario: Scenario, work: impl Future<Output = T>) -> (T, Vec<String>) {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    LocalSet::new().block_on(&runtime, async {
        events::begin();
        WORLD.set(Some(World::new(scenario)));
        world(World::install);
        (work.await, events::end())
    })
}

async fn steps() -> Outcome {
    let (count, end) = world(|world| (world.nodes.len(), world.scenario.end()));
    let mut processes: Vec<Processes> = (0..count).map(|_| Processes::default()).collect();
    let (mut rules, mut outcome) = (Rules::new(count), Outcome::default());
    let (mut troubled, mut version) = (end, 0);
    for now in (0..=end + REJOIN).step_by(STEP as usize) {
        world(|world| world.now = now);
        if inject_faults(&mut processes) {
            rules.faults_changed(now);
        }
        if now % (2 * STEP) == 0 {
            run_kubernetes(&processes);
        }
        world(|world| {
            world.reconnect();
            read_state(world, &mut version);
            if world.scenario.has_crowd {
                world.run_crowd();
            }
            let mut found = rules.check(world, STEP);
            if now >= end {
                let left = rules::leftovers(world);
                if !(left.is_empty()
                    && rules::works(world, App::Writer)
                    && rules::works(world, App::Web))
                {
                    troubled = now;
                }
                found.extend(left.into_iter().filter(|_| now == end + REJOIN));
            }
            for it in &found {
                eprintln!("{:?}: {} {}", it.rule, NAMES[it.node], it.what);
            }
            outcome.violation = found.first().copied();
        });
        if outcome.violation.is_some() || now > troubled + CALM {
            break;
        }
        tokio::time::sleep(Duration::from_millis(STEP.into())).await;
    }
    outcome
}

fn run_kubernetes(processes: &[Processes]) {
    assert!(
        !processes.iter().any(Processes::has_crashed),
        "a process has panicked"
    );
    world(World::run_control_plane);
    let pods = world(|world| world.pods());
    for (node, processes) in processes.iter().enumerate() {
        let publishes = pods.iter().any(|pod| pod.node == node) && processes.publishes();
        world(|world| world.run_kubelet(node, &pods, publishes));
    }
}

fn read_state(world: &mut World, version: &mut usize) {
    let map = world.objects.get(Resource::ConfigMaps, STATE).unwrap();
    if std::mem::replace(version, map.version) != map.version {
        world.state = State::of(&serde_json::from_str(&map.text).unwrap()).unwrap();
    }
}

/// Returns whether a fault has begun or ended.
fn inject_faults(processes: &mut [Processes]) -> bool {
    let (now, mut changed) = world(|world| (world.now, world.scenario.faults.clone()));
    changed.retain(|fault| fault.from == now || fault.until == now);
    for fault in &changed {
        let verb = if fault.from == now { "begins" } else { "ends" };
        eprintln!("{:?} of {} {verb}", fault.kind, NAMES[fault.node]);
        world(|world| world.update(fault.kind));
        if fault.kind == Removal && fault.from == now && world(|world| world.remove(fault.node)) {
            processes[..fault.node]
                .iter()
                .for_each(Processes::follow_nodes);
        }
    }
    if now == 0 || !changed.is_empty() {
        for (node, processes) in processes.iter_mut().enumerate() {
            processes.supervise(node);
        }
    }
    !changed.is_empty()
}

impl World {
    /// Makes the faults of this kind active that the scenario has now. Two of them can overlap on one node.
    fn update(&mut self, kind: Kind) {
        for node in 0..self.nodes.len() {
            let mut own = self.scenario.faults.iter().filter(|fault| {
                fault.kind == kind && (fault.node == node || matches!(kind, ApiDown | Migration))
            });
            let is_active = own.any(|fault| (fault.from..fault.until).contains(&self.now));
            if is_active != self.has(node, kind) {
                self.set(node, kind, is_active);
                self.take_effect(node, kind, is_active);
            }
        }
        for node in 0..self.nodes.len() {
            if !self.reaches_api(node) {
                self.objects.end_watches(node);
            }
        }
    }

    /// What happens once, at the start or the end of a fault.
    fn take_effect(&mut self, index: usize, kind: Kind, begins: bool) {
        let (runs, node) = (self.runs(index), &mut self.nodes[index]);
        match (kind, begins) {
            (PowerLoss, true) => {
                (node.table, node.mounts) = (Table::default(), [None; 2]);
                node.pods.iter_mut().for_each(|pod| pod.container = None);
            }
            (Eviction, true) => node.evicted = node.mounts[0],
            (TableFlush, true) if runs => node.table.flush(),
            (FirewallReload, true) if runs => node.table = Table::default(),
            (MissingClaim, true) => self.create_pod(App::Broken, index),
            (MissingClaim, false) => self.remove_pods(index, App::Broken),
            (ForeignVolume, true) => self.create_pod(App::Foreign, index),
            (ForeignVolume, false) => self.remove_pods(index, App::Foreign),
            (ForceDelete, true) => self.remove_pods(index, App::Writer),
            (OldState, true) => {
                let mut map = self
                    .objects
                    .get(Resource::ConfigMaps, STATE)
                    .unwrap()
                    .value
                    .clone();
                map["data"] = serde_json::json!({});
                self.objects
                    .replace(Resource::ConfigMaps, STATE, map)
                    .unwrap();
            }
            _ => {}
        }
    }

    fn remove_pods(&mut self, node: usize, app: App) {
        for pod in self
            .pods()
            .iter()
            .filter(|pod| pod.app == app && pod.node == node)
        {
            self.objects.remove(Resource::Pods, &pod.name).unwrap();
        }
    }

    /// An apply succeeds only if all other nodes work, and no pods wait for a fence. Claims must be safe without that
    /// second check, because it cannot see a pod that was deleted by force.
    fn remove(&mut self, node: usize) -> bool {
        let lost = self.state.lost.get(NAMES[node]);
        let is_allowed = self.scenario.writer.has_claim() || lost.is_some_and(|it| !it.blocks_pods);
        let succeeds = is_allowed
            && (0..node).all(|other| self.has_no_fault(other))
            && !self.nodes[node].is_removed;
        if succeeds {
            self.nodes[node].is_removed = true;
            self.objects.remove(Resource::Nodes, NAMES[node]).unwrap();
            self.objects
                .remove(Resource::Leases, &lease_name(NAMES[node]))
                .unwrap();
        }
        succeeds
    }
}
