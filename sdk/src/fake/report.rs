//! The results of runs on the fake cluster.

use arcus_contract::actions::Step;
use arcus_contract::types::Problem;
use arcus_plan::rounds::MAX_ROUNDS;
use std::collections::BTreeMap;
use std::fmt;

/// The result of one round.
#[derive(Debug, Clone)]
pub struct Round {
    /// All steps of the plan.
    pub steps: Vec<Step>,
    /// Ids of the steps that were not in sync.
    pub remaining: Vec<String>,
    /// Ids of the steps that this round could execute.
    pub intended: Vec<String>,
    /// Ids of the steps that this round executed, in order.
    pub performed: Vec<String>,
    /// Steps that are still not in sync, by id, with the reason: deferred, blocked or failed.
    pub left: BTreeMap<String, String>,
    /// Errors of the plugin's probes that were not answered.
    pub unanswered: Vec<Problem>,
}

impl Round {
    /// True if all steps were in sync and all probes were answered. The host would then report success.
    pub fn is_empty(&self) -> bool {
        self.remaining.is_empty() && self.unanswered.is_empty()
    }
}

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Report {
    /// All rounds. The last one is empty if the run is complete.
    pub rounds: Vec<Round>,
}

impl Report {
    /// Ids of all executed steps, in order.
    pub fn performed(&self) -> Vec<&str> {
        self.rounds
            .iter()
            .flat_map(|round| &round.performed)
            .map(String::as_str)
            .collect()
    }
    /// True if the run is complete.
    pub fn is_done(&self) -> bool {
        self.rounds.last().is_some_and(Round::is_empty)
    }
    /// Steps that are still not in sync, with the reason.
    pub fn left(&self) -> BTreeMap<String, String> {
        self.rounds
            .last()
            .map(|round| round.left.clone())
            .unwrap_or_default()
    }
}

/// Why a run failed.
#[derive(Debug, Clone, PartialEq)]
pub enum Trouble {
    /// The plugin returned problems instead of a plan or checks.
    Refused(Vec<Problem>),
    /// The plugin needs something that its manifest does not list, or the plan can never run.
    Denied(Vec<String>),
    /// A step failed.
    Failed {
        /// The id of the step.
        step: String,
        /// The error.
        why: String,
    },
    /// A completed or skipped step is out of sync again.
    Returns {
        /// The id of the step.
        step: String,
        /// The difference.
        why: String,
    },
    /// A later round went beyond the first plan.
    Outside(String),
    /// The plugin did not converge. Ids of the remaining steps.
    Endless(Vec<String>),
    /// The run stopped as requested by [`Lab::crash_after`].
    Crashed,
}

impl fmt::Display for Trouble {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trouble::Refused(problems) => {
                write!(to, "the plugin returned problems:")?;
                problems
                    .iter()
                    .try_for_each(|problem| write!(to, "\n  {} {}", problem.code, problem.message))
            }
            Trouble::Denied(reasons) => write!(
                to,
                "the host would refuse this:\n  {}",
                reasons.join("\n  ")
            ),
            Trouble::Failed { step, why } => write!(to, "step {step} failed: {why}"),
            Trouble::Returns { step, why } => write!(
                to,
                "does not converge: step {step} is out of sync again: {why}"
            ),
            Trouble::Outside(why) => write!(to, "not covered by the first plan: {why}"),
            Trouble::Endless(left) => write!(
                to,
                "not complete after {MAX_ROUNDS} rounds; remaining steps: {}",
                left.join(", ")
            ),
            Trouble::Crashed => write!(to, "the run was stopped"),
        }
    }
}
