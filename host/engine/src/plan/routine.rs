//! Steps that `apply` runs, but that are no drift: they come due although the cluster has not changed.

use arcus_contract::actions::Step;
use arcus_plan::rounds::{is_improvement, is_listed};

use crate::plan::Planner;

impl Planner<'_> {
    /// Whether `routine-steps` or `improvement-steps` in the plugin's manifest has this step.
    pub(super) fn is_routine(&self, plugin: &str, step: &Step) -> bool {
        let plugin = self.site.plugins.by_name(plugin);
        let manifest = plugin.map(|it| it.manifest());
        manifest.is_some_and(|it| is_listed(&it.routine_steps, step) || is_improvement(it, step))
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Action, Disruption};

    use super::*;
    use crate::testing::step;

    #[test]
    fn a_step_is_routine_by_its_verb_or_id_unless_it_has_a_risk() {
        let routine = ["snapshot", "keep:etcd"].map(String::from);
        let ids = ["snapshot:m1", "keep:etcd", "keep:key", "snapshots:m1"];
        let mut steps = ids.map(|id| step(id, "m1", Action::Wait));
        let found = steps.each_ref().map(|it| is_listed(&routine, it));
        assert_eq!(found, [true, true, false, false]);
        steps[0].disrupts.push(Disruption::Outage);
        assert!(!is_listed(&routine, &steps[0]));
    }
}
