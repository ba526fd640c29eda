//! Asks plugins whether the goals of their steps are met.

use std::collections::{HashMap, HashSet};

use arcus_contract::actions::Step;
use arcus_contract::checks::{GoalInput, Observation, Verdict};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::types::Problem;

use crate::cluster::observer::is_nodes_fault;
use crate::cluster::plugins::{PluginInstance, broken};
use crate::cluster::secrets::redact::Redactor;
use crate::model::error::{Error, Kind};

/// Result of each step's goal. If a node did not answer, also the reason why the result cannot be trusted.
pub type GoalResults = HashMap<usize, (Verdict, Option<Problem>)>;

/// Evaluates the goal of one step.
pub async fn evaluate_goal(
    redactor: &Redactor,
    instance: &PluginInstance,
    step: &Step,
    seen: Vec<(Request, Answer)>,
) -> Result<(Verdict, Option<Problem>), Error> {
    let case = case(step, (0..seen.len() as u32).collect());
    Ok(call(redactor, instance, vec![case], seen).await?.remove(0))
}

/// The probes of all goals of these steps, each once. A hundred goals can need the same list of all nodes.
pub fn distinct_requests(steps: &[Step]) -> Vec<Request> {
    let goals = steps.iter().filter_map(|step| step.goal.as_ref());
    let (all, mut known) = (goals.flat_map(|goal| &goal.requests), HashSet::new());
    all.filter(|it| known.insert(*it)).cloned().collect()
}

/// Evaluates the goals of one plugin in one call. `seen` answers their [`distinct_requests`].
pub async fn evaluate_goals(
    redactor: &Redactor,
    instance: &PluginInstance,
    steps: &[Step],
    seen: Vec<(Request, Answer)>,
) -> Result<GoalResults, Error> {
    let places: HashMap<&Request, u32> = seen.iter().map(|it| &it.0).zip(0..).collect();
    let (mut numbers, mut cases) = (Vec::new(), Vec::new());
    for (number, step) in steps.iter().enumerate() {
        if let Some(goal) = &step.goal {
            numbers.push(number);
            cases.push(case(
                step,
                goal.requests.iter().map(|it| places[it]).collect(),
            ));
        }
    }
    drop(places);
    if cases.is_empty() {
        return Ok(HashMap::new());
    }
    let results = call(redactor, instance, cases, seen).await?;
    Ok(numbers.into_iter().zip(results).collect())
}

fn case(step: &Step, observations: Vec<u32>) -> GoalInput {
    let expect = step.goal.as_ref().map(|goal| goal.expect.clone());
    GoalInput {
        step: step.id.clone(),
        expect: expect.unwrap_or_default(),
        observations,
    }
}

/// Returns one result for each case.
async fn call(
    redactor: &Redactor,
    instance: &PluginInstance,
    cases: Vec<GoalInput>,
    seen: Vec<(Request, Answer)>,
) -> Result<Vec<(Verdict, Option<Problem>)>, Error> {
    let node_errors = Vec::from_iter(cases.iter().map(|case| {
        let places = case.observations.iter();
        let mut errors = places.filter_map(|it| seen[*it as usize].1.as_ref().err());
        errors.find(|problem| is_nodes_fault(problem)).cloned()
    }));
    let seen = Vec::from_iter(seen.into_iter().map(|(request, answer)| Observation {
        request,
        answer: redactor.answer(answer),
    }));
    let verdicts = instance
        .plugin
        .evaluate_goals(&instance.input, &cases, &seen)
        .await
        .map_err(|error| Error::one(Kind::Step, broken(&error)))?;
    if verdicts.len() != cases.len() {
        let message = format!(
            "{} goals were sent to {}, but it returned {} results",
            cases.len(),
            instance.plugin.name(),
            verdicts.len()
        );
        return Err(Error::new(Kind::Step, "plugin.contract-broken", message)
            .help("this is a bug in the plugin: report it to its author"));
    }
    Ok(verdicts.into_iter().zip(node_errors).collect())
}

/// Probes of a step's goal.
pub fn goal_requests(step: &Step) -> impl Iterator<Item = Request> + '_ {
    step.goal
        .iter()
        .flat_map(|goal| goal.requests.iter().cloned())
}
