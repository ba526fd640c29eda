//! Apply: runs the approved steps and plans again, in rounds, until nothing is left or something prevents progress.

pub mod change;
pub mod executor;

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::Action;
use arcus_contract::facts::{Fact, Probe, Request};
use arcus_plan::sequence::{Item, State};
use arcus_plan::status::StepStatus;
use arcus_plugin::Wanted;
use serde::Serialize;

use crate::apply::executor::{Executor, OUTSIDE_LIMIT, RoundEnd};
use crate::engine::Engine;
use crate::error::{ErrorDetail, Fault, Kind};
use crate::event::Event;
use crate::plan::cached::CachedPlan;
use crate::plan::evaluated::EvaluatedPlan;
use crate::plan::mode::PlanMode;
use crate::plan::preview::PlanPreview;
use crate::state::journal::{Entry, Journal, now};
use crate::state::lock::{HeldLock, taken_over};

/// Maximum number of rounds. A plan that needs more does not converge.
const MAX_ROUNDS: usize = 20;
/// Steps without an outcome are looked for in this many earlier runs.
const EARLIER_RUNS: usize = 20;

/// What the operator accepts in addition to confirming the plan.
#[derive(Debug, Clone, Default)]
pub struct ApplyOptions {
    /// Accepted risks: `data-loss:NAME`, `quorum`, `outage`, `replace:NAME`, `adopt:NAME`.
    pub accept: Vec<String>,
    /// Apply even if many nodes cannot be reached.
    pub despite_unreachable: bool,
}

/// Result of an apply.
#[derive(Debug, Clone, Serialize)]
pub struct Applied {
    /// Id of the run; its journal is `.arcus/runs/<run>.jsonl`. Empty if there was nothing to do.
    pub run: String,
    /// Number of applied steps.
    pub performed: usize,
    /// Number of rounds.
    pub rounds: usize,
    pub nodes: BTreeMap<String, NodeEnd>,
    /// Number of steps skipped because of `--limit`.
    pub outside_limit: usize,
    /// Jobs that continue on the nodes.
    pub detached: Vec<String>,
}

/// Final state of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEnd {
    /// All its steps are in sync.
    Done,
    /// A step failed.
    Failed,
    /// A step was not applied; contains the reason.
    Blocked(String),
    /// The remaining steps are outside `--limit`.
    OutsideLimit,
    /// The node did not answer.
    NotReached,
}

impl std::fmt::Display for NodeEnd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Done => f.write_str("done"),
            Self::Failed => f.write_str("failed"),
            Self::Blocked(why) => write!(f, "blocked: {why}"),
            Self::OutsideLimit => write!(f, "blocked: {OUTSIDE_LIMIT}"),
            Self::NotReached => f.write_str("not reached"),
        }
    }
}

impl Serialize for NodeEnd {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Engine {
    /// Like [`Engine::plan`], for a plan that [`Engine::apply`] will run. If nobody else changes the cluster and
    /// `apply` follows within seconds, `apply` reuses this plan.
    ///
    /// # Errors
    /// Same as [`Engine::plan`].
    pub async fn plan_to_apply(&self) -> Result<PlanPreview, Fault> {
        // Read the fencing token before probing: a later change by another run increases it.
        let epoch = self.free_epoch().await;
        let evaluated = self.evaluate_plan(&PlanMode::Plan, true).await?;
        let preview = self.preview(&evaluated, PlanMode::Plan).await;
        if let Some(epoch) = epoch {
            *self.cached_plan.lock().expect("no panic while held") =
                Some(CachedPlan::new(evaluated, preview.digest.clone(), epoch));
        }
        Ok(preview)
    }

