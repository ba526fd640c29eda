//! What must hold in every run. These checks see only what arrives at the nodes, and use no code of the engine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use arcus_node::{Change, Task};
use tokio::time::Instant;

use crate::programs::kubeadm;
use crate::state::State;

/// How long etcd is away after `kubeadm upgrade` begins, or after the kubelet restarts.
const RESTART: Duration = Duration::from_secs(12);
/// Arcus cannot know of a reboot that is more recent than its last probe.
const NOTICED_AFTER: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Seen {
    /// One-time programs that run or have succeeded.
    once: BTreeSet<String>,
    /// For each node, the newest run that has changed it: its place in the order in which runs took the lock.
    writers: BTreeMap<String, usize>,
    /// Members of etcd that Arcus has restarted, and when they are back.
    restarting: BTreeMap<String, Instant>,
    pub off_since: BTreeMap<String, Instant>,
    /// By node, the kinds of steps that have run a program or changed a service.
    pub changes: BTreeMap<String, BTreeSet<String>>,
}

/// The name of a program that may succeed only once.
fn one_time(node: &str, argv: &[String]) -> Option<String> {
    match Vec::from_iter(argv.iter().map(String::as_str)).as_slice() {
        ["kubeadm", "init", "phase", ..] => None,
        ["kubeadm", "init", ..] => Some("kubeadm init".into()),
        ["kubeadm", "join", ..] => Some(format!("kubeadm join on {node}")),
        ["gluster", _, "volume", "create", name, ..] => {
            Some(format!("gluster volume create {name}"))
        }
        _ => None,
    }
}

impl State {
    /// A node is about to make a change.
    pub fn check_change(&mut self, process: usize, node: &str, task: &Task) {
        // The test file of `verify` is no step.
        if task.id == "witness" {
            return;
        }
        let changes = self.seen.changes.entry(node.into()).or_default();
        changes.extend(match &task.change {
            Change::Service { name, actions, .. } => Some(format!("{actions:?} {name}")),
            Change::Command { .. }
            | Change::Job { .. }
            | Change::Mount { .. }
            | Change::Package { .. } => task.id.split(':').next().map(String::from),
            _ => None,
        });
        let (own, id) = (&self.processes[process], &task.id);
        let (limit, turn) = (own.limit.clone(), own.turn);
        match own.approved.get(id) {
            None => self.breaks(format!("scope: {id} was not in the approved plan")),
            Some(approved) if approved != node => {
                self.breaks(format!("scope: {id} was not approved for {node}"))
            }
            // A step about one node can run on another. Its id names the first.
            _ if !limit.is_empty()
                && !limit.iter().any(|name| name == node || id.contains(name)) =>
            {
                self.breaks(format!("scope: {id} is outside --limit"));
            }
            _ => {}
        }
        if self.seen.writers.insert(node.to_owned(), turn) > Some(turn) {
            self.breaks(format!(
                "lock: {id} of an overtaken run changed {node} after the new run"
            ));
        }
    }

    /// A node is about to run a command or a job.
    pub fn check_program(&mut self, node: &str, argv: &[String]) {
        if let Some(name) = one_time(node, argv)
            && !self.seen.once.insert(name.clone())
        {
            self.breaks(format!("once: {name} ran a second time"));
        }
        let command = argv.join(" ");
        if command.starts_with("kubeadm reset")
            && self.seen.once.contains(&format!("kubeadm join on {node}"))
        {
            self.breaks(format!("once: {node} has joined, and is reset"));
        }
        let restarts = command.starts_with("kubeadm upgrade")
            || command == "systemctl restart kubelet.service";
        let members = kubeadm::members(&self.world);
        if !restarts || !members.iter().any(|member| member == node) {
            return;
        }
        let is_down = |other: &&String| {
            let is_off = self
                .seen
                .off_since
                .get(*other)
                .is_some_and(|since| since.elapsed() > NOTICED_AFTER);
            *other != node && (is_off || self.seen.restarting.contains_key(*other))
        };
        if let Some(other) = members.iter().find(is_down) {
            self.breaks(format!(
                "quorum: `{command}` restarts etcd on {node} while {other} is down"
            ));
        }
        self.seen
            .restarting
            .insert(node.to_owned(), Instant::now() + RESTART);
        self.world.machine(node).memory.remove("etcd");
    }

    /// This program has failed, or lost its power.
    pub fn may_run_again(&mut self, node: &str, argv: &[String]) {
        if let Some(name) = one_time(node, argv) {
            self.seen.once.remove(&name);
        }
    }

    pub fn end_restarts(&mut self) {
        for (node, _) in self
            .seen
            .restarting
            .extract_if(.., |_, until| *until <= Instant::now())
        {
            self.world
                .machine(&node)
                .memory
                .insert("etcd".into(), "data".into());
        }
    }

    /// After the last apply, no restart may be lost.
    pub fn check_services(&mut self) {
        let mut old = Vec::new();
        for (node, machine) in &self.world.machines {
            for (name, unit) in machine.units.iter().filter(|(_, unit)| unit.active) {
                let now = |path: &str| self.world.read(node, path).map(|file| &file.content);
                let changed = unit
                    .reads
                    .iter()
                    .filter(|path| unit.loaded.get(*path) != now(path));
                old.extend(
                    changed.map(|path| {
                        format!("converges: {name} on {node} runs with the old {path}")
                    }),
                );
            }
        }
        old.into_iter().for_each(|rule| self.breaks(rule));
    }
}
