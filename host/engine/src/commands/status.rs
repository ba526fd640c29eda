//! `arcus status`: unfinished work, the lock, and which nodes can be reached. Works without a journal, a lock, or all
//! nodes.

use std::collections::BTreeMap;

use arcus_contract::facts::{Fact, Probe};
use arcus_contract::types::Problem;
use arcus_node::{DrillNote, NodeRequest, NodeResponse, TimerFact};
use arcus_plugin::{Failure, ProbeBatch};
use futures::future::join_all;

use crate::cluster::lock::Holder;
use crate::cluster::migration;
use crate::cluster::nodes::interface_with;
use crate::cluster::on_nodes::refuse_unreadable_in;
use crate::cluster::prober::ObservedBatch;
use crate::cluster::site::Site;
use crate::commands::drill::open::OpenDrill;
use crate::commands::verify::facts::system;
use crate::local::folder::existing_state_folder;
use crate::local::journal::{Entry, Journal};
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::mode::PlanMode;
use crate::plan::Planner;

/// State of the cluster in brief.
#[derive(Debug, Clone, serde::Serialize)]
pub struct Status {
    pub cluster: String,
    /// Unfinished work, most urgent first.
    pub open: Vec<String>,
    /// Drills that are running or were left open.
    pub drills: Vec<OpenDrill>,
    /// Who holds the lock.
    pub holder: Option<Holder>,
    /// State of each node.
    pub nodes: BTreeMap<String, NodeStatus>,
    /// Number of managers reached, and of all managers.
    pub managers: (usize, usize),
    /// Nodes that hold the virtual address. Empty if none does or none answered.
    pub address_holders: Vec<String>,
    /// The last run from this folder, if its journal exists.
    pub last_run: Option<LastRun>,
}

#[derive(Debug, Clone, serde::Serialize)]
pub struct NodeStatus {
    /// Whether it answered.
    pub reached: bool,
    pub roles: Vec<String>,
    /// Operating system and kernel, if it answered.
    pub system: Option<String>,
    /// Why it did not answer.
    pub trouble: Option<ErrorDetail>,
}

/// The last run from this folder.
#[derive(Debug, Clone, serde::Serialize)]
pub struct LastRun {
    /// Id of the run.
    pub run: String,
    /// Command: `apply`, `drill`.
    pub verb: String,
    pub at: String,
    /// How it ended. None: the journal has no end.
    pub end: Option<String>,
    /// Steps without an outcome.
    pub open_steps: Vec<String>,
}

/// Finds the state of a cluster.
pub struct StatusReader<'a> {
    pub site: &'a Site,
    pub planner: Planner<'a>,
}

