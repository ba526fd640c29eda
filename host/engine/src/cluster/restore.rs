//! Which plugins take part in a backup, and in the restore of a cluster.

use std::collections::BTreeSet;

use arcus_cluster::{Cluster, File, Use};
use arcus_contract::actions::{Action, Desired, Step};
use arcus_plan::manifest::Concern;
use arcus_plan::sequence::{Item, Sequence, State};
use arcus_plugin::Export;

use crate::cluster::plugins::{PluginInstance, PluginSet};
use crate::cluster::scope::Scope;
use crate::cluster::site::Site;
use crate::model::error::Error;

/// What a restore builds before it brings the data back. The other plugins would fill the empty cluster.
pub const REBUILT: [Concern; 5] = [
    Concern::Machines,
    Concern::Storage,
    Concern::Gateway,
    Concern::Kubernetes,
    Concern::Network,
];

/// Refuses a backup that could not be restored.
pub fn check(cluster: &Cluster, plugins: &PluginSet, file: &File) -> Result<(), Error> {
    let restores = |used: &Option<Use>| {
        let plugin = used.as_ref().and_then(|used| plugins.by_name(&used.plugin));
        plugin.is_some_and(|plugin| plugin.exports(Export::Restore))
    };
    if cluster.backup.is_none() || restores(&cluster.backup) && restores(&cluster.kubernetes) {
        return Ok(());
    }
    let message = "the plugins of this cluster cannot restore a backup";
    let found = file.diagnose("backup.unsupported", "/backup", message);
    Err(Error::file(vec![found.help(
        "backups need a Kubernetes plugin that can restore, such as `kubeadm`; otherwise, remove this section",
    )]))
}

/// Whether a restore runs the [`preparation`] of this plugin before it builds the cluster.
pub fn is_prepared(concern: Concern) -> bool {
    concern != Concern::Backup && !REBUILT.contains(&concern)
}

/// The steps that can run on empty machines: they need no milestone, wait for nothing, and follow only such steps.
/// Pods start as soon as etcd returns, and can depend on these files.
pub fn preparation(mut desired: Desired) -> Desired {
    desired.steps.retain(|step| {
        let is_later = match step.action {
            Action::Deferred(_) => true,
            Action::Wait => step.goal.is_some(),
            _ => false,
        };
        !is_later && step.needs.is_empty()
    });
    loop {
        let ids = BTreeSet::from_iter(desired.steps.iter().map(|step| step.id.clone()));
        let can_run = |step: &Step| step.after.iter().all(|id| ids.contains(id));
        if desired.steps.iter().all(can_run) {
            return desired;
        }
        desired.steps.retain(can_run);
    }
}

/// The nodes that store all generated secrets, because a backup reads them there: the control planes.
pub fn secret_keepers<'a>(site: &Site, instance: &'a PluginInstance) -> &'a [String] {
    match (&site.cluster.backup, &instance.input.offers.kubernetes) {
        (Some(_), Some(kubernetes)) => &kubernetes.nodes,
        _ => &[],
    }
}

/// While other plugins have work, leaves the steps of `backup` that need a milestone to the next round. A backup of a
/// half-installed cluster is useless, and that work can change the files which it saves. Returns whether they wait.
pub fn save_last(sequence: &mut Sequence, backup: &str, scope: &Scope) -> bool {
    let will_run = |item: &Item| {
        item.state == State::Waiting && scope.is_selected(&item.plugin) && scope.within_limit(item)
    };
    let mut others = sequence.items().iter().filter(|it| it.plugin != backup);
    if !scope.is_selected(backup) || !others.any(will_run) {
        return false;
    }
    for place in 0..sequence.items().len() {
        let item = &sequence.items()[place];
        if item.plugin == backup && !item.step.needs.is_empty() && scope.within_limit(item) {
            sequence.end(place, State::Deferred("the other plugins".into()));
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Goal, Need};
    use arcus_plan::status::StepStatus;

    use super::*;

    fn step(id: &str, after: &[&str], needs: &[&str]) -> Step {
        let need = |milestone: &&str| Need {
            milestone: (*milestone).into(),
            nodes: vec![],
        };
        Step {
            after: after.iter().map(|id| (*id).into()).collect(),
            needs: needs.iter().map(need).collect(),
            ..crate::testing::step(id, "m1", Action::Absent(format!("/{id}")))
        }
    }

    #[test]
    fn a_preparation_has_only_steps_that_need_no_cluster() {
        let goal = Goal {
            requests: vec![],
            expect: "the API answers".into(),
            within_s: 600,
        };
        let steps = vec![
            step("link", &[], &[]),
            step("last", &["ready"], &[]),
            step("settings", &["link"], &[]),
            step("install", &["settings"], &["kubernetes.joined"]),
            step("ready", &["install"], &[]),
            Step {
                action: Action::Wait,
                goal: Some(goal),
                ..step("api", &[], &[])
            },
            step("objects", &["api", "link"], &[]),
        ];
        let warnings = vec![];
        let prepared = preparation(Desired { steps, warnings }).steps;
        let ids = Vec::from_iter(prepared.iter().map(|step| step.id.as_str()));
        assert_eq!(ids, ["link", "settings"]);
    }

    #[test]
    fn a_backup_is_saved_after_the_work_of_other_plugins() {
        let open = || StepStatus::OutOfSync(String::new());
        let states = |install: StepStatus| {
            let joined = Step {
                provides: vec!["joined".into()],
                ..step("join", &[], &[])
            };
            let others = vec![
                (joined, StepStatus::InSync),
                (step("install", &[], &[]), install),
            ];
            let backup = vec![
                (step("connect", &[], &[]), open()),
                (step("save", &[], &["joined"]), open()),
                (step("files", &[], &["joined"]), StepStatus::InSync),
            ];
            let plans = vec![("other".into(), others), ("backup".into(), backup)];
            let mut sequence = Sequence::new(plans).unwrap();
            save_last(&mut sequence, "backup", &Scope::default());
            Vec::from_iter(sequence.items()[2..].iter().map(|it| it.state.clone()))
        };
        assert!(matches!(
            states(open())[..],
            [State::Waiting, State::Deferred(_), State::Deferred(_)]
        ));
        assert_eq!(
            states(StepStatus::InSync),
            [State::Waiting, State::Waiting, State::LeftOut]
        );
    }
}
