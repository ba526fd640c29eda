//! Evaluates goals, with one function for each verb of step ids.

use crate::ask::answers::Ask;
use crate::ask::cluster::Cluster;
use crate::ask::fact::FactType;
use arcus_contract::checks::{GoalInput, Observation, Remaining, Verdict};
use arcus_contract::facts::{
    Answer, FileFact, FileMatch, JobFact, Output, Probe, Request, ServiceFact,
};
use arcus_contract::types::{Node, Problem};

/// The result of a goal, or of a part of it; `Ok(())` is met. Use [`met`], [`unmet`], [`will_fail`] and `?`: a text as
/// error means that the goal is not met yet, and a problem that it cannot be met any more.
pub type GoalResult<T = ()> = Result<T, Verdict>;

/// The goal is met.
pub fn met() -> GoalResult {
    Ok(())
}
/// The goal is not met yet. Arcus shows `missing` while it waits.
pub fn unmet<T>(missing: impl Into<String>) -> GoalResult<T> {
    Err(Verdict::Unmet(missing.into()))
}
/// Like [`unmet`], with the amount of work that remains, such as a number of files. Arcus waits as long as the amount
/// falls: each time that it falls to a new value, the time limit of the goal starts again.
pub fn remaining<T>(amount: u64, missing: impl Into<String>) -> GoalResult<T> {
    let missing = missing.into();
    Err(Verdict::Remaining(Remaining { amount, missing }))
}
/// The goal cannot be met any more, for example after a failed installation. The step fails at once.
pub fn will_fail<T>(problem: Problem) -> GoalResult<T> {
    Err(Verdict::Failed(problem))
}

