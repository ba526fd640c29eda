//! Keeps the operator's labels, taints and cordon of a node that joins again, as after a restore. kubeadm needs its old
//! object deleted.

use crate::config::{Config, paths};
use crate::facts::api_objects;
use crate::facts::state::{Standing, State};
use crate::steps::nodes::taints;
use arcus_sdk::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// Kubernetes or Arcus sets the labels and taints that begin like this.
const OF_THE_CLUSTER: [&str; 6] = [
    "arcus/",
    "beta.kubernetes.io/",
    "kubernetes.io/",
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node.kubernetes.io/",
];

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub struct Marks {
    labels: BTreeMap<String, String>,
    /// The node joins with these, so that no pod comes before them.
    pub taints: Vec<String>,
    cordoned: bool,
}

impl Marks {
    /// `None`: the node does not join again, or has none.
    pub fn of(state: &State<'_>, node: &Node) -> Option<Self> {
        if let Known(Some(note)) = &state.machine(node).system.node_marks {
            return serde_json::from_str(&note.text()).ok();
        }
        let listed = state
            .entry(node)
            .filter(|_| state.standing(node) == Standing::Left)?;
        let is_own = |name: &str| !OF_THE_CLUSTER.iter().any(|it| name.starts_with(it));
        let mut marks = Self {
            labels: listed.labels.clone(),
            taints: listed.taints.clone(),
            cordoned: state.stays_closed(node),
        };
        // Other steps set those of the cluster file.
        marks
            .labels
            .retain(|name, _| is_own(name) && node.labels.iter().all(|it| it.0 != *name));
        marks
            .taints
            .retain(|it| is_own(it) && taints::recorded(listed).split(' ').all(|own| own != it));
        // An empty note, too, tells this machine from a new one, whose settings of containerd Arcus would replace.
        let has_own_runtime = state.machine(node).system.own_configuration().is_some();
        (marks != Self::default() || has_own_runtime).then_some(marks)
    }
}

/// Notes the marks on the node, where they survive an interruption.
pub fn save(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Option<Planned> {
    let note = file(paths::NODE_MARKS).content(json!(Marks::of(state, node)?).to_string());
    let saved = plan.file("save-marks", node, note).after(after);
    Some(saved.title(format!(
        "note the labels, taints and cordon of {}",
        node.name
    )))
}

pub fn restore(state: &State<'_>, node: &Node, joined: Option<&Planned>, plan: &mut Plan) {
    let Some(marks) = Marks::of(state, node) else {
        return;
    };
    let patch = json!({ "metadata": { "labels": marks.labels }, "spec": { "unschedulable": marks.cordoned } });
    let path = format!("{}/patch-{}.json", paths::FOLDER, node.name);
    let written = plan
        .file(
            "marks-patch",
            state.leader,
            file(&path).content(patch.to_string()),
        )
        .about(node);
    let argv = state
        .admin()
        .kubectl(&["patch", "node", &node.name, "--patch-file", &path]);
    let requests = [
        api_objects::node(node).on(state.leader),
        probe::content(paths::NODE_MARKS, 65_536).on(node),
    ];
    let left = state.after_leaving(node);
    let patched = plan
        .command("restore-marks", state.leader, argv)
        .until(requests, "it has them", 30)
        .about(node)
        .title(format!("give {} its labels and cordon again", node.name))
        .known(&left)
        .after(joined)
        .after([&written]);
    plan.absent("forget-marks", node, paths::NODE_MARKS)
        .known(&left)
        .after(joined)
        .after([&patched]);
}

/// Evaluates `restore-marks`.
pub fn are_restored(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (listed, note) = (api_objects::node_in(case)?, case.file(paths::NODE_MARKS)?);
    let marks = note
        .as_ref()
        .and_then(|it| serde_json::from_str(&it.text()).ok());
    let Marks {
        labels, cordoned, ..
    } = marks.unwrap_or_default();
    match (listed.cordoned || !cordoned) && labels.keys().all(|it| listed.labels.contains_key(it)) {
        true => met(),
        false => unmet("it lacks them"),
    }
}
