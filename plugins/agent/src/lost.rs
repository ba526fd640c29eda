//! Lost nodes: shows them in `arcus status`, and lets the operator declare that one is off.

use crate::config::Config;
use crate::state::State;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, layout};
use arcus_sdk::prelude::*;

/// The operator's word that the machine is off. Kubernetes defines the key, and the agent follows it.
pub const TAINT: &str = "node.kubernetes.io/out-of-service=nodeshutdown:NoSchedule";
/// Time in seconds until the controller has noticed it.
const FENCED_S: u32 = 60;

pub fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
    let Known(state) = look(cluster, Addon::find(cluster, None)?) else {
        return Ok(Vec::new());
    };
    let lost = state.lost.iter().filter(|(_, lost)| !lost.is_over());
    Ok(lost
        .map(|(node, lost)| {
            problem("agent.node-lost", crate::state::describe(node, lost)).on(node.as_str())
        })
        .collect())
}

pub fn look(cluster: &Cluster<Config>, addon: Addon<'_>) -> Observed<State> {
    cluster.ask_node(addon.leader, State::ask())
}

/// Without its node, Kubernetes would replace the pods that wait for a fence.
pub fn check_removal(cluster: &Cluster<Config>, node: &Node) -> Result<(), Problem> {
    let name = &node.name;
    // The plugin for Kubernetes says why its last control plane must stay.
    let Ok(addon) = Addon::find(cluster, Some(node)) else {
        return Ok(());
    };
    if !look(cluster, addon)
        .or_problem()?
        .lost
        .get(name)
        .is_some_and(|it| it.blocks_pods)
    {
        return Ok(());
    }
    let message = format!("{name} is lost, and its pods may still write to their volumes");
    let help = format!(
        "switch it off; then, with its line in the cluster file, run `arcus node fence {name}`"
    );
    Err(problem("agent.not-fenced", message).on(node).help(help))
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
    let state = look(cluster, addon).or_problem()?;
    if state.reports(node) && state.lost.get(name).is_none_or(|it| it.without_storage) {
        let message = format!("{name} still runs: its agent has reported in the last 20 s");
        let help = format!(
            "switch it off first; to move the pods of a running node, use `kubectl drain {name}`"
        );
        return Err(problem("agent.still-runs", message).help(help).into());
    }
    let mut requests = State::requests(leader);
    requests.push(probe::list::<api::Listed>().on(leader));
    let argv = addon.kubectl(&["taint", "--overwrite", "node", name, TAINT]);
    plan.command("declare-off", leader, argv)
        .until(requests, format!("{name} is fenced"), FENCED_S)
        .about(node)
        .title(format!(
            "declare that {name} is off, and release its volumes"
        ))
        .disrupts(Disruption::Data);
    Ok(())
}

/// Evaluates `declare-off`.
pub fn is_declared_off(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (node, nodes) = (case.node()?, case.objects()?);
    let listed = api::find(&nodes, &node.name);
    if !listed.is_some_and(|listed| listed.taints.iter().any(|taint| taint == TAINT)) {
        return unmet("Kubernetes does not know that it is off");
    }
    match State::of_goal(case)?.lost.get(&node.name) {
        Some(lost) if lost.is_fenced() => met(),
        _ => unmet("no controller has fenced it yet"),
    }
}