    /// Applies an approved plan. Takes the lock, plans again (unless the plan is [recent](Engine::plan_to_apply)), and
    /// runs only steps in the approved scope.
    ///
    /// # Errors
    /// What failed, what prevents progress, or who holds the lock. Nothing is rolled back: the next apply continues
    /// from here.
    pub async fn apply(
        &self,
        approved: &PlanPreview,
        options: &ApplyOptions,
    ) -> Result<Applied, Fault> {
        if let Some(fault) = approved.refusal() {
            return Err(fault);
        }
        let unaccepted: Vec<String> = approved
            .risks()
            .into_iter()
            .filter(|risk| !options.accept.contains(risk))
            .collect();
        if !unaccepted.is_empty() {
            let message = format!(
                "this plan has risks that must be accepted explicitly: {}",
                unaccepted.join(", ")
            );
            let help = unaccepted
                .iter()
                .map(|risk| format!("--accept {risk}"))
                .collect::<Vec<_>>()
                .join(" ");
            return Err(Fault::new(Kind::Pending, "apply.unaccepted", message)
                .help(format!("to accept them, add {help}")));
        }
        self.check_reach(&approved.mode, options).await?;
        let (held, journal) = self
            .begin_run(&approved.mode.verb(), approved.risks())
            .await?;
        // Restore drills that an earlier run left open. If that fails, apply continues.
        match self.restore_open_drills(&held, None, Some(&journal)).await {
            Ok(done) => done
                .into_iter()
                .for_each(|done| self.emit(Event::Note(format!("restored: {done}")))),
            // An unreadable record may describe a fault that still exists.
            Err(fault) if fault.kind == Kind::Input => {
                journal.end("blocked");
                held.release().await;
                return Err(fault);
            }
            Err(fault) => self.emit(Event::Note(fault.to_string())),
        }
        let result = match self.rounds(approved, &held, &journal).await {
            Err(fault) if fault.kind == Kind::Step && approved.mode == PlanMode::Plan => Err(self
                .repair_membership(fault, options, &held, &journal)
                .await),
            result => result,
        };
        journal.end(match &result {
            Ok(_) => "done",
            Err(fault) => match fault.kind {
                Kind::Interrupted => "interrupted",
                Kind::Locked => "fenced",
                Kind::Unreachable | Kind::Input => "blocked",
                _ => "failed",
            },
        });
        held.release().await;
        result
    }

    /// Repairs a membership change that failed half-way, without a new prompt, because it endangers the existing
    /// members. Nothing else is ever rolled back automatically.
    async fn repair_membership(
        &self,
        mut fault: Fault,
        options: &ApplyOptions,
        held: &HeldLock,
        journal: &Journal,
    ) -> Fault {
        let plugins: BTreeSet<&String> = fault
            .troubles
            .iter()
            .filter(|trouble| trouble.step.is_some())
            .filter_map(|trouble| trouble.plugin.as_ref())
            .collect();
        if plugins.is_empty() || self.stop.is_cancelled() {
            return fault;
        }
        let with_repair_errors = |mut fault: Fault, repair: Fault| {
            let help = "fix the cause, then run `arcus repair`".to_owned();
            let errors = repair.troubles.into_iter().map(|trouble| ErrorDetail {
                message: format!("the repair failed: {}", trouble.message),
                help: trouble.help.or(Some(help.clone())),
                ..trouble
            });
            fault.troubles.extend(errors);
            fault
        };
        let preview = match self.plan_for(PlanMode::Repair).await {
            Ok(preview) => preview,
            Err(found) => return with_repair_errors(fault, found),
        };
        if preview.is_empty() && preview.blocked.is_empty() {
            return fault;
        }
        let mut risks = preview.risks().into_iter();
        let loss =
            risks.find(|risk| risk.starts_with("data-loss:") && !options.accept.contains(risk));
        if let Some(loss) = loss {
            let message = format!(
                "the interrupted membership change was not repaired: {loss} is not accepted"
            );
            fault.troubles.push(ErrorDetail {
                code: "run.repair-loses-data".into(),
                message,
                help: Some("`arcus repair` shows what it would do".into()),
                ..ErrorDetail::default()
            });
            return fault;
        }
        let titles: Vec<String> = preview
            .steps
            .iter()
            .filter(|step| step.action != "wait")
            .map(|step| format!("{} on {}", step.title, step.node))
            .collect();
        match self.rounds(&preview, held, journal).await {
            Ok(_) => {
                let message = format!(
                    "the interrupted membership change was repaired: {}",
                    titles.join("; ")
                );
                let help = "fix the cause, then run `arcus apply` again".to_owned();
                fault.troubles.push(ErrorDetail {
                    code: "run.made-good".into(),
                    message,
                    help: Some(help),
                    ..ErrorDetail::default()
                });
                fault
            }
            Err(found) => with_repair_errors(fault, found),
        }
    }

