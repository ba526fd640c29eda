//! `arcus repair`. One repair can uncover the next: only a running API shows which kubelets need a certificate.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::model::error::Error;
use crate::model::event::Event;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;

/// The time that the services of a repair get to start, before a plan that fails is an error.
const START: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_secs(3);

/// How a plan ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ran {
    Applied,
    /// The plan had no steps.
    NoChanges,
    /// The plan was only shown.
    DryRun,
}

/// Gives `run` one plan after the other, beginning with `first`, until none has a new step.
pub async fn repair(
    planner: Planner<'_>,
    first: PlanPreview,
    mut run: impl AsyncFnMut(&PlanPreview) -> Result<Ran, Error>,
) -> Result<Ran, Error> {
    let (stop, mut preview, mut shown) = (&planner.site.stop, first, BTreeSet::new());
    loop {
        let result = run(&preview).await;
        let may_go_on = match &result {
            Ok(ran) => *ran == Ran::Applied,
            // The run has found steps that the operator has not seen. The next plan shows them.
            Err(error) => error.troubles.iter().all(|it| it.code == "plan.outside"),
        };
        if !may_go_on {
            return result;
        }
        shown.extend(step_ids(&preview));
        let Some(next) = stop.run_until_cancelled(next_plan(planner)).await else {
            return result;
        };
        preview = next?;
        if preview.runnable == 0 || step_ids(&preview).is_subset(&shown) {
            return result;
        }
    }
}

async fn next_plan(planner: Planner<'_>) -> Result<PlanPreview, Error> {
    let end = Instant::now() + START;
    loop {
        match planner.plan(PlanMode::Repair).await {
            Err(error) if Instant::now() < end => {
                planner.site.emit(Event::Waiting(error.to_string()))
            }
            result => return result,
        }
        sleep(PAUSE).await;
    }
}

fn step_ids(preview: &PlanPreview) -> BTreeSet<String> {
    let later = preview.later.iter().chain(&preview.blocked);
    let all = (preview.steps.iter().map(|it| (&it.plugin, &it.id)))
        .chain(later.map(|it| (&it.plugin, &it.id)));
    all.map(|(plugin, id)| format!("{plugin}/{id}")).collect()
}
