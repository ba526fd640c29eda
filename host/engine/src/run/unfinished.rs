//! Finds out what became of steps that an earlier run began.

use std::collections::BTreeSet;

use arcus_contract::actions::Action;
use arcus_contract::facts::Fact;
use arcus_plan::sequence::State;
use arcus_plan::status::StepStatus;

use crate::cluster::site::Site;
use crate::local::folder::open_state;
use crate::local::journal::{Entry, Journal};
use crate::model::error::Error;
use crate::model::time::now;
use crate::plan::evaluated::EvaluatedPlan;

/// Steps without an outcome are looked for in this many earlier runs.
const EARLIER_RUNS: usize = 20;

/// Finds out what happened to steps of earlier runs that have an intent but no outcome in the journal. The current
/// facts decide. If a run ends before this, the next run does it.
pub async fn settle_open_steps(
    site: &Site,
    evaluated: &EvaluatedPlan,
    journal: &Journal,
) -> Result<(), Error> {
    let state = open_state(&site.folder)?;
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
            if !site.scope.is_selected(&plugin) || !settled.insert((plugin.clone(), step.clone())) {
                continue;
            }
            let found = evaluated
                .sequence
                .items()
                .iter()
                .find(|item| item.plugin == plugin && item.step.id == step);
            let as_seen = match found.map(|item| (&item.state, &item.standing, &item.step.action)) {
                Some((State::LeftOut, ..) | (_, StepStatus::InSync, _)) => "done",
                Some((_, StepStatus::OutOfSync(_), Action::Job(_) | Action::CopyTree(_)))
                    if is_running(site, &plugin, &step, &node).await =>
                {
                    "running"
                }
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
async fn is_running(site: &Site, plugin: &str, step: &str, node: &str) -> bool {
    let answer = site.prober.job(plugin, step, node).await;
    matches!(answer, Ok(Fact::Job(Some(job))) if job.running)
}