    async fn rounds(
        &self,
        approved: &PlanPreview,
        held: &HeldLock,
        journal: &Journal,
    ) -> Result<Applied, Fault> {
        let executor = Executor::new(self, held, journal);
        let mut total = 0;
        let mut times: BTreeMap<(String, String), usize> = BTreeMap::new();
        let mut number = 0;
        let cached = self.cached_plan.lock().expect("no panic while held").take();
        let mut reusable = cached.and_then(|plan| plan.take(&approved.digest, held.fence().epoch));
        loop {
            number += 1;
            let mut evaluated = match reusable.take() {
                Some(evaluated) => evaluated,
                // Prefetch only in the first round: later rounds need other probes than the last plan.
                None => {
                    self.evaluate_plan(
                        &approved.mode,
                        number == 1 && approved.mode == PlanMode::Plan,
                    )
                    .await?
                }
            };
            // Only an apply plan contains the steps that an earlier apply left without an outcome.
            if number == 1 && approved.mode == PlanMode::Plan {
                self.settle_open_steps(&evaluated, journal).await?;
            }
            self.check_approved_scope(approved, &evaluated)?;
            check_convergence(&evaluated, &times)?;
            self.hold_back_incomplete_groups(&mut evaluated).await;
            let waiting = evaluated.sequence.waiting();
            self.emit(Event::Round {
                number,
                steps: waiting,
            });
            if number == 1 && waiting > 0 {
                let touched = evaluated
                    .sequence
                    .items()
                    .iter()
                    .filter(|item| item.state == State::Waiting && self.within_limit(item));
                self.raise_fence(held, &touched.map(|item| item.step.node.as_str()).collect())
                    .await?;
            }
            if waiting > 0 {
                executor.secrets(&evaluated).await?;
            }
            let end = executor.round(&mut evaluated).await?;
            total += end.performed.len();
            for step in &end.performed {
                *times.entry(step.clone()).or_default() += 1;
            }
            let later = evaluated
                .sequence
                .items()
                .iter()
                .any(|item| matches!(item.state, State::Deferred(_)));
            if end.failed.is_empty()
                && end.unknown.is_empty()
                && !end.fenced
                && evaluated.sequence.is_finished()
                && !later
                && evaluated.unanswered.is_empty()
                && evaluated.conflicts.0.is_empty()
            {
                return Ok(self.applied(journal, total, number, &evaluated, &end).await);
            }
            self.check_round_end(&end, held)?;
            if end.performed.is_empty() && !end.stale {
                return self.stuck(journal, total, number, &evaluated, &end).await;
            }
            if number == MAX_ROUNDS {
                return Err(Fault::new(Kind::Step, "plan.does-not-converge", format!("steps are still out of sync after {MAX_ROUNDS} rounds"))
                    .help("another program may change them back, or a plugin's desired state is impossible; `arcus plan` shows the steps"));
            }
        }
    }

    fn check_round_end(&self, end: &RoundEnd, held: &HeldLock) -> Result<(), Fault> {
        if end.fenced || held.fenced().is_cancelled() {
            return Err(taken_over());
        }
        if !end.failed.is_empty() {
            let mut troubles = end.failed.clone();
            troubles.extend(end.unknown.clone());
            return Err(Fault::many(Kind::Step, troubles));
        }
        if self.stop.is_cancelled() {
            let mut fault = Fault::new(
                Kind::Interrupted,
                "run.interrupted",
                "interrupted; steps that were running have ended, and no new steps were started",
            )
            .help("`arcus apply` continues from here");
            if !end.detached.is_empty() {
                fault = Fault::new(
                    Kind::Interrupted,
                    "run.interrupted",
                    format!("interrupted; still running: {}", end.detached.join("; ")),
                )
                .help("`arcus apply` continues to follow it");
            }
            return Err(fault);
        }
        if !end.unknown.is_empty() {
            return Err(Fault::many(Kind::Unreachable, end.unknown.clone()));
        }
        Ok(())
    }

