//! Spreads the name servers of Kubernetes over the control planes. kubeadm starts all of them on the first one, because
//! there is no other node yet. If that one fails, applications would find no service for more than five minutes.
//! Another restart gives them the nodes' new `resolv.conf`.

use crate::config::{Config, layout};
use crate::facts::api_objects::{self, Workload};
use crate::facts::node_report::NodeReport;
use crate::facts::state::{Standing, State};
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::pods::{self, Pod};
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;

/// Time in seconds until the new name servers have their nodes. Then the apply goes on without that.
const SPREAD_S: u32 = 45;
/// Time in seconds until no old name server is left.
const RESTART_S: u32 = 180;
const NOT_READY: &str = "node.kubernetes.io/not-ready";

/// Adds the step, if there is another control plane or an old name server. `system_pods.rs` waits until they are ready: as a part of
/// this goal, that would restart them whenever one is not. `joined`: the steps that add nodes. `after`: other steps
/// that can replace the name servers.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    joined: &[Planned],
    after: &[Planned],
    plan: &mut Plan,
) -> Option<Planned> {
    let planes = layout::control_planes(cluster);
    let mut outdated = layout::all(cluster);
    outdated.retain(|it| {
        state
            .report(it)
            .old_name_server()
            .is_ok_and(|it| it.is_some())
    });
    if planes.len() < 2 && outdated.is_empty() {
        return None;
    }
    let argv = state.admin().kubectl(&[
        "--namespace",
        "kube-system",
        "rollout",
        "restart",
        "deployment",
        "coredns",
    ]);
    let (nodes, joined) = match early_nodes(cluster, state) {
        Some(nodes) => (nodes, &[][..]),
        None => (planes, joined),
    };
    let requests = [
        api_objects::dns::<Workload>().on(state.leader),
        api_objects::dns::<Pod>().on(state.leader),
        probe::list::<Listed>().on(state.leader),
    ];
    // Such a node is drained before it joins again, which moves its name server.
    let none_has_left =
        (layout::all(cluster).iter()).all(|it| state.standing(it) != Standing::Left);
    let all_back = "the nodes have joined again";
    // The scheduler also avoids nodes with pods that are ending. So new ones could all get the one node without any.
    let settled = plan
        .wait(
            "name-servers",
            state.leader,
            requests.clone(),
            "no name servers are being replaced",
            SPREAD_S,
        )
        .needs(milestone::KUBERNETES_JOINED, nodes.clone())
        .after(joined)
        .after(after)
        .later_unless(none_has_left, all_back);
    let mut spread = plan
        .command("spread-name-servers", state.leader, argv.clone())
        .until(requests, "the name servers are on several nodes", SPREAD_S)
        .title("spread the name servers over the control planes")
        // The wait is skipped if it is in sync.
        .needs(milestone::KUBERNETES_JOINED, nodes.clone())
        .after([&settled])
        .later_unless(none_has_left, all_back);
    if !outdated.is_empty() {
        let reports = probe::query("node-report", []).on_each(outdated);
        let goal = "CoreDNS asks the name servers of its nodes";
        let restarted = plan
            .command("restart-name-servers", state.leader, argv)
            .until(reports, goal, RESTART_S)
            .title("restart CoreDNS, which asks an old name server")
            .needs(milestone::KUBERNETES_JOINED, nodes)
            .after([&settled]);
        // A step of a group is compared again at its turn, and the restart may have spread them.
        spread = spread.group("name-servers").after([&restarted]);
    }
    Some(spread)
}

