//! The rounds of an apply. [`arcus_plan::rounds`] has the rules that the fake cluster shares.

use arcus_contract::actions::{Action, Disruption, Step};
use arcus_plan::envelope::{Envelope, Outside};
use arcus_plan::rounds::{MAX_ROUNDS, Repeats, hold_back_incomplete_groups};
use arcus_plan::sequence::State;
use arcus_plan::status::StepStatus;

use crate::cluster::lock::taken_over;
use crate::cluster::restore;
use crate::model::applied::Applied;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::model::event::Event;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;
use crate::plan::evaluated::EvaluatedPlan;
use crate::plan::missing_secrets::missing_secrets;
use crate::run::Run;
use crate::run::consent::Consent;
use crate::run::executor::{Changes, Executor, RoundEnd};
use crate::run::packages::check_available;
use crate::run::record::Recorder;
use crate::run::secrets::distribute_secrets;
use crate::run::unfinished::settle_open_steps;

/// See [`Run::plan_again`].
const CHANCES: usize = 3;
const PAUSE: std::time::Duration = std::time::Duration::from_secs(2);

impl Run<'_> {
    /// Runs the approved steps and plans again, until nothing is left or something prevents progress. The first round uses
    /// `reusable`, from which `approved` was made just now.
    pub async fn rounds(
        &self,
        planner: Planner<'_>,
        approved: &PlanPreview,
        mut consent: Consent<'_>,
        mut reusable: Option<EvaluatedPlan>,
    ) -> Result<Applied, Error> {
        let (site, held, planner) = (self.site, &self.held, planner.running());
        let executor = self.executor();
        let mut total = 0;
        let mut repeats = Repeats::default();
        let mut number = 0;
        let mut backup = (site.cluster.backup.as_ref()).filter(|_| approved.mode == PlanMode::Plan);

        loop {
            number += 1;
            let mut evaluated = match reusable.take() {
                Some(evaluated) => evaluated,
                None => self.plan_again(planner, approved, &consent).await?,
            };
            // Only an apply plan contains the steps that an earlier apply left without an outcome.
            if number == 1 && matches!(approved.mode, PlanMode::Plan | PlanMode::Rebuild) {
                settle_open_steps(site, &evaluated, &self.journal).await?;
            }
            consent.ask(planner, approved, &evaluated).await?;
            check_approved_scope(planner, approved, &consent, &evaluated)?;
            check_convergence(&evaluated, &repeats)?;
            let missing = site.fleet.missing().await;
            hold_back_incomplete_groups(&mut evaluated.sequence, |node| {
                missing.contains_key(node) || evaluated.conflicts.0.contains_key(node)
            });
            let saves_later = backup.is_some_and(|it| {
                restore::save_last(&mut evaluated.sequence, &it.plugin, &site.scope)
            });
            let waiting = evaluated.sequence.waiting();
            let outside_limit = executor.keep_to_limit(&mut evaluated);
            self.site.emit(Event::Round {
                number,
                steps: evaluated.sequence.waiting(),
            });
            if number == 1 && approved.mode == PlanMode::Plan {
                // The goal of a command can still be met without it, but a file cannot even be compared.
                let missing = missing_secrets(site, &evaluated, |it| {
                    matches!(it.step.action, Action::File(_))
                        && matches!(it.standing, StepStatus::OutOfSync(_))
                        && !it.state.is_over()
                        && site.scope.within_limit(it)
                });
                Error::many(Kind::Input, missing).into_result()?;
            }
            if number == 1 && waiting > 0 {
                let items = evaluated.sequence.items().iter();
                let touched = items.filter(|item| item.state == State::Waiting);
                held.raise_fence(&touched.map(|item| item.step.node.as_str()).collect())
                    .await?;
                // After the fence, which finds a full disk: this check can update the package lists.
                check_available(site, &evaluated).await?;
            }
            if waiting > 0 {
                distribute_secrets(site, &held.fence(), &evaluated, &approved.mode).await?;
            }
            let mut end = executor.round(&mut evaluated).await?;
            end.outside_limit = outside_limit;
            total += end.performed.len();
            for (plugin, step) in &end.performed {
                repeats.count(plugin, step);
            }
            if end.failed.is_empty()
                && end.unknown.is_empty()
                && !end.fenced
                && evaluated.present().all(|(_, it)| it.state.is_over())
                && evaluated.refusal(&site.scope).is_none()
                && evaluated.unanswered.is_empty()
                && evaluated.conflicts.0.is_empty()
            {
                return Ok(self.applied(total, number, &evaluated, &end).await);
            }
            self.check_round_end(&end)?;
            if end.performed.is_empty() && !end.stale {
                if !saves_later {
                    return self.stuck(total, number, &evaluated, &end).await;
                }
                backup = None;
            }
            if number == MAX_ROUNDS {
                return Err(Error::new(Kind::Step, "plan.does-not-converge", format!("steps are still out of sync after {MAX_ROUNDS} rounds"))
                    .help("another program may change them back, or a plugin's desired state is impossible; `arcus plan` shows the steps"));
            }
        }
    }

    /// If a node misses one round trip, plugins move its steps to another node, which nobody has approved. So such a
    /// node gets a few more chances.
    async fn plan_again(
        &self,
        planner: Planner<'_>,
        approved: &PlanPreview,
        consent: &Consent<'_>,
    ) -> Result<EvaluatedPlan, Error> {
        for _ in 0..CHANCES {
            let evaluated = planner.evaluate_plan(&approved.mode).await?;
            let mut silent = evaluated.unanswered.keys();
            if silent.all(|node| approved.unanswered.contains_key(node))
                || check_approved_scope(planner, approved, consent, &evaluated).is_ok()
            {
                return Ok(evaluated);
            }
            tokio::time::sleep(PAUSE).await;
            self.site.fleet.retry().await;
        }
        planner.evaluate_plan(&approved.mode).await
    }

    fn check_round_end(&self, end: &RoundEnd) -> Result<(), Error> {
        if end.fenced || self.held.fenced().is_cancelled() {
            return Err(taken_over());
        }
        if !end.failed.is_empty() {
            let mut troubles = end.failed.clone();
            troubles.extend(end.unknown.clone());
            return Err(Error::many(Kind::Step, troubles));
        }
        if self.site.stop.is_cancelled() {
            let mut error = Error::new(
                Kind::Interrupted,
                "run.interrupted",
                "interrupted; steps that were running have ended, and no new steps were started",
            )
            .help("`arcus apply` continues from here");
            if !end.detached.is_empty() {
                error = Error::new(
                    Kind::Interrupted,
                    "run.interrupted",
                    format!("interrupted; still running: {}", end.detached.join("; ")),
                )
                .help("`arcus apply` continues to follow it");
            }
            return Err(error);
        }
        if !end.unknown.is_empty() {
            return Err(Error::many(Kind::Unreachable, end.unknown.clone()));
        }
        Ok(())
    }

    fn executor(&self) -> Executor<'_> {
        let site = self.site;
        Executor {
            fleet: &site.fleet,
            prober: &site.prober,
            plugins: &site.plugins,
            store: &site.store,
            scope: &site.scope,
            folder: &site.folder,
            jobs: site.jobs,
            stop: &site.stop,
            held: &self.held,
            recorder: Recorder {
                journal: &self.journal,
                events: &site.events,
                store: &site.store,
                plugins: &site.plugins,
            },
            given_up: &site.given_up,
            changes: Changes::default(),
        }
    }
}