    /// No step can start. Decides whether that is an error, and which. What is outside `--limit` or `--only` is none.
    async fn stuck(
        &self,
        journal: &Journal,
        performed: usize,
        rounds: usize,
        evaluated: &EvaluatedPlan,
        end: &RoundEnd,
    ) -> Result<Applied, Fault> {
        let within_limit = |node: &str| self.node_within_limit(node);
        let items = || {
            let items = evaluated.sequence.items().iter();
            items.filter(|item| self.within_limit(item))
        };
        let conflicts = evaluated.conflicts.all().cloned();
        let mut troubles: Vec<ErrorDetail> = conflicts
            .filter(|one| one.node.as_deref().is_none_or(within_limit))
            .collect();
        for item in items().filter(|item| !item.step.once) {
            if let StepStatus::Conflict(problem) = &item.standing {
                troubles.push(ErrorDetail::of_step(item, problem.clone()));
            }
        }
        // The steps that depend on a conflict are not errors of their own.
        if !troubles.is_empty() {
            return Err(Fault::many(Kind::Input, troubles));
        }
        let mut kind = Kind::Step;
        for (node, problem) in &evaluated.unanswered {
            if within_limit(node) {
                kind = Kind::Unreachable;
                troubles.push(ErrorDetail {
                    node: Some(node.clone()),
                    ..ErrorDetail::of(None, problem.clone())
                });
            }
        }
        if !(self.limit.is_empty() && self.only.is_empty()) && troubles.is_empty() {
            return Ok(self
                .applied(journal, performed, rounds, evaluated, end)
                .await);
        }
        for item in items() {
            let why = match (&item.state, &item.standing) {
                (_, StepStatus::Conflict(problem)) => {
                    kind = Kind::Step;
                    troubles.push(ErrorDetail::of_step(item, problem.clone()));
                    continue;
                }
                (State::Blocked(why), _) if why != OUTSIDE_LIMIT => why.clone(),
                (State::Deferred(why), _) => format!("known after apply: {why}"),
                _ => continue,
            };
            let message = format!("{}: {why}", item.step.title);
            let problem = item.step.problem("step.blocked", message);
            let problem = problem.help("fix the cause, then run `arcus apply` again");
            troubles.push(ErrorDetail::of_step(item, problem));
        }
        if troubles.is_empty() {
            let help = Some(
                "`arcus plan` shows the steps; this is a bug in a plugin: report it to its author"
                    .into(),
            );
            troubles.push(ErrorDetail {
                code: "plan.stuck".into(),
                message: "steps are left, but none of them can start".into(),
                help,
                ..ErrorDetail::default()
            });
        }
        Err(Fault::many(kind, troubles))
    }

    async fn applied(
        &self,
        journal: &Journal,
        performed: usize,
        rounds: usize,
        evaluated: &EvaluatedPlan,
        end: &RoundEnd,
    ) -> Applied {
        let missing = self.fleet.missing().await;
        let mut nodes: BTreeMap<String, NodeEnd> = self
            .fleet
            .names()
            .map(|node| (node.to_owned(), NodeEnd::Done))
            .collect();
        let items = evaluated.sequence.items().iter();
        for item in items.filter(|item| self.is_selected(&item.plugin)) {
            let new_end = match &item.state {
                State::Failed => NodeEnd::Failed,
                State::Blocked(why) if why == OUTSIDE_LIMIT => NodeEnd::OutsideLimit,
                State::Blocked(why) | State::Deferred(why) => NodeEnd::Blocked(why.clone()),
                _ => continue,
            };
            let end = nodes.entry(item.step.node.clone()).or_insert(NodeEnd::Done);
            // Steps after a failed one are blocked by it: the failure is the more useful state.
            if *end != NodeEnd::Failed {
                *end = new_end;
            }
        }
        for node in missing.keys() {
            nodes.insert(node.clone(), NodeEnd::NotReached);
        }
        Applied {
            run: journal.run().to_owned(),
            performed,
            rounds,
            nodes,
            outside_limit: end.outside_limit,
            detached: end.detached.clone(),
        }
    }

