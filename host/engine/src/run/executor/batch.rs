//! Sends the next steps of one node to it, in one round trip.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use arcus_contract::actions::{Action, Fetch, Step};
use arcus_contract::checks::Verdict;
use arcus_contract::facts::{Answer, Probe, Request};
use arcus_contract::files::Content;
use arcus_node::{
    Batch, Change, Event as NodeEvent, NodeRequest, NodeResponse, Outcome, Quiet, Task,
};
use arcus_plan::rounds::is_probed_again;
use arcus_plan::sequence::Item;
use arcus_plan::status::StepStatus;
use arcus_plugin::Wanted;
use tokio::time::Instant;

use crate::cluster::goals::evaluate_goal;
use crate::cluster::observer::{NODE_FILE_LIMIT, Observer};
use crate::cluster::plugins::PluginInstance;
use crate::cluster::secrets::store::NodeFiles;
use crate::local::journal::Entry;
use crate::model::error::Error;
use crate::model::event::{Event, StepEnd};
use crate::plan::change;
use crate::run::executor::Executor;
use crate::run::executor::follow::is_job;
use crate::run::failure::failed;
use crate::run::fetch::Fetcher;
use crate::run::record::{Ended, intent};

/// Why a step did not start after an interrupt.
const INTERRUPTED: &str = "interrupted before it started";

/// Probes for a goal that are sent with the change that it belongs to, to save a round trip.
struct GoalProbes {
    observer: Arc<Observer>,
    wanted: Vec<Wanted>,
    looks: Vec<NodeRequest>,
}

impl GoalProbes {
    /// Whether the goal is already met. In any other case the caller waits for the goal as usual.
    async fn is_met(
        &self,
        instance: &PluginInstance,
        step: &Step,
        answers: Vec<arcus_node::Answer>,
    ) -> Result<bool, Error> {
        let seen = self
            .wanted
            .iter()
            .zip(answers)
            .map(|(wanted, answer)| (wanted.request.clone(), self.observer.answer(wanted, answer)))
            .collect();
        let result = evaluate_goal(&self.observer.redactor(), instance, step, seen).await?;
        Ok(matches!(result, (Verdict::Met, None)))
    }
}