impl StatusReader<'_> {
    /// Probes every node, and plans, to find what is left to do.
    ///
    /// # Errors
    /// If a node has newer or damaged state. None for nodes that are down; the result lists them.
    pub async fn status(&self) -> Result<Status, Error> {
        let names: Vec<String> = self
            .site
            .cluster
            .nodes
            .iter()
            .map(|member| member.node.name.clone())
            .collect();
        let of_all = names.iter().flat_map(|node| {
            [
                NodeRequest::Probe(Probe::Os),
                NodeRequest::Probe(Probe::Interfaces),
                NodeRequest::Drill,
                NodeRequest::Timers,
            ]
            .map(|look| (node.clone(), look))
        });
        let answers = self
            .site
            .fleet
            .look(
                of_all
                    .chain(migration::progress_probes(&self.site.cluster))
                    .collect(),
            )
            .await;
        refuse_unreadable_in(&answers)?;
        let mut answers = answers.into_iter();
        let holder = match self.site.lock().holder().await {
            Err(error) if error.kind == Kind::Unreachable => None,
            holder => holder?,
        };
        let gateway = self.site.gateway();
        let (mut nodes, mut address_holders) = (BTreeMap::new(), Vec::new());
        let (mut notes, mut timers) = (BTreeMap::new(), BTreeMap::<String, Vec<TimerFact>>::new());
        for member in &self.site.cluster.nodes {
            let (os, interfaces, note, left) = (
                answers.next(),
                answers.next(),
                answers.next(),
                answers.next(),
            );
            if let Some(Ok(NodeResponse::Drill(Some(note)))) = note {
                notes.insert((note.run.clone(), note.drill.clone()), note);
            }
            if let Some(Ok(NodeResponse::Timers(left))) = left {
                timers.insert(member.node.name.clone(), left);
            }
            let (system, trouble) = match os {
                Some(Ok(NodeResponse::Fact(Fact::Os(os)))) => (Some(system(&os)), None),
                Some(Err(problem)) => (None, Some(ErrorDetail::of(None, problem))),
                _ => (None, None),
            };
            let status = NodeStatus {
                reached: trouble.is_none(),
                roles: member.node.roles.clone(),
                system,
                trouble,
            };
            if let (Some(Ok(NodeResponse::Fact(Fact::Interfaces(interfaces)))), Some(offer)) =
                (interfaces, gateway)
                && interface_with(&interfaces, &offer.address).is_some()
            {
                address_holders.push(member.node.name.clone());
            }
            nodes.insert(member.node.name.clone(), status);
        }
        let migration = migration::unknown_in_answers(&self.site.cluster, answers);
        let managers = &self.site.cluster.lock_nodes;
        let is_reached = |node: &&String| {
            let status: Option<&NodeStatus> = nodes.get(*node);
            status.is_some_and(|status| status.reached)
        };
        let reached = managers.iter().filter(is_reached).count();
        let timers = |node: &String| timers.get(node).map_or(&[][..], Vec::as_slice);
        let drills = notes
            .values()
            .map(|note: &DrillNote| OpenDrill::of(note, timers(&note.node)));
        let mut status = Status {
            cluster: self.site.cluster.name.clone(),
            open: vec![],
            drills: drills.collect(),
            holder,
            managers: (reached, managers.len()),
            nodes,
            address_holders,
            last_run: self.last_run(),
        };
        status.open = self.unfinished_work(&status, migration).await;
        Ok(status)
    }

    /// Describes unfinished work, most urgent first. `migration`: a node, and the progress that it reports.
    async fn unfinished_work(
        &self,
        status: &Status,
        migration: Option<(String, String)>,
    ) -> Vec<String> {
        // One batch for all, so that a service that does not answer is asked only once.
        let batch = self.site.prober.batch();
        let (observer, probes) = &batch;
        observer.run_prerequisites_first();
        let plans = self.site.cluster.migrating.is_none() && status.holder.is_none();
        if plans {
            // In one round trip, the waits for a service that is down overlap.
            self.planner.prefetch(probes).await;
        }
        // Unfinished work of plugins comes first: it may be urgent.
        let mut open = self.pending_work(&batch.1).await;
        if let Some((node, words)) = migration {
            open.push(format!("a storage migration is running that this cluster file does not describe: {words} (reported by {node}): {}", migration::UNKNOWN_HELP));
        }
        open.extend(status.drills.iter().map(OpenDrill::words));
        if let Some(holder) = &status.holder {
            open.push(format!(
                "{}@{} is running `{}` (run {}); last heartbeat {} s ago",
                holder.user, holder.host, holder.verb, holder.run, holder.idle_s
            ));
        }
        if let Some(last) = &status.last_run
            && (last.end.is_none() || !last.open_steps.is_empty())
        {
            let steps = if last.open_steps.is_empty() {
                String::new()
            } else {
                format!("; steps without an outcome: {}", last.open_steps.join(", "))
            };
            let again = format!("`arcus {}` continues it", last.verb);
            let is = |verb: &str| last.verb.starts_with(verb);
            let next = if is("migrate") || is("node remove") {
                again.as_str()
            } else if last.verb == "drill" {
                "`arcus drill restore` restores open drills"
            } else {
                "`arcus apply` continues it"
            };
            open.push(format!(
                "run {} of {} did not finish{steps}: {next}",
                last.run, last.at
            ));
        }
        let silent: Vec<&str> = status
            .nodes
            .iter()
            .filter(|(node, status)| !status.reached && !self.site.fleet.absences.excuses(node))
            .map(|(node, _)| node.as_str())
            .collect();
        if !silent.is_empty() {
            open.push(format!("not reached: {}", silent.join(", ")));
        }
        let (reached, managers) = status.managers;
        if reached * 2 <= managers {
            open.push(format!("only {reached} of {managers} lock nodes can be reached, which is no majority, so another run may be active; check this machine's network too"));
        }
        if status.address_holders.len() > 1 {
            open.push(format!(
                "the virtual address is on several nodes at once: {}",
                status.address_holders.join(", ")
            ));
        }
        if let Some(migrating) = &self.site.cluster.migrating {
            // No plan is possible then.
            if open.is_empty() {
                open.push(format!(
                    "the cluster file describes a storage migration from {}: `arcus migrate start` performs it",
                    migrating.from.name
                ));
            }
        } else if plans {
            let left = self.steps_left(batch, open.is_empty()).await;
            open.extend(left);
        }
        open
    }

    /// What `apply` would do. `alone`: nothing else is pending that could be the reason why no plan is possible.
    async fn steps_left(&self, batch: ObservedBatch, alone: bool) -> Option<String> {
        match self.planner.plan_in(batch, PlanMode::Plan).await {
            Ok(preview) => {
                let left = preview.steps.len() + preview.later.len() + preview.blocked.len();
                let left = left - preview.routine;
                match (left, preview.refused.first()) {
                    (_, Some(conflict)) => Some(format!(
                        "{}: `arcus plan` shows what to do",
                        conflict.message
                    )),
                    (0, None) => None,
                    (1, None) => Some("1 step is not applied: `arcus plan` shows it".into()),
                    _ => Some(format!(
                        "{left} steps are not applied: `arcus plan` shows them"
                    )),
                }
            }
            Err(error) => alone
                .then(|| format!("no plan is possible: `arcus plan` shows what to do ({error})")),
        }
    }

    /// Unfinished work, as reported by the plugins.
    async fn pending_work(&self, probes: &ProbeBatch) -> Vec<String> {
        let instances = self.site.plugins.instances.iter();
        let calls =
            instances.map(|instance| instance.plugin.pending(probes.handle(), &instance.input));
        let mut open = Vec::new();
        let absences = &self.site.fleet.absences;
        let counts = |it: &Problem| it.node.as_ref().is_none_or(|it| !absences.excuses(it));
        for (instance, result) in self
            .site
            .plugins
            .instances
            .iter()
            .zip(join_all(calls).await)
        {
            match result {
                Ok(found) => {
                    open.extend(found.into_iter().filter(counts).map(
                        |problem| match problem.help {
                            Some(help) => format!("{}: {help}", problem.message),
                            None => problem.message,
                        },
                    ))
                }
                // The plugin rejects the current cluster. `arcus plan` shows the reason and what to do.
                Err(Failure::Problems(problems))
                    if problems
                        .iter()
                        .any(|problem| !problem.code.starts_with("node.")) =>
                {
                    let rejections = problems
                        .into_iter()
                        .filter(|problem| !problem.code.starts_with("node."));
                    open.extend(rejections.map(|problem| {
                        format!(
                            "{}: {}: `arcus plan` shows what to do",
                            instance.plugin.name(),
                            problem.message
                        )
                    }));
                }
                // Usually because nodes did not answer, which the status of each node shows.
                Err(_) => open.push(format!(
                    "{} could not check for unfinished work",
                    instance.plugin.name()
                )),
            }
        }
        open
    }

    fn last_run(&self) -> Option<LastRun> {
        let state = existing_state_folder(&self.site.folder)?;
        let run = Journal::runs(&state).ok()?.pop()?;
        let entries = Journal::read(&state, &run).ok()?;
        let (mut verb, mut at, mut end) = (String::new(), String::new(), None);
        for entry in &entries {
            match entry {
                Entry::Run {
                    verb: word,
                    at: begun,
                    ..
                } => (verb, at) = (word.clone(), begun.clone()),
                Entry::End { end: word, .. } => end = Some(word.clone()),
                _ => {}
            }
        }
        let open_steps = Journal::open_steps(&entries)
            .into_iter()
            .map(|(plugin, step, node)| format!("{plugin}/{step} on {node}"))
            .collect();
        Some(LastRun {
            run,
            verb,
            at,
            end,
            open_steps,
        })
    }
}