/// Evaluates one goal. It cannot capture variables: goals are evaluated in a new instance of the plugin.
pub type Evaluate<C> = fn(&Cluster<C>, &Case<'_>) -> GoalResult;

/// The functions that evaluate goals, by the verb of the step's id.
pub struct Goals<C> {
    table: Vec<(&'static str, Evaluate<C>)>,
}

impl<C> Default for Goals<C> {
    fn default() -> Self {
        Goals { table: Vec::new() }
    }
}

impl<C> Goals<C> {
    /// An empty table.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the function for steps with this verb: `mount` for `mount:web1`.
    ///
    /// # Panics
    /// If the verb already has a function.
    pub fn on(mut self, verb: &'static str, evaluate: Evaluate<C>) -> Self {
        assert!(self.get(verb).is_none(), "two goals for the verb {verb}");
        self.table.push((verb, evaluate));
        self
    }

    pub(crate) fn get(&self, verb: &str) -> Option<Evaluate<C>> {
        self.table
            .iter()
            .find(|(known, _)| *known == verb)
            .map(|(_, evaluate)| *evaluate)
    }

    pub(crate) fn has(&self, verb: &str) -> bool {
        self.get(verb).is_some()
    }
}

pub(crate) fn verb_of(step: &str) -> &str {
    step.split_once(':').map_or(step, |(verb, _)| verb)
}

/// One goal to evaluate, with the answers to its requests.
pub struct Case<'a> {
    /// The step's id, `verb:subject`.
    pub step: &'a str,
    /// The description given to `until`.
    pub expect: &'a str,
    nodes: &'a [Node],
    seen: Vec<&'a Observation>,
}

impl<'a> Case<'a> {
    pub(crate) fn new(
        goal: &'a GoalInput,
        seen: &'a [Observation],
        nodes: &'a [Node],
    ) -> Option<Self> {
        let seen: Option<Vec<_>> = goal
            .observations
            .iter()
            .map(|&place| seen.get(place as usize))
            .collect();
        Some(Case {
            step: &goal.step,
            expect: &goal.expect,
            nodes,
            seen: seen?,
        })
    }

    /// The part of the id before the first `:`.
    pub fn verb(&self) -> &'a str {
        verb_of(self.step)
    }

    /// The part of the id after the first `:`: a node's name, or what [`crate::Planned::of`] was given.
    pub fn subject(&self) -> &'a str {
        self.step.split_once(':').map_or("", |(_, subject)| subject)
    }

    /// The node named by the subject. Fails if the subject is not the name of a node.
    pub fn node(&self) -> GoalResult<&'a Node> {
        let found = self.nodes.iter().find(|node| node.name == self.subject());
        found.ok_or_else(|| {
            Verdict::Failed(crate::problem(
                "plugin.goal",
                format!("the subject of step {} is not a node", self.step),
            ))
        })
    }

    /// The number of requests.
    pub fn len(&self) -> usize {
        self.seen.len()
    }
    /// True if the goal has no requests.
    pub fn is_empty(&self) -> bool {
        self.seen.is_empty()
    }

    /// The fact of the request at this index. Without an answer, the goal is not met, and the reason is shown.
    pub fn get<T: FactType>(&self, place: usize) -> GoalResult<&'a T> {
        let Some(seen) = self.seen.get(place) else {
            let message = format!(
                "step {} has {} requests, none with index {place}",
                self.step,
                self.seen.len()
            );
            return Err(Verdict::Failed(crate::problem("plugin.goal", message)));
        };
        match &seen.answer {
            Ok(fact) => T::in_fact(fact).ok_or_else(|| {
                let message = format!(
                    "step {}: answer {place} does not match the type of the probe",
                    self.step
                );
                Verdict::Failed(crate::problem("plugin.goal", message))
            }),
            // The node answered, but the program that the query needs is not installed yet.
            Err(problem) if problem.code == "query.missing" => Err(Verdict::Unmet(format!(
                "{}: {}",
                seen.request.node, problem.message
            ))),
            Err(problem) => Err(Verdict::Unmet(format!(
                "{} did not answer: {}",
                seen.request.node, problem.message
            ))),
        }
    }

    /// The fact of the first request with this probe. Without an answer, the goal is not met, as with [`Case::get`].
    pub fn fact<T: FactType>(&self, ask: Ask<T>) -> GoalResult<&'a T> {
        self.find(std::any::type_name::<T>(), |it| *it == ask.probe)
    }

    /// The output of the first query with this id, with any arguments.
    pub fn query(&self, id: &str) -> GoalResult<&'a Output> {
        self.find(id, |it| matches!(it, Probe::Query(query) if query.id == id))
    }

    /// The fact of the first request for a job.
    pub fn job(&self) -> GoalResult<&'a Option<JobFact>> {
        self.find("a job", |it| matches!(it, Probe::Job(_)))
    }

    /// The fact of the first request for this file or its content.
    pub fn file(&self, path: &str) -> GoalResult<&'a Option<FileFact>> {
        self.find(path, |it| matches!(it, Probe::File(it) if it.path == path))
    }

    /// The fact of the first request for this systemd unit.
    pub fn service(&self, unit: &str) -> GoalResult<&'a Option<ServiceFact>> {
        let is_wanted = |it: &Probe| matches!(it, Probe::Service(it) if it.name == unit);
        self.find(unit, is_wanted)
    }

    /// True if no request of [`crate::probe::file_is`] has found a difference.
    pub fn files_match(&self) -> GoalResult<bool> {
        for (place, seen) in self.seen.iter().enumerate() {
            let compares = matches!(seen.request.probe, Probe::FileIs(_));
            if compares && *self.get::<FileMatch>(place)? != FileMatch::Same {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn find<T: FactType>(&self, name: &str, fits: impl Fn(&Probe) -> bool) -> GoalResult<&'a T> {
        let Some(place) = self.seen.iter().position(|it| fits(&it.request.probe)) else {
            let message = format!("step {} has no request for {name}", self.step);
            return will_fail(crate::problem("plugin.goal", message));
        };
        self.get(place)
    }

    /// All facts, for goals that send the same probe to many nodes. If one is missing, the goal is not met.
    pub fn all<T: FactType>(&self) -> GoalResult<Vec<(&'a str, &'a T)>> {
        (0..self.seen.len())
            .map(|place| {
                Ok((
                    self.seen[place].request.node.as_str(),
                    self.get::<T>(place)?,
                ))
            })
            .collect()
    }

    /// The indices of the requests that fit.
    pub fn places(&self, fits: impl Fn(&Request) -> bool) -> Vec<usize> {
        Vec::from_iter((0..self.len()).filter(|&place| fits(&self.seen[place].request)))
    }

    /// The facts of the requests that fit, each with the name of its node.
    pub fn answers<T: FactType>(
        &self,
        fits: impl Fn(&Request) -> bool,
    ) -> Vec<(&'a str, GoalResult<&'a T>)> {
        let answer = |place: usize| (self.seen[place].request.node.as_str(), self.get(place));
        self.places(fits).into_iter().map(answer).collect()
    }

    /// The request at this index and its answer, untyped.
    pub fn raw(&self, place: usize) -> Option<(&'a Request, &'a Answer)> {
        self.seen
            .get(place)
            .map(|seen| (&seen.request, &seen.answer))
    }
}
