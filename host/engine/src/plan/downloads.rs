//! Downloads the artifacts that steps of a plan lack. A plan that needs none uses no internet.

use arcus_contract::actions::Action;
use arcus_contract::facts::{Fact, Probe, Request};
use arcus_contract::files::Content;
use arcus_contract::types::Problem;
use arcus_plan::sequence::Item;
use arcus_plan::status::StepStatus;
use arcus_plugin::Wanted;

use crate::cluster::downloads;
use crate::model::error::{Error, ErrorDetail};
use crate::plan::Planner;
use crate::plan::evaluated::EvaluatedPlan;

/// The artifact without which this step cannot run.
fn missing(item: &Item) -> Option<&str> {
    let (StepStatus::Conflict(problem), Action::File(file)) = (&item.standing, &item.step.action)
    else {
        return None;
    };
    match &file.content {
        Content::Artifact(name) if problem.code == downloads::MISSING => Some(name),
        _ => None,
    }
}

impl Planner<'_> {
    /// Returns whether there is a new artifact, so that the plan must be made again.
    ///
    /// # Errors
    /// If a download fails during a run. Before a run, the plan shows that error.
    pub(super) async fn download_missing(&self, evaluated: &EvaluatedPlan) -> Result<bool, Error> {
        let (site, mut names, mut is_new) = (self.site, Vec::new(), false);
        let items = evaluated.sequence.items().iter();
        for (item, instance) in items.zip(&evaluated.instance_of) {
            let Some(name) = missing(item).filter(|name| !names.contains(name)) else {
                continue;
            };
            if !site.scope.is_selected(&item.plugin) || !site.scope.within_limit(item) {
                continue;
            }
            names.push(name);
            let instance = &site.plugins.instances[*instance];
            if !instance.plugin.manifest().publishers.contains_key(name) {
                continue;
            }
            let Some(arch) = self.processor(item).await else {
                continue;
            };
            match downloads::provide(site, instance, name, &arch).await {
                Ok(()) => is_new = true,
                Err(error) if self.is_running => return Err(error),
                Err(_) => {}
            }
        }
        Ok(is_new)
    }

    /// Output of `uname -m` on the node of this step.
    async fn processor(&self, item: &Item) -> Option<String> {
        let request = Request {
            node: item.step.node.clone(),
            probe: Probe::Os,
        };
        let (_, probes) = self.site.prober.batch();
        let wanted = vec![Wanted::new(&item.plugin, request)];
        match probes.look(wanted).await.pop()? {
            Ok(Fact::Os(os)) => Some(os.arch),
            _ => None,
        }
    }

    /// Adds the conflict of a step. A missing artifact is one error, however many nodes need it.
    pub(super) fn add_refusal(&self, all: &mut Vec<ErrorDetail>, item: &Item, problem: &Problem) {
        let mut error = ErrorDetail::of_step(item, problem.clone());
        if let Some(name) = missing(item) {
            if let Some(failure) = self.site.downloads.failure(name) {
                error = ErrorDetail {
                    plugin: error.plugin,
                    ..failure
                };
            }
            if all.iter().any(|known| known.message == error.message) {
                return;
            }
        }
        all.push(error);
    }
}
