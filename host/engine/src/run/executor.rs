//! Runs the steps of one round on the nodes, in parallel where possible.

mod batch;
mod follow;

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;

use arcus_contract::facts::Answer;
use arcus_plan::rounds::GivenUp;
use arcus_plan::sequence::{Item, State};
use cap_std::fs::Dir;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;

use crate::cluster::lock::HeldLock;
use crate::cluster::nodes::Fleet;
use crate::cluster::plugins::PluginSet;
use crate::cluster::prober::Prober;
use crate::cluster::scope::Scope;
use crate::cluster::secrets::store::SecretStore;
use crate::model::applied::OUTSIDE_LIMIT;
use crate::model::error::{Error, ErrorDetail};
use crate::model::event::StepEnd;
use crate::plan::evaluated::EvaluatedPlan;
use crate::run::record::{Ended, POSTPONED, Recorder};

/// Result of a round.
#[derive(Default)]
pub struct RoundEnd {
    /// Steps that were applied, or were in sync when their turn came.
    pub performed: Vec<(String, String)>,
    /// Steps that failed.
    pub failed: Vec<ErrorDetail>,
    /// Steps with an unknown outcome, because the connection broke.
    pub unknown: Vec<ErrorDetail>,
    /// A file changed after it was compared, so the next round must plan again.
    pub stale: bool,
    /// Another run has taken over.
    pub fenced: bool,
    /// Jobs that continue on the nodes.
    pub detached: Vec<String>,
    /// Number of steps skipped because of `--limit`.
    pub outside_limit: usize,
}

/// Runs steps on nodes while the run holds the cluster lock.
pub struct Executor<'a> {
    pub fleet: &'a Fleet,
    pub prober: &'a Prober,
    pub plugins: &'a PluginSet,
    pub store: &'a SecretStore,
    pub scope: &'a Scope,
    /// Folder of the cluster file, for fetched files.
    pub folder: &'a Dir,
    /// Maximum number of steps that run at the same time.
    pub jobs: usize,
    pub stop: &'a CancellationToken,
    pub held: &'a HeldLock,
    pub recorder: Recorder<'a>,
    pub given_up: &'a Mutex<GivenUp>,
    pub changes: Changes,
}

/// What an executor has changed so far.
#[derive(Default)]
pub struct Changes {
    /// Paths, by node.
    touched: Mutex<HashMap<String, HashSet<String>>>,
    /// Nodes on which this round has installed a package.
    installed: Mutex<HashSet<String>>,
}

impl Executor<'_> {
    /// Runs steps until none can start and none is running.
    ///
    /// # Errors
    /// If the journal cannot be written. Then nothing more is sent to the nodes.
    pub async fn round(&self, evaluated: &mut EvaluatedPlan) -> Result<RoundEnd, Error> {
        let mut end = RoundEnd::default();
        self.changes
            .installed
            .lock()
            .expect("no panic while held")
            .clear();
        let mut running = FuturesUnordered::new();
        loop {
            let halted =
                self.stop.is_cancelled() || self.held.fenced().is_cancelled() || end.fenced;
            if !halted {
                for first in evaluated.sequence.ready() {
                    if running.len() >= self.jobs {
                        break;
                    }
                    let indices = evaluated.sequence.batch(first);
                    let items: Vec<(usize, Item, Vec<Answer>)> = indices
                        .iter()
                        .map(|index| {
                            (
                                *index,
                                evaluated.sequence.items()[*index].clone(),
                                evaluated.seen[*index].clone(),
                            )
                        })
                        .collect();
                    for index in &indices {
                        evaluated.sequence.start(*index);
                    }
                    let instance = evaluated.instance_of[first];
                    running.push(self.batch(instance, items, evaluated.node_files.clone()));
                }
            }
            let Some(ends) = running.next().await else {
                break;
            };
            for Ended { index, end: how } in ends? {
                let item = &evaluated.sequence.items()[index];
                let (plugin, step) = (&item.plugin, &item.step);
                match &how {
                    StepEnd::Done | StepEnd::BecameSo => {
                        end.performed.push((plugin.clone(), step.id.clone()))
                    }
                    StepEnd::Stale | StepEnd::Postponed => end.stale = true,
                    StepEnd::Detached => end
                        .detached
                        .push(format!("{plugin}: {} on {}", step.title, step.node)),
                    StepEnd::Failed(problem) if problem.code == "run.fenced" => end.fenced = true,
                    StepEnd::Failed(problem) => {
                        end.failed.push(ErrorDetail::of_step(item, problem.clone()))
                    }
                    StepEnd::Unknown(why) => {
                        let problem = step.problem("node.lost", why).help(
                            "run `arcus apply` again: it probes the node to see whether the step was applied",
                        );
                        end.unknown.push(ErrorDetail::of_step(item, problem));
                    }
                    StepEnd::GaveUp(_) => {
                        self.given_up.lock().expect("no panic while held").add(item);
                        // Steps after it may need a new plan.
                        end.stale = true;
                    }
                    StepEnd::Held(_) => {}
                }
                evaluated.sequence.end(index, state_after(&how));
            }
        }
        end.fenced |= self.held.fenced().is_cancelled();
        Ok(end)
    }

    /// Holds back steps outside `--limit`, and with them the steps that need those. Returns their number.
    pub fn keep_to_limit(&self, evaluated: &mut EvaluatedPlan) -> usize {
        let outside = |item: &Item| item.state == State::Waiting && !self.scope.within_limit(item);
        let indices: Vec<usize> = evaluated
            .sequence
            .items()
            .iter()
            .enumerate()
            .filter(|(_, item)| outside(item))
            .map(|(index, _)| index)
            .collect();
        for index in &indices {
            evaluated.sequence.hold_back(*index, OUTSIDE_LIMIT.into());
        }
        // The plan has named the plugins outside `--only`.
        let items = evaluated.sequence.items();
        let selected = |index: &&usize| self.scope.is_selected(&items[**index].plugin);
        indices.iter().filter(selected).count()
    }
}

/// What the end of a step means for the steps after it.
fn state_after(end: &StepEnd) -> State {
    match end {
        StepEnd::Done | StepEnd::BecameSo | StepEnd::GaveUp(_) => State::Done,
        StepEnd::Failed(_) => State::Failed,
        StepEnd::Held(why) | StepEnd::Unknown(why) => State::Blocked(why.clone()),
        StepEnd::Stale => State::Blocked("its file changed after it was compared".into()),
        StepEnd::Postponed => State::Blocked(POSTPONED.into()),
        StepEnd::Detached => State::Blocked("the job continues on its node".into()),
    }
}
