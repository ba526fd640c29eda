//! Asks the operator during a run about steps whose effect the approved plan could not show.

use arcus_contract::actions::Disruption;
use arcus_plan::sequence::{Item, State};

use crate::model::error::Error;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;
use crate::plan::evaluated::EvaluatedPlan;

/// Shows a part of a plan, and returns an error unless the operator confirms it with all its risks. No step runs meanwhile.
pub type Confirm<'a> = &'a (dyn Fn(&PlanPreview) -> Result<(), Error> + Sync);

/// What the operator allows in addition to the approved plan.
#[derive(Default)]
pub struct Consent<'a> {
    /// Accepted risks.
    pub accepted: &'a [String],
    /// None: there is nobody to ask, and only the approved scope counts.
    pub confirm: Option<Confirm<'a>>,
    /// The parts of later plans that the operator has confirmed.
    pub confirmed: Vec<PlanPreview>,
}

impl Consent<'_> {
    /// Asks about the `confirm-steps` that can run now, and that no plan has shown in this form.
    pub async fn ask(
        &mut self,
        planner: Planner<'_>,
        approved: &PlanPreview,
        evaluated: &EvaluatedPlan,
    ) -> Result<(), Error> {
        let site = planner.site;
        let is_open = |item: &&Item| {
            let verb = item.step.id.split(':').next().unwrap_or_default();
            let plugin = site.plugins.by_name(&item.plugin);
            item.state == State::Waiting
                && plugin.is_some_and(|it| it.manifest().confirm_steps.iter().any(|it| it == verb))
                && site.scope.is_selected(&item.plugin)
                && site.scope.within_limit(item)
                && !shows(approved, item)
                && !self.covers_risks(item)
        };
        let open = Vec::from_iter(evaluated.sequence.items().iter().filter(is_open));
        let Some(confirm) = self.confirm.filter(|_| !open.is_empty()) else {
            return Ok(());
        };
        let mut part = planner.preview(evaluated, approved.mode.clone()).await;
        part.steps.retain(|step| {
            open.iter()
                .any(|it| it.plugin == step.plugin && it.step.id == step.id)
        });
        part.warnings.retain(|warning| {
            open.iter()
                .any(|it| warning.plugin.as_ref() == Some(&it.plugin))
        });
        part.later.clear();
        part.blocked.clear();
        confirm(&part)?;
        self.confirmed.push(part);
        Ok(())
    }

    /// Whether the operator has confirmed this step with its risks during the run.
    pub fn covers_risks(&self, item: &Item) -> bool {
        self.confirmed.iter().any(|part| shows(part, item))
    }
}

/// Whether the plan has this step with the same title, and with all its risks.
fn shows(plan: &PlanPreview, item: &Item) -> bool {
    let step = &item.step;
    let is_same = |names: [&String; 3], risks: &[Disruption]| {
        names == [&item.plugin, &step.id, &step.title]
            && step.disrupts.iter().all(|it| risks.contains(it))
    };
    let (mut now, mut later) = (plan.steps.iter(), plan.later.iter().chain(&plan.blocked));
    now.any(|it| is_same([&it.plugin, &it.id, &it.title], &it.disrupts))
        || later.any(|it| is_same([&it.plugin, &it.id, &it.title], &it.disrupts))
}
