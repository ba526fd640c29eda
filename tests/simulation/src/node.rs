//! A stand-in for the shell scripts of `host/node`: the lock, the fencing token, secrets and jobs. The fake cluster does
//! the rest.

use std::collections::BTreeMap;
use std::time::Duration;

use arcus_node::{
    Answer, Change, Content, Ended, Expect, Failure, Fence, Hidden, LockFact, LockOwner,
    NodeRequest, NodeResponse, Outcome, ServiceAction, Source, Task,
};
use arcus_plan::file_match::digest;
use arcus_sdk::contract::actions::{Action, Command, Directory, MayReplace, Mount, Package};
use arcus_sdk::contract::facts::{Fact, JobFact};
use arcus_sdk::contract::files::{self, File, Part, Piece};
use arcus_sdk::contract::types::Problem;
use arcus_sdk::fake::Invocation;
use tokio::time::Instant;

use crate::programs::kubeadm;
use crate::state::State;

/// How long a change takes.
pub const CHANGE_TIME: Duration = Duration::from_millis(100);

#[derive(Clone, Default)]
pub struct Node {
    /// How often all connections to it have broken.
    pub breaks: u32,
    token: u64,
    /// Who holds the lock, and the time of the last heartbeat.
    lock: Option<(LockOwner, Instant)>,
    secrets: BTreeMap<String, Hidden>,
    /// Running jobs by id, with their end. They have their effect then.
    jobs: BTreeMap<String, (Invocation, Instant)>,
}

fn failure(code: &str, message: String) -> Failure {
    Failure {
        code: code.into(),
        message,
        status: None,
        tail: vec![],
    }
}

fn outcome(result: Result<(), String>) -> Outcome {
    match result {
        Ok(()) => Outcome::Done(Ended::default()),
        Err(why) => Outcome::Failed(failure("command.failed", why)),
    }
}

impl Node {
    /// `None`: the change is not about the lock or a secret.
    fn store(&mut self, change: &Change) -> Option<Outcome> {
        let holder = self.lock.as_ref().map(|(owner, _)| &owner.run);
        let refused = |code: &str| Some(Outcome::Refused(failure(code, code.into())));
        match change {
            Change::LockTake {
                owner,
                stale_after_s,
                over,
            } => {
                let is_alive =
                    |(_, beat): &(_, Instant)| beat.elapsed().as_secs() < u64::from(*stale_after_s);
                if holder != over.as_ref() && self.lock.as_ref().is_some_and(is_alive) {
                    return refused("lock.held");
                }
                if self.token >= owner.epoch {
                    return refused("lock.epoch");
                }
                (self.token, self.lock) = (owner.epoch, Some((owner.clone(), Instant::now())));
            }
            Change::LockBeat { run } => match &mut self.lock {
                Some((owner, beat)) if owner.run == *run => *beat = Instant::now(),
                _ => return Some(Outcome::Fenced { epoch: self.token }),
            },
            Change::LockRelease { run } => drop(self.lock.take_if(|(owner, _)| owner.run == *run)),
            Change::KeepSecret { name, value } => {
                if self
                    .secrets
                    .entry(name.clone())
                    .or_insert_with(|| value.clone())
                    != value
                {
                    return Some(Outcome::Stale { found: None });
                }
            }
            Change::Nothing => {}
            _ => return None,
        }
        Some(outcome(Ok(())))
    }
}

impl State {
    pub fn node(&mut self, name: &str) -> &mut Node {
        self.nodes.entry(name.to_owned()).or_default()
    }

    pub fn look(&mut self, node: &str, look: &NodeRequest) -> Answer {
        Ok(match look {
            NodeRequest::Probe(probe) => NodeResponse::Fact(self.world.look(node, probe)),
            NodeRequest::Command {
                argv, stdin, limit, ..
            } => {
                let output = self.world.run(&invocation(node, argv, stdin.as_bytes()));
                let missing =
                    || Problem::new("query.missing", format!("{} is not installed", argv[0]));
                let mut output = output.ok_or_else(missing)?;
                output.truncated = output.stdout.len() > *limit as usize;
                output.stdout.truncate(*limit as usize);
                NodeResponse::Fact(Fact::Query(output))
            }
            NodeRequest::Content { path, .. } => {
                NodeResponse::Content(self.world.read(node, path).map(|file| Content {
                    bytes: Hidden::new(file.content.clone()),
                    sha256: digest(&file.content),
                    mode: file.mode,
                    owner: file.owner.clone(),
                    group: file.group.clone(),
                }))
            }
            NodeRequest::Lock => {
                let Node { token, lock, .. } = self.node(node);
                NodeResponse::Lock(LockFact {
                    lacks_defaults: false,
                    epoch: *token,
                    owner: lock.as_ref().map(|(owner, _)| owner.clone()),
                    idle_s: lock
                        .as_ref()
                        .map_or(0, |(_, beat)| beat.elapsed().as_secs()),
                })
            }
            NodeRequest::Secret(name) => {
                NodeResponse::Secret(self.node(node).secrets.get(name).cloned())
            }
            NodeRequest::Drill => NodeResponse::Drill(None),
            other => panic!("nothing simulates {other:?}"),
        })
    }

