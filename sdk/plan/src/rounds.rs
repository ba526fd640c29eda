//! The rules for the rounds of a run: which steps wait, which are probed again, and when a plan does not converge.

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::{Action, Step};

use crate::manifest::Manifest;
use crate::sequence::{Item, Sequence, State};
use crate::status::StepStatus;

/// Maximum number of rounds. A plan that needs more does not converge.
pub const MAX_ROUNDS: usize = 20;

/// How often the rounds of one run have applied each step.
#[derive(Debug, Default)]
pub struct Repeats(BTreeMap<(String, String), usize>);

impl Repeats {
    /// Counts one application of a step.
    pub fn count(&mut self, plugin: &str, step: &str) {
        *self.0.entry((plugin.into(), step.into())).or_default() += 1;
    }

    /// A step that is out of sync although it was applied twice. One repeat is normal: a package can replace a file, and a
    /// reboot can end a job.
    pub fn not_converging<'a>(&self, sequence: &'a Sequence) -> Option<&'a Item> {
        sequence.items().iter().find(|item| {
            let times = self.0.get(&(item.plugin.clone(), item.step.id.clone()));
            item.state == State::Waiting && !item.recheck && times.is_some_and(|times| *times > 1)
        })
    }
}

/// Whether the run goes on if this step fails.
pub fn is_improvement(manifest: &Manifest, step: &Step) -> bool {
    is_listed(&manifest.improvement_steps, step)
}

/// Whether a list of the manifest has the verb or the id of this step. One with a risk never counts.
pub fn is_listed(listed: &[String], step: &Step) -> bool {
    let verb = step.id.split(':').next().unwrap_or_default();
    step.disrupts.is_empty() && listed.iter().any(|it| it == verb || *it == step.id)
}

/// The improvements that have failed in a run, by plugin and id.
#[derive(Debug, Clone, Default)]
pub struct GivenUp(BTreeSet<(String, String)>);

impl GivenUp {
    pub fn add(&mut self, item: &Item) {
        self.0.insert((item.plugin.clone(), item.step.id.clone()));
    }

    /// A later round counts them as in sync, so that the steps after them do not come due again.
    pub fn status(&self, plugin: &str, step: &Step, found: StepStatus) -> StepStatus {
        match self.0.contains(&(plugin.into(), step.id.clone())) {
            true => StepStatus::InSync,
            false => found,
        }
    }
}

/// Whether a step is probed again when its turn comes, because the plan may be out of date by then. The job of an
/// earlier run, for example, can have done its work.
pub fn is_probed_again(item: &Item) -> bool {
    let step = &item.step;
    step.once
        || step.group.is_some()
        || item.recheck
        || matches!(step.action, Action::Wait | Action::Job(_))
}

/// Holds back the steps of each group that includes a `missing` node: one with a conflict, or without an answer. To
/// disrupt a second member could cost the quorum.
pub fn hold_back_incomplete_groups(sequence: &mut Sequence, missing: impl Fn(&str) -> bool) {
    let group_of =
        |item: &Item| Some((item.plugin.clone(), item.step.group.as_ref()?.name.clone()));
    let mut incomplete: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for item in sequence.items() {
        if let Some(group) = group_of(item).filter(|_| missing(&item.step.node)) {
            let nodes = incomplete.entry(group).or_default();
            nodes.insert(item.step.node.clone());
        }
    }
    for index in 0..sequence.items().len() {
        let item = &sequence.items()[index];
        if item.state == State::Waiting
            && let Some(nodes) = group_of(item).and_then(|group| incomplete.get(&group))
        {
            let names = Vec::from_iter(nodes.iter().cloned()).join(", ");
            let why =
                format!("its group includes nodes with a conflict or without an answer: {names}");
            sequence.hold_back(index, why);
        }
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Group, GroupKind};

    use super::*;
    use crate::samples::step;

    /// Each plugin has a step on `a` and one on `b`. Those of `one` form a group, and that on `a` of `other` has a group
    /// with the same name.
    fn sequence() -> Sequence {
        let plan = |plugin: &str, grouped: &[&str]| {
            let steps = ["a", "b"].map(|node| {
                let mut step = step(node, node, Action::Absent(format!("/{plugin}")));
                step.group = grouped.contains(&node).then(|| Group {
                    name: "restart".into(),
                    kind: GroupKind::Step,
                });
                (step, StepStatus::OutOfSync("it exists".into()))
            });
            (plugin.to_owned(), steps.to_vec())
        };
        Sequence::new(vec![plan("one", &["a", "b"]), plan("other", &["a"])]).unwrap()
    }

    #[test]
    fn a_missing_node_holds_back_only_its_own_groups() {
        let mut sequence = sequence();
        hold_back_incomplete_groups(&mut sequence, |node| node == "b");
        let waits = |item: &Item| item.state == State::Waiting;
        let waiting: Vec<bool> = sequence.items().iter().map(waits).collect();
        assert_eq!(waiting, [false, false, true, true]);
    }

    #[test]
    fn a_step_may_be_repeated_once() {
        let (sequence, mut repeats) = (sequence(), Repeats::default());
        repeats.count("one", "b");
        repeats.count("other", "b");
        assert!(repeats.not_converging(&sequence).is_none());
        repeats.count("other", "b");
        let item = repeats.not_converging(&sequence).unwrap();
        assert_eq!(
            (item.plugin.as_str(), item.step.id.as_str()),
            ("other", "b")
        );
    }
}