#[cfg(test)]
mod tests {
    use arcus_node::{LockFact, LockOwner};

    use super::*;
    use crate::testing::{TestEngine, answering, not_simulated, refuse};

    /// What is pending if these nodes are down and this run holds the lock.
    async fn open(down: &'static [&'static str], verb: Option<&'static str>) -> Vec<String> {
        let owner = verb.map(|verb| LockOwner {
            run: "r1".into(),
            epoch: 1,
            user: "eva".into(),
            host: "desk".into(),
            pid: 7,
            since: 0,
            verb: verb.into(),
        });
        let transport = answering(move |_, look| match look {
            NodeRequest::Lock => Ok(NodeResponse::Lock(LockFact {
                lacks_defaults: false,
                epoch: 1,
                owner: owner.clone(),
                idle_s: 3,
            })),
            // Any answer shows that the node was reached.
            NodeRequest::Probe(Probe::Os) => Ok(NodeResponse::Fact(Fact::Interfaces(vec![]))),
            _ => Err(not_simulated()),
        });
        let engine = TestEngine::new(transport.with_door(refuse(down))).await;
        engine.status().await.unwrap().open
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn lost_nodes_and_active_runs_are_pending() {
        let cases: [(&[&str], Option<&str>, &[&str]); 4] = [
            (&[], None, &[]),
            (&["c2"], None, &["not reached: c2"]),
            (&[], Some("apply"), &["is running `apply`"]),
            (
                &["m1", "m2"],
                None,
                &["not reached: m1, m2", "another run may be active"],
            ),
        ];
        for (down, verb, expected) in cases {
            let open = open(down, verb).await;
            assert_eq!(open.len(), expected.len(), "{down:?} {verb:?}: {open:?}");
            for (line, words) in open.iter().zip(expected) {
                assert!(line.contains(words), "{down:?} {verb:?}: {open:?}");
            }
        }
    }
}
