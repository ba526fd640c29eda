//! Gives kubelets serving certificates from the cluster's authority. Kubernetes approves no request for one by itself.

use crate::config::{Config, arguments, layout, paths};
use crate::facts::state::State;
use crate::facts::{answers, applied};
use crate::steps::shared::Prepared;
use arcus_kubernetes::api;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Exit codes of curl: the server has no certificate, or one of another authority.
pub const UNTRUSTED: [i32; 2] = [35, 60];

/// The program that approves the requests. `None`: the cluster needs none.
pub fn program(cluster: &Cluster<Config>) -> Option<FileSpec> {
    let line = |node: &&Node| format!("{} {}", node.name, node.address);
    let nodes = Vec::from_iter(layout::all(cluster).iter().map(line)).join("\n");
    let text = include_str!("approve.sh").replace("<nodes>", &nodes);
    (cluster.config.has_serving_certificates())
        .then(|| file(paths::APPROVE).content(text).mode(0o700))
}

/// Writes the program to all control planes.
pub fn prepare(cluster: &Cluster<Config>, prepared: &mut Prepared, plan: &mut Plan) {
    let Some(program) = program(cluster) else {
        return;
    };
    for node in layout::control_planes(cluster) {
        let own = prepared.entry(node.name.clone()).or_default();
        let written = plan.file("approver", node, program.clone()).after(&*own);
        own.push(written);
    }
}

/// Refuses nodes that would ask for other names than those of the cluster file. They would get no certificate.
pub fn problems(cluster: &Cluster<Config>, state: &State<'_>) -> Vec<Problem> {
    let of = |node: &&Node| {
        let listed = state.entry(node)?;
        let is_other = |it: &&String| ![&node.name, &node.address].contains(it);
        let other = listed.addresses.iter().find(is_other)?;
        let message = format!(
            "{} also has the address {other} in Kubernetes, for which Arcus approves no certificate",
            node.name
        );
        let help = format!(
            "start its kubelet with `--node-ip={}`; or write `kubelet: {{ {}: false }}`, which leaves out the check 1.2.5",
            node.address,
            arguments::SERVER_TLS_BOOTSTRAP
        );
        Some(
            problem("kubernetes.other-address", message)
                .on(node)
                .help(help),
        )
    };
    let nodes = layout::all(cluster);
    let nodes = nodes.iter().filter(|node| state.has_joined(node));
    let nodes = nodes.filter(|_| cluster.config.has_serving_certificates());
    nodes.filter_map(of).collect()
}

/// Approves the request of a kubelet that starts in the step `started`. Returns a step after both.
pub fn after(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    started: Planned,
    prepared: &Prepared,
    plan: &mut Plan,
) -> Planned {
    if !cluster.config.has_serving_certificates() {
        return started;
    }
    let approved = approve(state, node, prepared, plan).after([&started]);
    let approved = approved.known(&state.after_leaving(node));
    // An approval that is in sync would not wait for the start.
    plan.join("serves", node, [&started, &approved])
}

fn approve(state: &State<'_>, node: &Node, prepared: &Prepared, plan: &mut Plan) -> Planned {
    plan.job("approve", state.leader, [paths::APPROVE, &node.name])
        .until(
            [answers::connect_to_kubelet(node).on(node)],
            "the kubelet has a certificate of the cluster",
            10,
        )
        .about(node)
        .title(format!("approve the serving certificate of {}", node.name))
        .timeout_s(300)
        .after(&prepared[&state.leader.name])
}

/// Adds the steps for kubelets that wait for a certificate, and returns them. A change of settings has its own.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    prepared: &Prepared,
    plan: &mut Plan,
) -> Vec<Planned> {
    let waiting = layout::all(cluster)
        .into_iter()
        .filter(|it| waits(cluster, state, it));
    Vec::from_iter(waiting.map(|node| approve(state, node, prepared, plan)))
}

/// As [`plan`], in a repair. The timer would approve them within an hour.
pub fn repair(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    if let Some(program) = program(cluster)
        && layout::all(cluster)
            .iter()
            .any(|it| waits(cluster, state, it))
    {
        let written = vec![plan.file("approver", state.leader, program)];
        self::plan(
            cluster,
            state,
            &[(state.leader.name.clone(), written)].into(),
            plan,
        );
    }
}

fn waits(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) -> bool {
    let answer = state.machine(node).serving.as_ref();
    answer.is_some_and(|it| it.is_known_and(|it| UNTRUSTED.contains(&it.status)))
        && state.has_joined(node)
        && !applied::changes_kubelet(&cluster.config, state, node)
}

pub fn has_certificate(answer: &Output) -> Result<(), String> {
    match answer.status {
        0 => Ok(()),
        status if UNTRUSTED.contains(&status) => {
            Err("the kubelet has none, so `kubectl logs` and `exec` fail".into())
        }
        _ => Err(api::reason(answer)),
    }
}

/// Evaluates `approve`.
pub fn is_approved(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    Ok(has_certificate(case.get(0)?)?)
}
