//! Lost nodes: shows them in `arcus status`, and lets the operator declare that one is off.

use crate::config::Config;
use crate::state::{self, State};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, layout};
use arcus_sdk::prelude::*;

/// The operator's word that the machine is off. Kubernetes defines the key, and the agent follows it.
const TAINT: &str = "node.kubernetes.io/out-of-service=nodeshutdown:NoSchedule";
/// Time in seconds until the controller has noticed it.
const FENCED_S: u32 = 60;

pub fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
    let addon = Addon::find(cluster, None)?;
    let answers = cluster.ask_each([addon.leader], state::ask(addon));
    let Known(state) = State::of(answers.of(addon.leader), addon.leader) else {
        return Ok(Vec::new());
    };
    let lost = state.lost.iter();
    let lost = lost.map(|(node, lost)| problem("agent.node-lost", lost.describe(node)));
    Ok(lost.collect())
}

pub fn fence_node(
    cluster: &Cluster<Config>,
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let name = &node.name;
    if !layout::runs_pods(node) {
        let help = "only nodes with the role `control-plane` or `worker` are fenced";
        return Err(problem("agent.no-pods", format!("{name} runs no pods"))
            .help(help)
            .into());
    }
    let addon = Addon::find(cluster, Some(node))?;
    let leader = addon.leader;
    let answers = cluster.ask_each([leader], state::ask(addon));
    let state = match State::of(answers.of(leader), leader) {
        Known(state) => state,
        Unknown(problem) => return Err(vec![problem]),
    };
    if state.reports(node) && !state.lost.contains_key(name) {
        let message = format!("{name} still runs: its agent has reported in the last 20 s");
        let help = format!(
            "switch it off first; to move the pods of a running node, use `kubectl drain {name}`"
        );
        return Err(problem("agent.still-runs", message).help(help).into());
    }
    let mut requests = state::ask(addon);
    requests.push(addon.query("nodes"));
    let argv = addon.kubectl(&["taint", "--overwrite", "node", name, TAINT]);
    plan.command("declare-off", leader, argv)
        .until(
            requests.iter().map(|ask| ask.on(leader)),
            format!("{name} is fenced"),
            FENCED_S,
        )
        .about(node)
        .title(format!(
            "declare that {name} is off, and release its volumes"
        ))
        .disrupts(Disruption::Data);
    Ok(())
}

/// Evaluates `declare-off`.
pub fn is_declared_off(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (node, nodes) = (case.node()?, api::nodes_of(case, 2)?);
    let listed = api::find(&nodes, &node.name);
    if !listed.is_some_and(|listed| listed.taints.iter().any(|taint| taint == TAINT)) {
        return unmet("Kubernetes does not know that it is off");
    }
    match State::of_goal(case)?.lost.get(&node.name) {
        Some(lost) if lost.is_fenced() => met(),
        _ => unmet("no controller has fenced it yet"),
    }
}