    /// A later round may only contain steps in the approved scope.
    fn check_approved_scope(
        &self,
        approved: &PlanPreview,
        evaluated: &EvaluatedPlan,
    ) -> Result<(), Fault> {
        let mut troubles = Vec::new();
        let risks = approved.risks();
        for (index, item) in evaluated
            .sequence
            .items()
            .iter()
            .enumerate()
            .filter(|(_, item)| item.state == State::Waiting && self.is_selected(&item.plugin))
        {
            let mut reasons = Vec::new();
            if let Err(outside) = approved.envelope.covers(&item.plugin, &item.step) {
                reasons.push(outside.reason);
            }
            // Steps outside the limit do not run, and are not in the approved risks.
            if self.within_limit(item) {
                let replaced = self.replaced(evaluated, index).into_iter();
                reasons.extend(
                    replaced
                        .filter(|name| !risks.contains(&format!("replace:{name}")))
                        .map(|name| format!("it takes away {name}, which was not approved")),
                );
            }
            for reason in reasons {
                let message = format!("{}: {reason}", item.step.title);
                let problem = item.step.problem("plan.outside", message);
                let problem = problem.help("`arcus plan` shows the current plan");
                troubles.push(ErrorDetail::of_step(item, problem));
            }
        }
        Fault::many(Kind::Pending, troubles).into_result()
    }

    /// Disruptive steps, one-time steps and membership changes do not run while a node of their group does not answer.
    async fn hold_back_incomplete_groups(&self, evaluated: &mut EvaluatedPlan) {
        let mut missing: BTreeSet<String> = self.fleet.missing().await.into_keys().collect();
        missing.extend(evaluated.conflicts.0.keys().cloned());
        if missing.is_empty() {
            return;
        }
        let mut members: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
        for item in evaluated.sequence.items() {
            if let Some(group) = &item.step.group {
                members
                    .entry((item.plugin.clone(), group.name.clone()))
                    .or_default()
                    .insert(item.step.node.clone());
            }
        }
        let mut held_back = Vec::new();
        for (index, item) in evaluated
            .sequence
            .items()
            .iter()
            .enumerate()
            .filter(|(_, item)| item.state == State::Waiting)
        {
            let group = item
                .step
                .group
                .as_ref()
                .and_then(|group| members.get(&(item.plugin.clone(), group.name.clone())));
            let unreachable: Vec<&String> = group
                .into_iter()
                .flatten()
                .filter(|node| missing.contains(*node))
                .collect();
            if !unreachable.is_empty() {
                let names = unreachable
                    .iter()
                    .map(|node| node.as_str())
                    .collect::<Vec<_>>()
                    .join(", ");
                held_back.push((
                    index,
                    format!(
                        "its group includes nodes with a conflict or without an answer: {names}"
                    ),
                ));
            }
        }
        for (index, why) in held_back {
            evaluated.sequence.hold_back(index, why);
        }
    }

    /// Stops if many nodes cannot be reached: the local machine may have lost its network.
    async fn check_reach(&self, mode: &PlanMode, options: &ApplyOptions) -> Result<(), Fault> {
        let mut missing = self.fleet.missing().await;
        if let PlanMode::Leave(node) | PlanMode::Fence(node) = mode {
            missing.remove(node);
        }
        if missing.is_empty() || options.despite_unreachable {
            return Ok(());
        }
        let managers: Vec<&str> = self.cluster.lock_nodes.iter().map(String::as_str).collect();
        let unreachable = managers
            .iter()
            .filter(|node| missing.contains_key(**node))
            .count();
        let nodes = self.cluster.nodes.len();
        if unreachable * 2 > managers.len() || missing.len() * 5 > nodes {
            let names: Vec<&str> = missing.keys().map(String::as_str).collect();
            let message = format!(
                "{} of {nodes} nodes cannot be reached ({}); this machine may have lost its network, so nothing was changed",
                missing.len(),
                names.join(", ")
            );
            let mut fault = Fault::new(Kind::Unreachable, "apply.cut-off", message)
                .help("to apply anyway, add --despite-unreachable");
            fault.troubles.extend(
                missing
                    .into_values()
                    .map(|problem| ErrorDetail::of(None, problem)),
            );
            return Err(fault);
        }
        Ok(())
    }

