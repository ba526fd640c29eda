//! Adds to the repairs of the plugins what they need from each other.

use std::collections::BTreeSet;

use arcus_cluster::Concern;
use arcus_contract::actions::{Action, Desired, Disruption, Step};
use arcus_contract::files::{Content, File};
use arcus_contract::types::Problem;
use arcus_plugin::ProbeBatch;

use crate::model::error::{Error, Kind};
use crate::plan::Planner;

impl Planner<'_> {
    pub(super) async fn complete_repair(
        &self,
        plans: &mut [Desired],
        probes: &ProbeBatch,
    ) -> Result<(), Error> {
        let repairs = Vec::from_iter(plans.iter().flat_map(|it| it.steps.clone()));
        let mut error = Error::many(Kind::Input, vec![]);
        for (instance, desired) in self.site.plugins.instances.iter().zip(&mut *plans) {
            let concern = instance.plugin.manifest().concern;
            let is_needed = |node: &str| repairs.iter().any(|it| needs(it, concern, node));
            if !desired.steps.is_empty()
                || !self
                    .site
                    .cluster
                    .nodes
                    .iter()
                    .any(|it| is_needed(it.name()))
            {
                continue;
            }
            match instance.plugin.plan(probes.handle(), &instance.input).await {
                Ok(Desired { mut steps, .. }) => {
                    steps.retain(|it| is_needed(&it.node));
                    let ids = BTreeSet::from_iter(steps.iter().map(|it| it.id.clone()));
                    for step in &mut steps {
                        step.after.retain(|it| ids.contains(it));
                    }
                    desired.steps = steps;
                }
                Err(failure) => self.site.blame(instance, failure, &mut error),
            }
        }
        // A plugin that has nothing to repair has reached its milestones.
        let provided = BTreeSet::from_iter(
            plans
                .iter()
                .flat_map(|it| &it.steps)
                .flat_map(|it| it.provides.clone()),
        );
        for step in plans.iter_mut().flat_map(|it| &mut it.steps) {
            step.needs.retain(|it| provided.contains(&it.milestone));
        }
        plans.iter_mut().for_each(|it| self.warn_of_age(it));
        error.into_result()
    }

    /// Names the age of each file of the operator that replaces data, such as a snapshot.
    fn warn_of_age(&self, Desired { steps, warnings }: &mut Desired) {
        let loses_data = steps
            .iter()
            .any(|it| it.disrupts.contains(&Disruption::Data));
        for step in steps.iter().filter(|_| loses_data) {
            if let Action::File(File {
                content: Content::Artifact(name),
                ..
            }) = &step.action
                && let Some(age) = self.site.store.artifacts.age(name)
            {
                let age = arcus_contract::text::age(age.as_secs());
                let message = format!("the file for {name} is {age} old");
                warnings.push(Problem::new("repair.artifact-age", message));
            }
        }
    }
}

/// Whether this step of a repair needs what `apply` does for a concern on a node.
fn needs(step: &Step, concern: Concern, node: &str) -> bool {
    match concern {
        // Packages need the bundle or the proxy. What starts again after an outage also needs the firewalls of the others.
        Concern::Machines => {
            matches!(step.action, Action::Package(_)) && step.node == node
                || step.disrupts.contains(&Disruption::Outage)
        }
        Concern::Gateway => step.needs.iter().any(|it| it.milestone.starts_with("vip.")),
        _ => false,
    }
}