    pub fn change(
        &mut self,
        process: usize,
        node: &str,
        fence: Option<&Fence>,
        task: &Task,
    ) -> Outcome {
        let own = self.node(node);
        let outcome = match fence {
            Some(fence) if own.token > fence.epoch => Outcome::Fenced { epoch: own.token },
            _ => {
                own.token = fence.map_or(own.token, |fence| fence.epoch);
                own.store(&task.change).unwrap_or_else(|| {
                    self.check_change(process, node, task);
                    self.perform(node, &task.change)
                })
            }
        };
        if !(outcome.is_done() && matches!(task.change, Change::LockBeat { .. })) {
            self.note(format!(
                "apply {process}, {node}: {}: {}",
                task.id,
                match &outcome {
                    Outcome::Done(_) => "done".into(),
                    other => format!("{other:?}"),
                }
            ));
        }
        outcome
    }

    fn perform(&mut self, node: &str, change: &Change) -> Outcome {
        if let Change::WriteFile { path, expect, .. } | Change::Remove { path, expect, .. } = change
        {
            let found = self
                .world
                .read(node, path)
                .map(|file| digest(&file.content));
            let is_removal = matches!(change, Change::Remove { .. });
            match (expect, &found) {
                (Expect::Any, _) | (Expect::Absent, None) => {}
                (Expect::Digest(_), None) if is_removal => {}
                (Expect::Digest(wanted), Some(found)) if wanted == found => {}
                _ => return Outcome::Stale { found },
            }
        }
        let action = match change.clone() {
            Change::Package { name, version } => {
                return outcome(self.install(node, Package { name, version }));
            }
            Change::Directory {
                path,
                mode,
                owner,
                group,
                ..
            } => Action::Directory(Directory {
                path,
                mode,
                owner,
                group,
            }),
            Change::WriteFile {
                path,
                content,
                mode,
                owner,
                group,
                keep_original,
                ..
            } => Action::File(File {
                path,
                part: Part::Whole,
                content: files::Content::Pieces(pieces(&read(content))),
                mode,
                owner,
                group,
                keep_original,
            }),
            Change::Remove { path, .. } => Action::Absent(path),
            Change::Mount {
                live,
                source,
                target,
                fstype,
                options,
                persist,
                ..
            } => Action::Mount(Mount {
                live,
                source,
                target,
                fstype,
                options,
                persist,
                may_replace: MayReplace::Nothing,
            }),
            Change::Command {
                argv,
                stdin,
                ignore_exit_status,
            } => {
                self.check_program(node, &argv);
                Action::Command(Command {
                    argv,
                    stdin: pieces(&stdin),
                    ignore_exit_status,
                })
            }
            Change::Service { name, actions, .. } => {
                return outcome(
                    actions
                        .iter()
                        .try_for_each(|action| self.service(node, &name, *action)),
                );
            }
            Change::KernelSetting {
                argv, path, text, ..
            } => {
                self.set_kernel(node, &argv);
                self.world.write(node, &path, text);
                Action::Wait
            }
            Change::Job {
                id,
                argv,
                stdin,
                again,
                ..
            } => {
                if again || !self.world.at(node).jobs.contains_key(&id) {
                    self.start_job(id, invocation(node, &argv, stdin.reveal()));
                }
                Action::Wait
            }
            other => panic!("nothing simulates {other:?}"),
        };
        let result = self.world.execute(node, &action);
        if let (Err(_), Action::Command(command)) = (&result, &action) {
            self.may_run_again(node, &command.argv);
        }
        outcome(result)
    }

    /// As on a real node, the installation starts no service.
    fn install(&mut self, node: &str, package: Package) -> Result<(), String> {
        let before = self.world.at(node).clone();
        self.world.execute(node, &Action::Package(package))?;
        for (name, unit) in &mut self.world.machine(node).units {
            unit.active = before.runs(name);
        }
        Ok(())
    }