    /// Finds out what happened to steps of earlier runs that have an intent but no outcome in the journal. The current
    /// facts decide. If a run ends before this, the next run does it.
    async fn settle_open_steps(
        &self,
        evaluated: &EvaluatedPlan,
        journal: &Journal,
    ) -> Result<(), Fault> {
        let state = self.state()?;
        let mut decided = Vec::new();
        let mut settled: BTreeSet<(String, String)> = BTreeSet::new();
        let runs = Journal::runs(&state).unwrap_or_default();
        for run in runs
            .iter()
            .rev()
            .filter(|run| run.as_str() != journal.run())
            .take(EARLIER_RUNS)
        {
            let entries = Journal::read(&state, run).unwrap_or_default();
            for (plugin, step, node) in Journal::open_steps(&entries) {
                if !self.is_selected(&plugin) || !settled.insert((plugin.clone(), step.clone())) {
                    continue;
                }
                let found = evaluated
                    .sequence
                    .items()
                    .iter()
                    .find(|item| item.plugin == plugin && item.step.id == step);
                let as_seen =
                    match found.map(|item| (&item.state, &item.standing, &item.step.action)) {
                        Some((State::LeftOut, ..) | (_, StepStatus::InSync, _)) => "done",
                        Some((
                            _,
                            StepStatus::OutOfSync(_),
                            Action::Job(_) | Action::CopyTree(_),
                        )) if self.is_running(&plugin, &step, &node).await => "running",
                        Some((_, StepStatus::OutOfSync(_), _)) => "not-done",
                        _ => "unknown",
                    };
                decided.push(Entry::Decided {
                    run: run.clone(),
                    plugin,
                    step,
                    node,
                    as_seen: as_seen.into(),
                    at: now(),
                });
            }
            // This loop goes from the newest run to the oldest, so newer entries take precedence.
            settled.extend(entries.into_iter().filter_map(|entry| match entry {
                Entry::Intent { plugin, step, .. } => Some((plugin, step)),
                Entry::Decided {
                    plugin,
                    step,
                    as_seen,
                    ..
                } if as_seen == "done" || as_seen == "not-done" => Some((plugin, step)),
                _ => None,
            }));
        }
        journal.write_all(&decided)
    }

    /// Whether this step's job is running on its node.
    async fn is_running(&self, plugin: &str, step: &str, node: &str) -> bool {
        let (_, probes) = self.probe_batch();
        let request = Request {
            node: node.to_owned(),
            probe: Probe::Job(step.to_owned()),
        };
        let answer = probes.look(vec![Wanted::new(plugin, request)]).await.pop();
        matches!(answer, Some(Ok(Fact::Job(Some(job)))) if job.running)
    }
}

/// Fails if a step is still out of sync after it was applied twice. `times`: how often each step was applied, by plugin
/// and id.
fn check_convergence(
    evaluated: &EvaluatedPlan,
    times: &BTreeMap<(String, String), usize>,
) -> Result<(), Fault> {
    let is_applied_twice = |item: &&Item| {
        let times = times.get(&(item.plugin.clone(), item.step.id.clone()));
        item.state == State::Waiting && !item.recheck && times.is_some_and(|times| *times > 1)
    };
    let Some(item) = evaluated.sequence.items().iter().find(is_applied_twice) else {
        return Ok(());
    };
    let difference = match &item.standing {
        StepStatus::OutOfSync(what) => what.as_str(),
        _ => "",
    };
    let message = format!("applied twice, but still not in sync: {difference}");
    let problem = item
        .step
        .problem("plan.does-not-converge", message)
        .help("another program may change it back, or the plugin's desired state is impossible");
    Err(Fault::one(Kind::Step, ErrorDetail::of_step(item, problem)))
}
