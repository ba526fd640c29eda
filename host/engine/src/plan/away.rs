//! Puts off the steps that wait for a node whose absence is no error. The first apply after its return has them.

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::Action;
use arcus_contract::types::Problem;
use arcus_plan::rounds::hold_back_incomplete_groups;
use arcus_plan::sequence::{Item, Sequence, State};
use arcus_plan::status::StepStatus;

use crate::model::error::{ErrorDetail, NEEDS_NODE};
use crate::model::mode::PlanMode;
use crate::plan::Planner;

#[derive(Debug, Default)]
pub struct Away {
    /// With the reason.
    pub nodes: BTreeMap<String, Problem>,
    /// The places of the steps that wait for them.
    pub steps: BTreeSet<usize>,
    /// Those of them that would change another node. A part of such work can be worse than none.
    pub changes: Vec<usize>,
}

impl Planner<'_> {
    /// Whether a selected change of one node waits for another that was not reached, as in a first apply.
    pub(super) async fn needs_missing(&self, sequence: &Sequence) -> bool {
        let (scope, missing) = (&self.site.scope, self.site.fleet.missing().await);
        let mut changes = Away::find(sequence, missing).changes.into_iter();
        changes.any(|place| {
            let item = &sequence.items()[place];
            scope.is_selected(&item.plugin) && scope.within_limit(item)
        })
    }

    /// The nodes that this plan can do without. None without a majority: then nothing is known of the cluster.
    pub(super) async fn excused(&self, mode: &PlanMode) -> BTreeMap<String, Problem> {
        let (fleet, managers) = (&self.site.fleet, &self.site.cluster.lock_nodes);
        let mut missing = fleet.missing().await;
        let silent = managers.iter().filter(|it| missing.contains_key(*it));
        if silent.count() * 2 >= managers.len() || matches!(mode, PlanMode::Leave(_)) {
            return BTreeMap::new();
        }
        if mode.concerns_only_volumes()
            || *mode == PlanMode::Plan && self.site.scope.needs_only_quorum
        {
            fleet.absences.do_without(missing.keys().cloned());
        }
        missing.retain(|node, _| fleet.absences.excuses(node));
        missing
    }
}

impl Away {
    /// Holds these steps back.
    pub fn of(sequence: &mut Sequence, nodes: BTreeMap<String, Problem>) -> Self {
        let away = Self::find(sequence, nodes);
        for place in &away.steps {
            sequence.hold_back(*place, format!("it waits for {}", away.names()));
        }
        away
    }

    pub fn find(sequence: &Sequence, nodes: BTreeMap<String, Problem>) -> Self {
        let mut away = Self {
            nodes,
            ..Self::default()
        };
        if away.nodes.is_empty() {
            return away;
        }
        for place in away.waiting(sequence) {
            let item = &sequence.items()[place];
            let is_change = matches!(item.standing, StepStatus::OutOfSync(_))
                && item.step.action != Action::Wait;
            if is_change && !away.is_about(item) {
                away.changes.push(place);
            }
            away.steps.insert(place);
        }
        away
    }

    /// What would be blocked if all other steps could run.
    fn waiting(&self, sequence: &Sequence) -> Vec<usize> {
        let alone = |item: &Item| {
            let status = match item.standing {
                StepStatus::InSync => StepStatus::InSync,
                _ if self.is_about(item) => StepStatus::Unknown(Problem::new(NEEDS_NODE, "")),
                _ => StepStatus::OutOfSync(String::new()),
            };
            (item.plugin.clone(), vec![(item.step.clone(), status)])
        };
        let Ok(mut copy) = Sequence::new(sequence.items().iter().map(alone).collect()) else {
            return Vec::new();
        };
        hold_back_incomplete_groups(&mut copy, |node| self.nodes.contains_key(node));
        let all = copy.items().iter().enumerate();
        let waits =
            |it: &Item| matches!(it.state, State::Blocked(_)) || it.recheck && self.is_about(it);
        all.filter(|it| waits(it.1)).map(|it| it.0).collect()
    }

    fn is_about(&self, item: &Item) -> bool {
        let is_away = |node: &String| self.nodes.contains_key(node);
        let mut probed = item.step.goal.iter().flat_map(|it| &it.requests);
        is_away(&item.step.node)
            || item.step.about.as_ref().is_some_and(is_away)
            || match &item.standing {
                StepStatus::Unknown(problem) => {
                    problem.node.as_ref().is_some_and(is_away) || probed.any(|it| is_away(&it.node))
                }
                StepStatus::Deferred(why) => {
                    self.nodes.values().any(|it| why.contains(&it.message))
                }
                StepStatus::InSync | StepStatus::OutOfSync(_) | StepStatus::Conflict(_) => false,
            }
    }

    fn names(&self) -> String {
        Vec::from_iter(self.nodes.keys().cloned()).join(", ")
    }

    /// The error for one of `changes`.
    pub fn refusal(&self, item: &Item) -> ErrorDetail {
        let (title, names) = (&item.step.title, self.names());
        let problem = item
            .step
            .problem(NEEDS_NODE, format!("`{title}` needs {names}"));
        let help = format!(
            "apply it when {names} is back; until then, take the change out of the cluster file, or select other sections with --only"
        );
        ErrorDetail::of_step(item, problem.help(help))
    }

    pub fn warnings(&self) -> impl Iterator<Item = ErrorDetail> {
        self.nodes.iter().map(|(node, why)| ErrorDetail {
            code: "node.away".into(),
            message: format!("{node} is away, and catches up at the first apply after its return"),
            help: Some(why.message.clone()),
            ..ErrorDetail::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Group, GroupKind, Step};

    use super::*;
    use crate::testing::step;

    #[test]
    fn only_what_depends_on_the_node_waits_for_it() {
        let off = Problem::new("node.unreachable", "m3 is off").on("m3");
        let change = |id, node, after: &[&str]| Step {
            after: Vec::from_iter(after.iter().map(ToString::to_string)),
            ..step(id, node, Action::Absent(format!("/{id}")))
        };
        let restart = |id, node| Step {
            group: Some(Group {
                name: "etcd".into(),
                kind: GroupKind::Node,
            }),
            ..change(id, node, &[])
        };
        let (due, unknown) = (
            StepStatus::OutOfSync(String::new()),
            StepStatus::Unknown(off.clone()),
        );
        let later = |why: &str| StepStatus::Deferred(why.into());
        let steps = vec![
            (change("own", "m3", &[]), unknown.clone()),
            (change("free", "m1", &[]), due.clone()),
            (change("next", "m1", &["own"]), due.clone()),
            (change("unknown", "m1", &[]), later("m3 is off")),
            (change("later", "m1", &[]), later("the API answers")),
            (change("last", "m1", &["later"]), due.clone()),
            (restart("first", "m1"), due),
            (restart("third", "m3"), unknown),
        ];
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        let away = Away::of(&mut sequence, BTreeMap::from([("m3".into(), off)]));
        assert_eq!(Vec::from_iter(away.steps), [0, 2, 3, 6, 7]);
        assert_eq!(away.changes, [2, 6]);
        assert_eq!(sequence.ready(), [1]);
    }
}