    fn service(&mut self, node: &str, name: &str, action: ServiceAction) -> Result<(), String> {
        let unit = self.world.machine(node).units.get_mut(name);
        let unit = unit.ok_or_else(|| format!("there is no unit {name}"))?;
        match action {
            ServiceAction::Enable | ServiceAction::Disable => {
                unit.enabled = action == ServiceAction::Enable
            }
            ServiceAction::Hold | ServiceAction::Release => {
                unit.blocked = action == ServiceAction::Hold
            }
            ServiceAction::Stop => unit.active = false,
            ServiceAction::Start if unit.active => {}
            ServiceAction::Start | ServiceAction::Restart | ServiceAction::Reload => {
                return self.world.start(node, name);
            }
        }
        Ok(())
    }

    fn set_kernel(&mut self, node: &str, argv: &[String]) {
        let machine = self.world.machine(node);
        match argv.last().map(|last| (last, last.split_once('='))) {
            Some((_, Some((key, value)))) => drop(machine.sysctls.insert(key.into(), value.into())),
            Some((module, None)) => drop(machine.modules.insert(module.clone())),
            None => {}
        }
    }

    fn start_job(&mut self, id: String, run: Invocation) {
        let node = run.node.clone();
        if self.node(&node).jobs.contains_key(&id) {
            return;
        }
        self.check_program(&node, &run.argv);
        let job = JobFact {
            running: true,
            status: None,
            started_s: self.world.now,
            tail: vec![],
        };
        self.world.machine(&node).jobs.insert(id.clone(), job);
        let end = Instant::now() + self.seconds(&id, 2, 15);
        self.node(&node).jobs.insert(id, (run, end));
    }

    /// One second passes.
    pub fn tick(&mut self) {
        self.world.pass(1);
        let jobs = self.nodes.values_mut().map(|node| &mut node.jobs);
        let ended = jobs.flat_map(|jobs| jobs.extract_if(.., |_, (_, end)| *end <= Instant::now()));
        for (id, (run, _)) in ended.collect::<Vec<_>>() {
            let output = self
                .world
                .run(&run)
                .unwrap_or_else(|| panic!("nothing simulates {:?}", run.argv));
            self.note(format!(
                "{}: the job {id} ended with {}",
                run.node, output.status
            ));
            if output.status != 0 {
                self.may_run_again(&run.node, &run.argv);
            }
            let job = self.world.machine(&run.node).jobs.entry(id).or_default();
            (job.running, job.status) = (false, Some(output.status));
            job.tail = [output.stdout, output.stderr].concat();
        }
        self.end_restarts();
    }

    /// Whether no job runs, and all nodes are up.
    pub fn is_quiet(&self) -> bool {
        self.nodes.values().all(|node| node.jobs.is_empty())
            && self
                .world
                .machines
                .values()
                .all(|machine| machine.reachable)
    }

    pub fn power_off(&mut self, node: &str) {
        self.node(node).breaks += 1;
        for (id, (run, _)) in std::mem::take(&mut self.node(node).jobs) {
            self.world.machine(node).jobs.entry(id).or_default().running = false;
            self.may_run_again(node, &run.argv);
            if run.matches(["kubeadm", "join"]).is_some() {
                // The node has half joined.
                self.world.write(node, kubeadm::KUBELET, "kubeconfig");
            }
        }
        let machine = self.world.machine(node);
        machine.reachable = false;
        machine
            .units
            .values_mut()
            .for_each(|unit| unit.active = false);
        machine.mounts.retain(|mount| mount.fstab.is_some());
        self.seen.off_since.insert(node.to_owned(), Instant::now());
    }

    pub fn power_on(&mut self, node: &str) {
        self.note(format!("{node} is up"));
        self.seen.off_since.remove(node);
        let machine = self.world.machine(node);
        machine.reachable = true;
        machine.os.boot_id.push('1');
        for (name, unit) in machine.units.clone() {
            if unit.enabled && !unit.blocked {
                // A unit that fails stays stopped.
                let _ = self.world.start(node, &name);
            }
        }
    }
}

fn invocation(node: &str, argv: &[String], stdin: &[u8]) -> Invocation {
    Invocation {
        node: node.into(),
        argv: argv.to_vec(),
        stdin: stdin.to_vec(),
    }
}

fn read(source: Source) -> Hidden {
    match source {
        Source::Bytes(bytes) => bytes,
        Source::Stream { open, .. } => std::io::read_to_string(open().unwrap()).unwrap().into(),
    }
}

fn pieces(bytes: &Hidden) -> Vec<Piece> {
    vec![Piece::Text(
        String::from_utf8_lossy(bytes.reveal()).into_owned(),
    )]
}