impl Executor<'_> {
    /// Runs steps on one node, in order.
    pub(super) async fn batch(
        &self,
        instance: usize,
        items: Vec<(usize, Item, Vec<Answer>)>,
        mut node_files: NodeFiles,
    ) -> Result<Vec<Ended>, Error> {
        let instance = &self.plugins.instances[instance];
        let begun = Instant::now();
        for (_, item, _) in &items {
            self.read_source_again(&item.step, &mut node_files).await;
        }
        let (tasks, sent, mut ends) = self.prepare(instance, items, &node_files, begun).await?;
        // The probes above take time. Meanwhile the operator may have interrupted the run.
        if self.stop.is_cancelled() || self.held.fenced().is_cancelled() {
            for (index, item) in &sent {
                ends.push(self.recorder.ended(
                    item,
                    *index,
                    StepEnd::Held(INTERRUPTED.into()),
                    begun,
                )?);
            }
        } else if !sent.is_empty() {
            ends.extend(self.run_tasks(instance, tasks, &sent, begun).await?);
        }
        Ok(ends)
    }

    /// A step before this one can have changed the file that it copies.
    async fn read_source_again(&self, step: &Step, node_files: &mut NodeFiles) {
        let Action::File(file) = &step.action else {
            return;
        };
        let Content::NodeFile((node, path)) = &file.content else {
            return;
        };
        let look = NodeRequest::Content {
            path: path.clone(),
            limit: NODE_FILE_LIMIT,
        };
        if let Ok(NodeResponse::Content(Some(content))) = self.fleet.look_one(node, look).await {
            node_files.insert((node.clone(), path.clone()), Some(content.bytes));
        }
    }

    /// Converts steps into tasks. Also returns the steps that ended without one, because they are in sync or cannot run.
    async fn prepare(
        &self,
        instance: &PluginInstance,
        items: Vec<(usize, Item, Vec<Answer>)>,
        node_files: &NodeFiles,
        begun: Instant,
    ) -> Result<(Vec<Task>, Vec<(usize, Item)>, Vec<Ended>), Error> {
        let (mut tasks, mut sent, mut ends) = (Vec::new(), Vec::new(), Vec::new());
        let mut touched = self
            .changes
            .touched
            .lock()
            .expect("no panic while held")
            .get(&items[0].1.step.node)
            .cloned()
            .unwrap_or_default();
        for (index, item, mut seen) in items {
            let step = &item.step;
            // A wait after changes of this batch is evaluated once they are made.
            if is_probed_again(&item) && (sent.is_empty() || !matches!(step.action, Action::Wait)) {
                let (status, answers) = self.probe_again(instance, step, node_files).await?;
                let end = match status {
                    StepStatus::OutOfSync(_) => None,
                    StepStatus::InSync => Some(StepEnd::BecameSo),
                    StepStatus::Unknown(problem) => {
                        let why = format!("some of its probes failed: {}", problem.message);
                        Some(StepEnd::Held(why))
                    }
                    StepStatus::Conflict(problem) => Some(StepEnd::Failed(problem)),
                    StepStatus::Deferred(why) => Some(StepEnd::Held(why)),
                };
                if let Some(end) = end {
                    ends.push(self.recorder.ended(&item, index, end, begun)?);
                    continue;
                }
                seen = answers;
            }
            if let Action::Fetch(fetch) = &step.action {
                ends.push(self.fetch(&item, index, fetch, begun).await?);
                continue;
            }
            let contents = self.store.contents(instance.plugin.manifest(), node_files);
            match change::task(
                instance.plugin.name(),
                step,
                &seen,
                &contents,
                &touched,
                Some(&instance.input),
            ) {
                Ok(task) => {
                    touched.extend(change::touches(step).map(str::to_owned));
                    tasks.push(task);
                    sent.push((index, item));
                }
                Err(problem) => {
                    ends.push(self.recorder.ended(
                        &item,
                        index,
                        StepEnd::Failed(problem),
                        begun,
                    )?);
                    // Later steps of this batch may depend on it.
                    break;
                }
            }
        }
        Ok((tasks, sent, ends))
    }

    /// Runs tasks on one node, and follows each to its end.
    async fn run_tasks(
        &self,
        instance: &PluginInstance,
        tasks: Vec<Task>,
        sent: &[(usize, Item)],
        begun: Instant,
    ) -> Result<Vec<Ended>, Error> {
        let node = &sent[0].1.step.node;
        let intents: Vec<Entry> = sent.iter().map(|(_, item)| intent(item)).collect();
        self.recorder.journal.write_all(&intents)?;

        // A step that is done when its command ends is reported at once, not at the end of the batch.
        let mut starts = vec![begun; sent.len()];
        let mut reported: Vec<Option<Result<Ended, Error>>> = sent.iter().map(|_| None).collect();
        let mut sink = |event: NodeEvent| match event {
            NodeEvent::Begin { task } if task < sent.len() => {
                starts[task] = Instant::now();
                self.recorder.report(sent, event);
            }
            NodeEvent::End {
                task,
                outcome: Outcome::Done(_),
            } if task < sent.len() && ends_with_its_command(&sent[task].1.step) => {
                let (index, item) = &sent[task];
                reported[task] =
                    Some(
                        self.recorder
                            .ended(item, *index, StepEnd::Done, starts[task]),
                    );
            }
            event => self.recorder.report(sent, event),
        };
        let last = &sent[sent.len() - 1].1.step;
        let goal = self.goal_behind(instance, last);
        let looks = goal.as_ref().map(|goal| goal.looks.clone());
        let batch = Batch {
            fence: Some(self.held.fence()),
            tasks,
            looks: looks.unwrap_or_default(),
            ..Batch::default()
        };
        let result = tokio::select! {
            result = self.fleet.run(node, &batch, &mut sink) => result,
            never = self.stop_after_current_step(node), if sent.len() > 1 => match never {},
        };
        let (outcomes, answers, lost) = match result {
            Ok(report) => (report.outcomes, report.answers, None),
            Err(lost) => (lost.outcomes.clone(), Vec::new(), Some(lost)),
        };
        let met = match goal {
            Some(goal) if goal.looks.len() == answers.len() => {
                goal.is_met(instance, last, answers).await?
            }
            _ => false,
        };
        let is_postponed = self.is_postponed(node, sent, &outcomes);
        let mut ends = Vec::with_capacity(sent.len());
        for (number, (index, item)) in sent.iter().enumerate() {
            let end = match (outcomes.get(number), &lost) {
                (Some(Outcome::Done(_)), _) => {
                    if let Some(path) = change::touches(&item.step) {
                        let mut touched = self.changes.touched.lock().expect("no panic while held");
                        let paths = touched.entry(node.clone()).or_default();
                        paths.insert(path.to_owned());
                    }
                    if let Some(reported) = reported[number].take() {
                        ends.push(reported?);
                        continue;
                    }
                    if met && number + 1 == sent.len() {
                        StepEnd::Done
                    } else {
                        self.follow(instance, &item.step).await?
                    }
                }
                (Some(Outcome::Stale { .. } | Outcome::NotReached), _) if is_postponed => {
                    StepEnd::Postponed
                }
                (Some(Outcome::Stale { .. }), _) => StepEnd::Stale,
                (Some(Outcome::NotReached), _) if self.stop.is_cancelled() => {
                    StepEnd::Held(INTERRUPTED.into())
                }
                (Some(Outcome::NotReached), _) => {
                    StepEnd::Held("an earlier step of its batch was not applied".into())
                }
                (Some(outcome), _) => StepEnd::Failed(failed(&item.step, outcome)),
                (None, Some(lost)) => {
                    let when = if lost.open == Some(number) {
                        "while the step ran"
                    } else {
                        "before the step started"
                    };
                    let why = format!("the connection to {node} broke {when}: {}", lost.reason);
                    StepEnd::Unknown(why)
                }
                (None, None) => StepEnd::Unknown("the node did not report the step".into()),
            };
            ends.push(self.recorder.ended(item, *index, end, starts[number])?);
        }
        Ok(ends)
    }

    /// Whether a batch ended at a changed file, after this round installed a package on its node.
    fn is_postponed(&self, node: &str, sent: &[(usize, Item)], outcomes: &[Outcome]) -> bool {
        let installs = |((_, item), outcome): (&(usize, Item), &Outcome)| {
            matches!(item.step.action, Action::Package(_)) && outcome.is_done()
        };
        let mut installed = self.changes.installed.lock().expect("no panic while held");
        if sent.iter().zip(outcomes).any(installs) {
            installed.insert(node.to_owned());
        }
        let is_stale = |outcome: &Outcome| matches!(outcome, Outcome::Stale { .. });
        installed.contains(node) && outcomes.iter().any(is_stale)
    }

    /// Waits for an interrupt. Then the node's script ends after its current step, and the rest of the batch does not start.
    async fn stop_after_current_step(&self, node: &str) -> Infallible {
        self.stop.cancelled().await;
        let stop = Batch {
            fence: Some(self.held.fence()),
            tasks: vec![Task {
                id: "stop".into(),
                change: Change::StopRun {
                    run: self.held.fence().run,
                },
                timeout: Duration::from_secs(20),
            }],
            ..Batch::default()
        };
        if let Err(lost) = self.fleet.run(node, &stop, &mut Quiet).await {
            let message = format!("cannot stop the steps that are queued on {node}: {lost}");
            (self.recorder.events)(Event::Note(message));
        }
        std::future::pending().await
    }

    /// Probes for the goal of a batch's last step, if its node can answer them right after the change. A job is not
    /// finished by then, and comparisons with secrets and pages of Kubernetes need the usual path.
    fn goal_behind(&self, instance: &PluginInstance, step: &Step) -> Option<GoalProbes> {
        let goal = step.goal.as_ref().filter(|_| !is_job(step))?;
        let here = |request: &Request| {
            request.node == step.node
                && !matches!(request.probe, Probe::FileIs(_) | Probe::Objects(_))
        };
        if goal.requests.is_empty() || !goal.requests.iter().all(here) {
            return None;
        }
        let (observer, _) = self.prober.batch();
        let wanted: Vec<Wanted> = goal
            .requests
            .iter()
            .map(|request| Wanted::new(instance.plugin.name(), request.clone()))
            .collect();
        let looks = wanted
            .iter()
            .map(|wanted| observer.look(wanted).ok())
            .collect::<Option<Vec<_>>>()?;
        Some(GoalProbes {
            observer,
            wanted,
            looks,
        })
    }

    /// Fetches a file. This changes nothing on the node, so it is not part of a batch.
    async fn fetch(
        &self,
        item: &Item,
        index: usize,
        fetch: &Fetch,
        begun: Instant,
    ) -> Result<Ended, Error> {
        self.recorder.journal.write(&intent(item))?;
        self.recorder
            .report(&[(index, item.clone())], NodeEvent::Begin { task: 0 });
        let fetcher = Fetcher {
            folder: self.folder,
            fleet: self.fleet,
            store: self.store,
        };
        match fetcher
            .fetch(self.recorder.journal.run(), &item.step, fetch)
            .await
        {
            Ok(kept) => {
                self.recorder
                    .emit_line(&item.plugin, &item.step, format!("saved as {kept}"));
                self.recorder.ended(item, index, StepEnd::Done, begun)
            }
            Err(found) => self
                .recorder
                .ended(item, index, StepEnd::Failed(found), begun),
        }
    }
}

/// Whether the step is done as soon as its command ends.
fn ends_with_its_command(step: &Step) -> bool {
    step.goal.is_none() && !is_job(step)
}