/// A later round may only contain steps in the approved scope.
fn check_approved_scope(
    planner: Planner<'_>,
    approved: &PlanPreview,
    consent: &Consent<'_>,
    evaluated: &EvaluatedPlan,
) -> Result<(), Error> {
    let mut troubles = Vec::new();
    let risks = approved.risks();
    for (index, item) in evaluated
        .sequence
        .items()
        .iter()
        .enumerate()
        .filter(|(_, item)| {
            item.state == State::Waiting && planner.site.scope.is_selected(&item.plugin)
        })
    {
        // It changes nothing. A plugin can add one while the API is away for a moment.
        if item.step.action == Action::Wait {
            continue;
        }
        let mut reasons = Vec::new();
        let mut help = "`arcus plan` shows the current plan";
        let mut step = item.step.clone();
        if consent.covers_risks(item) {
            step.disrupts.clear();
        }
        if let Err(outside) = covers(&approved.envelope, consent.accepted, &item.plugin, &step) {
            if !item.step.disrupts.is_empty() {
                help = "run `arcus apply` again: it shows the risk, and how to accept it";
            }
            reasons.push(outside.reason);
        }
        // Steps outside the limit do not run, and are not in the approved risks.
        if planner.site.scope.within_limit(item) {
            let replaced = planner.replaced(evaluated, index).into_iter();
            reasons.extend(
                replaced
                    .filter(|name| !risks.contains(&format!("replace:{name}")))
                    .map(|name| format!("it takes away {name}, which was not approved")),
            );
        }
        for reason in reasons {
            let message = format!("{}: {reason}", item.step.title);
            let problem = item.step.problem("plan.outside", message);
            let problem = problem.help(help);
            troubles.push(ErrorDetail::of_step(item, problem));
        }
    }
    Error::many(Kind::Pending, troubles).into_result()
}

/// A plugin may learn only from earlier steps that a step causes an outage. `--accept outage` covers that.
fn covers(
    envelope: &Envelope,
    accepted: &[String],
    plugin: &str,
    step: &Step,
) -> Result<(), Outside> {
    let mut step = step.clone();
    if accepted.iter().any(|risk| risk == "outage") {
        step.disrupts.retain(|risk| *risk != Disruption::Outage);
    }
    envelope.covers(plugin, &step)
}

/// Fails if a step is still out of sync after it was applied twice.
fn check_convergence(evaluated: &EvaluatedPlan, repeats: &Repeats) -> Result<(), Error> {
    let Some(item) = repeats.not_converging(&evaluated.sequence) else {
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
    Err(Error::one(Kind::Step, ErrorDetail::of_step(item, problem)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_round_may_add_only_an_accepted_outage() {
        let with = |disrupts| Step {
            disrupts,
            ..crate::testing::step("install", "m1", Action::Wait)
        };
        let envelope = Envelope::of([("p", [with(vec![])].as_slice())]);
        let allows = |accepted: &str, risk| {
            covers(&envelope, &[accepted.into()], "p", &with(vec![risk])).is_ok()
        };
        assert!(allows("outage", Disruption::Outage));
        assert!(!allows("quorum", Disruption::Outage));
        assert!(!allows("quorum", Disruption::Quorum));
    }
}
