//! Decides how a run ends when no more steps can start.

use std::collections::BTreeMap;

use arcus_plan::sequence::State;
use arcus_plan::status::StepStatus;

use crate::model::applied::{Applied, NodeEnd, OUTSIDE_LIMIT};
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::plan::evaluated::EvaluatedPlan;
use crate::run::Run;
use crate::run::executor::RoundEnd;

impl Run<'_> {
    /// No step can start. Decides whether that is an error, and which. What is outside `--limit` or `--only` is none.
    pub(super) async fn stuck(
        &self,
        performed: usize,
        rounds: usize,
        evaluated: &EvaluatedPlan,
        end: &RoundEnd,
    ) -> Result<Applied, Error> {
        let within_limit = |node: &str| self.site.scope.node_within_limit(node);
        let items = || {
            let items = evaluated.present().map(|(_, item)| item);
            items.filter(|item| self.site.scope.within_limit(item))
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
        troubles.extend(evaluated.refusal(&self.site.scope));
        // The steps that depend on a conflict are not errors of their own.
        if !troubles.is_empty() {
            return Err(Error::many(Kind::Input, troubles));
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
        if !self.site.scope.is_whole() && troubles.is_empty() {
            return Ok(self.applied(performed, rounds, evaluated, end).await);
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
        Err(Error::many(kind, troubles))
    }

    pub(super) async fn applied(
        &self,
        performed: usize,
        rounds: usize,
        evaluated: &EvaluatedPlan,
        end: &RoundEnd,
    ) -> Applied {
        let missing = self.site.fleet.missing().await;
        let mut nodes: BTreeMap<String, NodeEnd> = self
            .site
            .fleet
            .names()
            .map(|node| (node.to_owned(), NodeEnd::Done))
            .collect();
        let items = evaluated.present().map(|(_, item)| item);
        for item in items.filter(|item| self.site.scope.is_selected(&item.plugin)) {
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
            let end = match evaluated.away.nodes.contains_key(node) {
                true => NodeEnd::Away,
                false => NodeEnd::NotReached,
            };
            nodes.insert(node.clone(), end);
        }
        Applied {
            run: self.journal.run().to_owned(),
            performed,
            rounds,
            nodes,
            outside_limit: end.outside_limit,
            detached: end.detached.clone(),
        }
    }
}
