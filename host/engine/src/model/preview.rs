//! The plan as the operator sees and approves it: steps with their reasons, file diffs, and deferred steps.

use std::collections::BTreeMap;

use arcus_contract::actions::{Disruption, Group};
use arcus_plan::envelope::Envelope;
use serde::Serialize;

use crate::model::error::{Error, ErrorDetail, Kind, NEEDS_NODE};
use crate::model::mode::PlanMode;

/// A plan as shown to the operator.
#[derive(Debug, Clone, Default, Serialize)]
pub struct PlanPreview {
    pub cluster: String,
    #[serde(skip)]
    pub mode: PlanMode,
    /// Steps that apply will run now, in order.
    pub steps: Vec<PlannedStep>,
    /// Steps that are known only after apply.
    pub later: Vec<PlannedLater>,
    /// Steps that will not run, with the reason, such as a node that did not answer.
    pub blocked: Vec<PlannedLater>,
    /// Conflicts on nodes, which block only the steps that depend on them, and artifacts that the operator must supply.
    pub refused: Vec<ErrorDetail>,
    /// Number of steps that can run in the first round. Without any, there is nothing to confirm.
    #[serde(skip)]
    pub runnable: usize,
    /// A change of a node that answers waits for one of `missing`.
    #[serde(skip)]
    pub needs_missing: bool,
    /// Number of steps in sync.
    pub satisfied: usize,
    /// Nodes that are still in the cluster, but no longer in the cluster file. Apply removes them first.
    pub leaving: Vec<String>,
    /// Sections whose plugin the cluster file no longer uses, although applications can depend on it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub abandoned: Vec<String>,
    /// Plugins outside `--only`, with the number of their steps that are not in sync.
    pub left_out: BTreeMap<String, usize>,
    /// Number of `steps` and `later` that are no drift, such as a weekly snapshot.
    pub routine: usize,
    /// Warnings of the plugins and of the cluster file's rules.
    pub warnings: Vec<ErrorDetail>,
    /// Requirements that the cluster file relaxes. Every plan shows them.
    pub relaxed: Vec<String>,
    /// What the defaults of plugins set in this cluster, by the name of the setting.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub defaults: BTreeMap<String, serde_json::Value>,
    /// Those of `defaults` without which the cluster has run so far.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub new_defaults: Vec<NewDefault>,
    /// Nodes that were not reached, with the reason.
    pub missing: BTreeMap<String, ErrorDetail>,
    /// Nodes on which some probes failed.
    pub unanswered: BTreeMap<String, ErrorDetail>,
    /// Digests of the plugins, by name.
    pub plugins: BTreeMap<String, String>,
    /// Digest of the whole plan. `apply FILE` compares it.
    pub digest: String,
    /// The approved scope, if the operator confirms this plan.
    #[serde(skip_deserializing)]
    pub envelope: Envelope,
}

/// A step that apply will run now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedStep {
    /// Id, unique in its plugin.
    pub id: String,
    pub plugin: String,
    pub node: String,
    /// The node it affects, if that is not `node`.
    pub about: Option<String>,
    /// What it does, as described by the plugin.
    pub title: String,
    /// Kind of action.
    pub action: String,
    /// The exact change, as described by Arcus.
    pub what: String,
    /// Why it is needed.
    pub why: String,
    /// Difference to the current file.
    pub diff: Option<Diff>,
    /// Its file or directory does not exist yet.
    #[serde(skip)]
    pub is_new: bool,
    /// Risks: loss of data, of the quorum, or an outage.
    pub disrupts: Vec<Disruption>,
    /// Name of the data that may be lost, or of what is adopted.
    pub loses: Option<String>,
    /// What others lose because the step replaces a file that Arcus did not write.
    pub replaces: Vec<String>,
    /// Steps of one group run one at a time, or one node at a time.
    pub group: Option<Group>,
    /// Runs only once per cluster.
    pub once: bool,
    /// Its goal, as described by the plugin.
    pub until: Option<String>,
    /// How a person could undo it: `restored` (put the previous state back), `by a step`, `not at all`. An apply never does.
    pub undo: String,
    /// It is outside `--limit`: shown, but not applied.
    pub outside_limit: bool,
}

/// A step that is not applied now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PlannedLater {
    /// Id, unique in its plugin.
    pub id: String,
    pub plugin: String,
    pub node: String,
    /// What it does, as described by the plugin.
    pub title: String,
    /// Kinds of action that it can become.
    pub kinds: Vec<String>,
    /// Why it is not applied now.
    pub why: String,
    /// Risks: loss of data, of the quorum, or an outage.
    pub disrupts: Vec<Disruption>,
    /// Name of the data that may be lost.
    pub loses: Option<String>,
    /// It is outside `--limit`, so it will never run.
    #[serde(skip)]
    pub outside_limit: bool,
}

