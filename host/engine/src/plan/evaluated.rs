//! The desired state of every plugin, compared with the nodes.

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::Step;
use arcus_contract::facts::Answer;
use arcus_contract::types::Problem;
use arcus_plan::sequence::{Item, Sequence};

use crate::cluster::scope::Scope;
use crate::cluster::secrets::store::NodeFiles;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::plan::away::Away;

/// All steps of all plugins with their state on the nodes.
pub struct EvaluatedPlan {
    /// All steps in order, with their state and dependencies.
    pub sequence: Sequence,
    /// Answers to the probes of each step of the sequence.
    pub seen: Vec<Vec<Answer>>,
    /// Index of the plugin instance of each step of the sequence.
    pub instance_of: Vec<usize>,
    /// Steps as returned by each plugin.
    pub stated: Vec<(String, Vec<Step>)>,
    /// Warnings, by plugin.
    pub warnings: Vec<(String, Problem)>,
    /// Content of node files that are copied to other nodes.
    pub node_files: NodeFiles,
    /// Nodes that use each generated secret, by plugin and name.
    pub secrets: BTreeMap<(String, String), BTreeSet<String>>,
    /// Nodes on which probes failed. While there are any, the run cannot end as done.
    pub unanswered: BTreeMap<String, Problem>,
    pub conflicts: Conflicts,
    pub away: Away,
}

impl EvaluatedPlan {
    /// The steps with their places, without those that wait for a node that is away.
    pub fn present(&self) -> impl Iterator<Item = (usize, &Item)> + Clone {
        let all = self.sequence.items().iter().enumerate();
        all.filter(|(place, _)| !self.away.steps.contains(place))
    }

    /// The error if a change in this scope needs a node that is away.
    pub fn refusal(&self, scope: &Scope) -> Option<ErrorDetail> {
        let all = self.away.changes.iter();
        let mut items = all.map(|place| &self.sequence.items()[*place]);
        let first = items.find(|it| scope.within_limit(it))?;
        Some(self.away.refusal(first))
    }
}

/// Conflicts that plugins found on nodes instead of planning, by node. They block only what depends on these nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conflicts(pub BTreeMap<String, Vec<ErrorDetail>>);

impl Conflicts {
    /// Adds the conflicts in `error`. Returns false if `error` has errors that are not about one node, or if another node
    /// has a conflict that is known from a first one: then the cluster has it, and no plan is possible.
    pub fn add(&mut self, error: &Error) -> bool {
        let is_conflict =
            |trouble: &ErrorDetail| trouble.node.is_some() && !trouble.code.starts_with("node.");
        if error.kind != Kind::Input
            || !error.diagnostics.is_empty()
            || !error.troubles.iter().all(is_conflict)
        {
            return false;
        }
        let is_known = |trouble: &ErrorDetail| self.all().any(|known| known.code == trouble.code);
        if error.troubles.is_empty() || error.troubles.iter().any(is_known) {
            return false;
        }
        for trouble in &error.troubles {
            let node = trouble.node.clone().unwrap_or_default();
            self.0.entry(node).or_default().push(trouble.clone());
        }
        true
    }

    /// All conflicts, in the order of their nodes.
    pub fn all(&self) -> impl Iterator<Item = &ErrorDetail> {
        self.0.values().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conflict(code: &str, node: Option<&str>) -> ErrorDetail {
        ErrorDetail {
            code: code.into(),
            node: node.map(str::to_owned),
            ..ErrorDetail::default()
        }
    }

    #[test]
    fn only_conflicts_on_nodes_allow_another_plan() {
        let error = |kind, troubles: &[ErrorDetail]| Error::many(kind, troubles.to_vec());
        let (one, two) = (
            conflict("nfs.other-mounted", Some("one")),
            conflict("gluster.two-pools", Some("two")),
        );
        let cases = [
            (Kind::Input, vec![one.clone(), two.clone()], true),
            (
                Kind::Input,
                vec![one.clone(), conflict("nfs.share", None)],
                false,
            ),
            (
                Kind::Input,
                vec![conflict("node.unreachable", Some("one"))],
                false,
            ),
            (Kind::Step, vec![one.clone()], false),
        ];
        for (kind, troubles, expected) in cases {
            let mut conflicts = Conflicts::default();
            assert_eq!(
                conflicts.add(&error(kind, &troubles)),
                expected,
                "{troubles:?}"
            );
        }
        let mut conflicts = Conflicts::default();
        assert!(conflicts.add(&error(Kind::Input, std::slice::from_ref(&one))));
        let elsewhere = conflict("nfs.other-mounted", Some("two"));
        assert!(
            !conflicts.add(&error(Kind::Input, &[elsewhere])),
            "the same on the next node"
        );
        assert!(conflicts.add(&error(Kind::Input, std::slice::from_ref(&two))));
        assert_eq!(conflicts.all().collect::<Vec<_>>(), [&one, &two]);
    }
}
