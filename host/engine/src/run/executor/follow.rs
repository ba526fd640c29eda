//! Follows a step after its action: to the end of its job, and until its goal is met.

use std::time::Duration;

use arcus_contract::actions::{Action, Step};
use arcus_contract::checks::Verdict;
use arcus_contract::facts::{Answer, Fact, JobFact, Request};
use arcus_contract::types::Problem;
use arcus_plan::patience::Patience;
use arcus_plan::status;
use arcus_plan::status::StepStatus;
use tokio::time::Instant;

use crate::cluster::goals::{evaluate_goal, goal_requests};
use crate::cluster::plugins::PluginInstance;
use crate::cluster::secrets::store::NodeFiles;
use crate::model::error::Error;
use crate::model::event::StepEnd;
use crate::run::executor::Executor;
use crate::run::failure::with_tail;

/// Shortest and longest pause between two probes of a goal or a job.
const POLL: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));

/// If a node has not answered for this long, the run stops following its job. The job continues.
const SILENCE: Duration = Duration::from_secs(60);

impl Executor<'_> {
    /// After the action: follows a job to its end, then waits for the goal.
    pub(super) async fn follow(
        &self,
        instance: &PluginInstance,
        step: &Step,
    ) -> Result<StepEnd, Error> {
        if is_job(step)
            && let Err(end) = self.follow_job(instance, step).await
        {
            return Ok(end);
        }
        // If the node lost its power during the copy, there is no receipt.
        if matches!(step.action, Action::CopyTree(_))
            && !matches!(
                self.probe_again(instance, step, &NodeFiles::default())
                    .await?,
                (StepStatus::InSync, _)
            )
        {
            return Ok(StepEnd::Failed(step.problem(
                "copy.no-receipt",
                "the copy ended without a receipt; it may be incomplete",
            )));
        }
        let Some(goal) = &step.goal else {
            return Ok(StepEnd::Done);
        };
        let mut patience = Patience::new(goal);
        let begun = Instant::now();
        loop {
            let (requests, asked) = (goal.requests.clone(), Instant::now());
            let what = match self.prober.goal(instance, step, requests).await? {
                Verdict::Met => return Ok(StepEnd::Done),
                Verdict::Failed(found) => {
                    return Ok(StepEnd::Failed(
                        self.with_job_tail(instance, step, found).await,
                    ));
                }
                Verdict::Unmet(what) => what,
                Verdict::Remaining(work) => {
                    patience.note(work.amount, begun.elapsed());
                    work.missing
                }
            };
            let left = patience.left(begun.elapsed());
            if left.is_zero() {
                let message = format!(
                    "applied, but its goal is not met after {}: {what} (expected: {})",
                    patience.describe(),
                    goal.expect
                );
                let found = step.problem("step.goal-unmet", message);
                return Ok(StepEnd::Failed(
                    self.with_job_tail(instance, step, found).await,
                ));
            }
            if self.held.fenced().is_cancelled() {
                let found = step.problem("run.fenced", "another run has taken over");
                return Ok(StepEnd::Failed(found));
            }
            self.recorder.emit_waits(instance, step, what);
            if matches!(step.action, Action::Wait) && self.stop.is_cancelled() {
                return Ok(StepEnd::Held("interrupted while waiting".into()));
            }
            // A goal can run expensive programs, so its probes get at most a third of the time.
            let pause = pause(begun).max(asked.elapsed() * 2).min(POLL.1);
            tokio::time::sleep(pause.min(left)).await;
        }
    }

    /// Waits for the end of a job. Fails if the job did, or if the run stops following it.
    async fn follow_job(&self, instance: &PluginInstance, step: &Step) -> Result<(), StepEnd> {
        let ignore_exit_status =
            matches!(&step.action, Action::Job(command) if command.ignore_exit_status);
        let until = Instant::now() + Duration::from_secs(u64::from(step.timeout_s));
        let begun = Instant::now();
        let mut last_answer = Instant::now();
        let mut last = String::new();
        loop {
            match self
                .prober
                .job(instance.plugin.name(), &step.id, &step.node)
                .await
            {
                Ok(Fact::Job(Some(JobFact {
                    running: false,
                    status,
                    tail,
                    ..
                }))) => {
                    return match status {
                        Some(0) => Ok(()),
                        Some(_) if ignore_exit_status => Ok(()),
                        Some(status) => {
                            let message =
                                with_tail(format!("the job ended with status {status}"), &tail);
                            Err(StepEnd::Failed(step.problem("job.failed", message)))
                        }
                        // The node lost its power. The goal decides whether the job did its work.
                        None => Ok(()),
                    };
                }
                Ok(Fact::Job(Some(job))) => {
                    last_answer = Instant::now();
                    let line = last_line(&self.store.redactor().bytes(&job.tail));
                    if !line.is_empty() && line != last {
                        last.clone_from(&line);
                        self.recorder.emit_line(instance.plugin.name(), step, line);
                    }
                }
                Ok(Fact::Job(None)) => {
                    return Err(StepEnd::Failed(step.problem(
                        "job.gone",
                        "the job's folder no longer exists on the node",
                    )));
                }
                Ok(_) => {
                    return Err(StepEnd::Failed(step.problem(
                        "answer.shape",
                        "the node's answer does not match the probe",
                    )));
                }
                Err(found) => {
                    // Measured from the last answer, because a broken connection is noticed late.
                    if last_answer.elapsed() > SILENCE {
                        let why = format!(
                            "{} has not answered for a minute; the job continues without this run: {}",
                            step.node, found.message
                        );
                        return Err(StepEnd::Unknown(why));
                    }
                    let what = format!(
                        "no answer for {} s: {}",
                        last_answer.elapsed().as_secs(),
                        found.message
                    );
                    self.recorder.emit_waits(instance, step, what);
                    self.fleet.retry().await;
                }
            }
            if self.stop.is_cancelled() {
                return Err(StepEnd::Detached);
            }
            if self.held.fenced().is_cancelled() {
                return Err(StepEnd::Failed(step.problem(
                    "run.fenced",
                    "another run has taken over and follows the job",
                )));
            }
            if Instant::now() >= until {
                let message = format!(
                    "the job is still running after {} s; it was not stopped, and `arcus apply` continues to follow it",
                    step.timeout_s
                );
                return Err(StepEnd::Failed(step.problem("step.timeout", message)));
            }
            tokio::time::sleep(pause(begun)).await;
        }
    }

    /// Adds the last lines that a job printed, to explain its failure.
    async fn with_job_tail(
        &self,
        instance: &PluginInstance,
        step: &Step,
        mut found: Problem,
    ) -> Problem {
        if is_job(step)
            && let Ok(Fact::Job(Some(job))) = self
                .prober
                .job(instance.plugin.name(), &step.id, &step.node)
                .await
        {
            found.message = with_tail(found.message, &job.tail);
        }
        found
    }

    /// Probes a step again and compares it with its node.
    pub(super) async fn probe_again(
        &self,
        instance: &PluginInstance,
        step: &Step,
        node_files: &NodeFiles,
    ) -> Result<(StepStatus, Vec<Answer>), Error> {
        let looks = status::requests(instance.plugin.name(), step);
        let requests: Vec<Request> = looks.iter().cloned().chain(goal_requests(step)).collect();
        let mut answers = self.prober.look(instance.plugin.name(), &requests).await;
        let goal: Vec<(Request, Answer)> = requests
            .into_iter()
            .skip(looks.len())
            .zip(answers.drain(looks.len()..))
            .collect();
        let (verdict, node_error) = match step.goal {
            Some(_) => {
                let redactor = self.store.redactor();
                let (verdict, node_error) = evaluate_goal(&redactor, instance, step, goal).await?;
                (Some(verdict), node_error)
            }
            None => (None, None),
        };
        let contents = self.store.contents(instance.plugin.manifest(), node_files);
        let standing = status::step_status(
            instance.plugin.name(),
            step,
            &answers,
            verdict.as_ref(),
            &contents,
        );
        // Only a node that answered can prove that something is absent.
        let standing = match (standing, node_error) {
            (StepStatus::OutOfSync(_), Some(problem)) if step.once || step.group.is_some() => {
                StepStatus::Unknown(problem)
            }
            (standing, _) => standing,
        };
        Ok((standing, answers))
    }
}

/// The pause before the next probe. It makes a wait at most a twentieth longer, or by the shortest pause.
fn pause(begun: Instant) -> Duration {
    (begun.elapsed() / 20).clamp(POLL.0, POLL.1)
}

fn last_line(tail: &[u8]) -> String {
    let text = String::from_utf8_lossy(tail);
    let line = text
        .trim_end()
        .rsplit(['\n', '\r'])
        .next()
        .unwrap_or_default();
    arcus_node::shortened(line, 200)
}

/// Whether the step continues on its node after the command that started it.
pub fn is_job(step: &Step) -> bool {
    matches!(step.action, Action::Job(_) | Action::CopyTree(_))
}
