//! Keeps the taints of nodes, and the label of control planes, as the cluster file has them.

use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::state::State;
use crate::steps::shared::{Prepared, reconfigure};
use arcus_kubernetes::api::{self, Listed};
use arcus_sdk::prelude::*;

const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
/// An annotation with the taints that Arcus has set. Those of others stay.
const RECORD: &str = "arcus-taints";

fn wanted(config: &Config, node: &Node) -> Vec<String> {
    match node.has_role(layout::WORKER) {
        true => config
            .taints
            .get(&node.name)
            .into_iter()
            .flatten()
            .map(|taint| taint.replace("=:", ":"))
            .collect(),
        false => vec![format!("{CONTROL_PLANE}:NoSchedule")],
    }
}

/// The taints that Arcus has set, with spaces.
pub fn recorded(listed: &Listed) -> &str {
    listed.annotations.get(RECORD).map_or("", String::as_str)
}

/// How a node differs.
fn difference(config: &Config, node: &Node, listed: Option<&Listed>) -> Option<String> {
    let Some(listed) = listed else {
        return Some(format!("the API does not list {}", node.name));
    };
    let wanted = wanted(config, node);
    let recorded = recorded(listed);
    let is_kept_free = listed
        .taints
        .contains(&format!("{CONTROL_PLANE}:NoSchedule"));
    let is_right = match node.has_role(layout::WORKER) {
        true => {
            !is_kept_free
                && recorded == wanted.join(" ")
                && wanted.iter().all(|taint| listed.taints.contains(taint))
        }
        // Before 1.24, this taint had another name.
        false => {
            is_kept_free
                || Version::supported(&config.version).is_ok_and(|version| version.minor < 24)
        }
    };
    let has_role = !layout::is_control_plane(node) || listed.labels.contains_key(CONTROL_PLANE);
    (!is_right || !has_role).then(|| format!("{} has other taints or roles", node.name))
}

/// Adds the steps after those in `joined`, if there are taints or something differs.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    joined: &[Planned],
    plan: &mut Plan,
) {
    let (config, nodes) = (&cluster.config, layout::all(cluster));
    let differs = |node: &&Node| {
        state.has_joined(node)
            && state.listed.known().is_some()
            && difference(config, node, state.entry(node)).is_some()
    };
    if config.taints.is_empty() && !nodes.iter().any(differs) {
        return;
    }
    let line = |node: &&Node| {
        let role = if layout::is_control_plane(node) {
            layout::CONTROL_PLANE
        } else {
            layout::WORKER
        };
        format!("{} {role} {}\n", node.name, wanted(config, node).join(" "))
    };
    let input = [("nodes", nodes.iter().map(line).collect())];
    let (job, written) =
        reconfigure::job("taints", state.leader, &input, prepared, |step| step, plan);
    job.until(
        [probe::list::<Listed>().on(state.leader)],
        "all nodes have their taints",
        30,
    )
    .title("set the taints and roles of nodes")
    .after(written.iter().chain(joined));
}

/// Evaluates `taints`.
pub fn are_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let nodes = api::nodes_of(case, 0)?;
    let mut all = layout::all(cluster).into_iter();
    all.find_map(|node| difference(&cluster.config, node, api::find(&nodes, &node.name)))
        .map_or(met(), unmet)
}