/// How a file changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diff {
    pub path: String,
    /// Unified diff. None if the content is secret or not text.
    pub text: Option<String>,
    /// Explanation if there is no diff.
    pub note: Option<String>,
}

/// A default that changes a running cluster.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NewDefault {
    /// Such as `ingress.traefik.strict`.
    pub setting: String,
    pub value: serde_json::Value,
    /// What can go wrong.
    pub risk: Option<String>,
    /// The line that prevents the change, and its place.
    pub keep: Option<String>,
}

impl PlanPreview {
    /// What the operator must resolve, if there is something.
    pub fn conflicts(&self) -> Option<Error> {
        Error::many(Kind::Input, self.refused.clone())
            .into_result()
            .err()
    }

    /// Why nothing of this plan can be applied until the operator resolves something. A missing artifact stops
    /// everything, because it is quickly supplied, and so does a change that needs a node in maintenance. Other conflicts do so only if no step can run, or the
    /// command must not be done in part.
    pub fn refusal(&self) -> Option<Error> {
        let stops_all =
            |it: &ErrorDetail| it.code.starts_with("artifact.") || it.code == NEEDS_NODE;
        let is_stopped = self.refused.iter().any(stops_all);
        self.conflicts()
            .filter(|_| is_stopped || self.runnable == 0 || self.mode.is_all_or_nothing())
    }

    /// Why no step can run although some are left. Usually, nodes were not reached.
    pub fn standstill(&self) -> Option<Error> {
        let mut left = self.blocked.iter().chain(&self.later);
        let first = left.find(|step| !step.outside_limit)?;
        if self.runnable > 0 {
            return None;
        }
        let silent: BTreeMap<&String, &ErrorDetail> =
            self.unanswered.iter().chain(&self.missing).collect();
        if !silent.is_empty() {
            let names: Vec<&str> = silent.keys().map(|node| node.as_str()).collect();
            let message = match names.len() {
                1..=5 => format!(
                    "no step can run, because of no answer from {}",
                    names.join(", ")
                ),
                more => format!("no step can run, because {more} nodes did not answer"),
            };
            let mut error = Error::new(Kind::Unreachable, "apply.no-answer", message)
                .help("fix the connections, then run `arcus apply` again");
            error.troubles.extend(silent.into_values().cloned());
            return Some(error);
        }
        let message = format!(
            "no step can run: {} on {}: {}",
            first.title, first.node, first.why
        );
        Some(
            Error::new(Kind::Step, "apply.blocked", message)
                .help("`arcus plan -v` shows the reason for each step"),
        )
    }

    /// Whether nothing is left to change, now or later.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.later.is_empty() && !self.has_deletions()
    }

    /// Whether more than routine steps are left.
    pub fn has_drift(&self) -> bool {
        self.steps.len() + self.later.len() > self.routine || self.has_deletions()
    }

    fn has_deletions(&self) -> bool {
        !self.leaving.is_empty() || !self.abandoned.is_empty()
    }

    /// Risks that the operator must accept explicitly: `data-loss:NAME` (a volume, `NODE:PATH`, or a node), `quorum`,
    /// `outage`, `adopt:NAME`, `replace:NAME` (an address, port, export, mount point or unit), `abandon:SECTION`,
    /// `defaults`.
    pub fn risks(&self) -> Vec<String> {
        let mut risks = Vec::from_iter(self.abandoned.iter().map(|it| format!("abandon:{it}")));
        if self.new_defaults.iter().any(|it| it.risk.is_some()) {
            risks.push("defaults".into());
        }
        let steps = self
            .steps
            .iter()
            .filter(|step| !step.outside_limit)
            .map(|step| (&step.disrupts, &step.loses));
        // A blocked step can run in a later round, when its node answers again.
        let later = self.later.iter().chain(&self.blocked);
        let later = later.filter(|step| !step.outside_limit);
        for (disrupts, loses) in steps.chain(later.map(|step| (&step.disrupts, &step.loses))) {
            for risk in disrupts {
                let word = match risk {
                    Disruption::Data => {
                        format!("data-loss:{}", loses.as_deref().unwrap_or_default())
                    }
                    Disruption::Quorum => "quorum".into(),
                    Disruption::Outage => "outage".into(),
                    Disruption::Adopt => format!("adopt:{}", loses.as_deref().unwrap_or_default()),
                };
                if !risks.contains(&word) {
                    risks.push(word);
                }
            }
        }
        let steps = self.steps.iter().filter(|step| !step.outside_limit);
        for name in steps.flat_map(|step| &step.replaces) {
            let word = format!("replace:{name}");
            if !risks.contains(&word) {
                risks.push(word);
            }
        }
        risks
    }
}