/// Three nodes are enough for a restart to spread the name servers. So the restart need not wait for a new third
/// control plane, if there is a new worker. An old worker can have taints of others.
fn early_nodes<'a>(cluster: &'a Cluster<Config>, state: &State<'_>) -> Option<Vec<&'a Node>> {
    let is_new = |node: &&Node| state.standing(node) == Standing::Bare { replaced: false };
    let all = layout::all(cluster);
    // Any other node may be drained, which moves its name server.
    let only_grows = all
        .iter()
        .all(|node| is_new(node) || state.has_joined(node));
    let (planes, workers): (Vec<&Node>, Vec<&Node>) = all
        .into_iter()
        .partition(|node| layout::is_control_plane(node));
    match (&planes[..], workers.into_iter().find(is_new)) {
        ([first, second, .., last], Some(worker))
            if only_grows && is_new(last) && cluster.config.taints.is_empty() =>
        {
            Some(vec![first, second, worker])
        }
        _ => None,
    }
}

/// The wanted number of name servers.
pub fn replicas(deployments: &[Workload]) -> usize {
    deployments.first().map_or(0, |it| it.replicas)
}

/// Evaluates `name-servers`.
pub fn have_settled(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (wanted, pods) = (replicas(&case.objects()?), case.objects::<Pod>()?);
    // A node that has just become Ready keeps its taint for some seconds, and would get no name server.
    let mut open = case.objects::<Listed>()?;
    open.retain(|it| cluster.node(&it.name).is_some() && !is_closed(it));
    let is_ready = |node: &&Listed| !node.taints.iter().any(|it| it.contains(NOT_READY));
    let has_nodes = open.iter().filter(is_ready).count() >= open.len().min(3);
    match has_nodes && pods.iter().all(|it| !it.is_deleted) && pods::active(pods).len() <= wanted {
        true => met(),
        false => are_spread(cluster, case),
    }
}

/// Whether the scheduler gives the node no name server, and will not in a moment. `PreferNoSchedule` outweighs their spreading.
fn is_closed(node: &Listed) -> bool {
    let harmless = ["node-role.kubernetes.io/", NOT_READY, "CriticalAddonsOnly"];
    node.cordoned
        || node
            .taints
            .iter()
            .any(|taint| !harmless.iter().any(|it| taint.contains(it)))
}

/// Evaluates `restart-name-servers`.
pub fn are_current(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for (node, report) in case.answers::<Output>(|_| true) {
        if let Some(old) = NodeReport::of(report?).old_name_server()? {
            return unmet(format!("CoreDNS on {node} asks {old}"));
        }
    }
    met()
}

/// For `verify`. `None`: there is one control plane, or one name server.
pub fn finding(cluster: &Cluster<Config>, pods: Vec<Pod>) -> Option<Finding> {
    let mut pods = pods::active(pods);
    pods.retain(|it| it.name.starts_with("coredns-") && it.is_ready);
    let [first, _, ..] = &pods[..] else {
        return None;
    };
    let finding = match pods.iter().all(|it| it.node == first.node) {
        true => warned(format!("all run on {}, so its loss stops DNS", first.node)).help(format!(
            "run `kubectl -n kube-system delete pod {}`; the new pod prefers another node",
            first.name
        )),
        false => passed("the loss of one node leaves a name server"),
    };
    (layout::control_planes(cluster).len() > 1).then_some(finding)
}

/// Evaluates `spread-name-servers`.
pub fn are_spread(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (wanted, pods) = (replicas(&case.objects()?), pods::active(case.objects()?));
    if wanted < 2 || layout::control_planes(cluster).len() < 2 {
        // None or one is the operator's decision.
        return met();
    }
    // With two open nodes, a restart moves all name servers to the other one. `verify` warns.
    let listed = case.objects::<Listed>()?;
    let closed = listed
        .iter()
        .filter(|it| cluster.node(&it.name).is_some() && is_closed(it))
        .count();
    if closed > 0 && layout::all(cluster).len() < closed + 3 {
        return met();
    }
    // An old pod runs until its successor is ready.
    if pods.len() > wanted {
        return unmet("the name servers are being replaced");
    }
    let mut nodes = Vec::from_iter(pods.iter().map(|it| &it.node).filter(|it| !it.is_empty()));
    nodes.dedup();
    match nodes.as_slice() {
        [] => unmet("the name servers wait for a node"),
        [node] => unmet(format!("all name servers run on {node}")),
        _ => met(),
    }
}
