//! Moves the clients of the API to another address, while it answers at both: a cluster with one control plane gets a
//! virtual address later.
//!
//! Since 1.33, kubeadm also lets the kubelet of a control plane use only its own API server. The node would count as lost
//! whenever that server is down, so these kubelets get the common address, too.

use crate::config::layout::{self, Endpoint};
use crate::config::version::Version;
use crate::config::{Config, paths};
use crate::facts::installed::Installed;
use crate::facts::state::{Standing, State};
use crate::steps::shared::{Prepared, kubeadm_config, obstacles};
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

const PROGRAM: &str = include_str!("change_endpoint.sh");
/// Time in seconds until the API server uses a new certificate. It reads the file at least once a minute.
const RELOAD_S: u32 = 150;
/// Time in seconds until the API answers at the new address.
const REACH_S: u32 = 60;

/// The steps that later ones wait for.
#[derive(Default)]
pub struct Change {
    /// The cluster has the new address, so control planes can join.
    pub done: Vec<Planned>,
    /// By node: its kubelet needs a restart, because its kubeconfig changes.
    pub kubelets: BTreeMap<String, Planned>,
    /// Those of them that only leave their own API server. Nothing is urgent about that.
    pub leaving: Vec<Planned>,
}

/// Whether clients that use this server, a host with or without a port, can stay there.
fn is_current(cluster: &Cluster<Config>, endpoint: Endpoint<'_>, server: &str) -> bool {
    let host = layout::host_of(server);
    // A name of the operator stays, because it can point to the new address.
    host == endpoint.address || cluster.config.names.iter().any(|name| name == host)
}

/// Whether the kubelets of the control planes get the common address now. Not during an upgrade: no kubelet may be newer
/// than its API server. Announces the steps of a later round.
pub fn shares_api(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    is_upgrading: bool,
    plan: &mut Plan,
) -> bool {
    let mut planes = layout::control_planes(cluster);
    if planes.len() == 1 || state.is_restoring() {
        return false;
    }
    planes.retain(|it| state.answers(it));
    let is_settled = !is_upgrading && planes.iter().all(|it| state.has_joined(it));
    for node in planes.iter().filter(|_| !is_settled && version.minor >= 33) {
        let is_planned = wrong_files(cluster, state, node, false)
            .iter()
            .any(|it| it.0 == paths::KUBELET);
        if !(is_planned && state.has_joined(node)) {
            plan.deferred(
                "point-kubelet",
                node,
                "kubeadm has written kubelet.conf",
                &["file"],
            )
            .title("point kubelet.conf to the common address of the API");
        }
    }
    is_settled
}

/// Adds the steps. None: the cluster has this address, or does not need one. `shares`: see [`shares_api`].
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    shares: bool,
    prepared: &Prepared,
    plan: &mut Plan,
) -> Change {
    let endpoint = state.endpoint;
    let Some(milestone) = endpoint.milestone else {
        return Change::default();
    };
    let joined = |node: &&Node| state.standing(node) == Standing::Joined;
    let mut certified = Vec::new();
    let Some(installed) = installed(cluster, state) else {
        return Change::default();
    };
    let old = Some(&installed).filter(|old| !is_current(cluster, endpoint, &old.endpoint));
    if let Some(old) = old {
        if let Some(node) = layout::all(cluster)
            .into_iter()
            .find(|it| !state.answers(it))
        {
            plan.problem(obstacles::needs_node(node, "a new address of the API"));
        }
        plan.warn(explanation(old, endpoint));
        let planes = layout::control_planes(cluster).into_iter().filter(joined);
        certified = planes
            .map(|node| certificate(cluster, old, endpoint, node, &prepared[&node.name], plan))
            .collect();
    }
    let mut change = Change::default();
    for node in layout::all(cluster).into_iter().filter(joined) {
        let files = wrong_files(cluster, state, node, shares);
        let only_leaves = wrong_files(cluster, state, node, false).is_empty();
        let host = common_host(cluster, state, node);
        let leads = old.is_some() && node.name == state.leader.name;
        if files.is_empty() && !leads {
            continue;
        }
        let reached = plan
            .wait(
                "reach",
                node,
                [probe::query("endpoint", [url(&host).as_str()]).on(node)],
                &format!("{} reaches the API at {host}", node.name),
                REACH_S,
            )
            .needs_anywhere(milestone)
            .after(&prepared[&node.name])
            .after(&certified);
        for (path, line) in files {
            let name = path.rsplit('/').next().unwrap_or_default();
            let verb = format!("point-{}", name.trim_end_matches(".conf"));
            let is_kubelet = path == paths::KUBELET;
            let mut changed = file(path).line("server").content(line);
            if is_kubelet {
                // The copy shows later that this kubelet may need a restart.
                changed = changed.keep_original();
            }
            let changed = plan.file(&verb, node, changed).after([&reached]);
            let changed = if only_leaves {
                change.leaving.push(changed.clone());
                changed.title(format!("point {name} to the common address of the API"))
            } else {
                // A step of another plugin that waits for the old address would keep this one from running.
                changed
                    .title(format!("point {name} to the new address of the API"))
                    .provides(milestone::KUBERNETES_JOINED)
            };
            if is_kubelet {
                change.kubelets.insert(node.name.clone(), changed);
            }
        }
        if leads {
            change.done.push(settings(endpoint, node, &reached, plan));
        }
    }
    change
}

/// The settings of the cluster. If the gateways have already given up the old address, only the leader's own API has them.
fn installed(cluster: &Cluster<Config>, state: &State<'_>) -> Option<Installed> {
    let leader = state.leader;
    if state.installed.known().is_some() || wrong_files(cluster, state, leader, false).is_empty() {
        return state.installed.known().cloned();
    }
    let own = cluster.ask_node(leader, Installed::ask().local(layout::PORT));
    Installed::seen(&own, leader).or_problem().ok()
}

/// What the operator must know before this change.
fn explanation(old: &Installed, endpoint: Endpoint<'_>) -> Problem {
    let old = match layout::host_of(&old.endpoint) {
        "" => "the address of its control plane",
        host => host,
    };
    let message = format!(
        "the API moves from {old} to {}; its certificate is valid for both",
        endpoint.address
    );
    problem("kubernetes.new-endpoint", message).help(
        "change the server in kubeconfig files on other machines: `arcus kubeconfig` gives you a new one",
    )
}

/// Makes the certificate of this control plane valid for the new address.
fn certificate(
    cluster: &Cluster<Config>,
    old: &Installed,
    endpoint: Endpoint<'_>,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let program = file(paths::CHANGE_ENDPOINT).content(PROGRAM).mode(0o700);
    let program = plan.file("endpoint-program", node, program).after(before);
    let text = kubeadm_config::changed_endpoint(cluster, old, endpoint, node);
    let settings = plan
        .file("endpoint", node, file(paths::ENDPOINT).content(text))
        .title("write the settings of the cluster with the new address")
        .after(before);
    plan.job("certify", node, [paths::CHANGE_ENDPOINT, "certificate"])
        .until(
            [probe::query("certified", [url(endpoint.address).as_str()]).on(node)],
            format!("its certificate is valid for {}", endpoint.address),
            RELOAD_S,
        )
        .title(format!(
            "add {} to the certificate of the API",
            endpoint.address
        ))
        .timeout_s(120)
        .after([&program, &settings])
}

/// Tells everybody who reads the address from the cluster: kube-proxy, new nodes and kubeadm.
fn settings(endpoint: Endpoint<'_>, leader: &Node, reached: &Planned, plan: &mut Plan) -> Planned {
    plan.job("announce", leader, [paths::CHANGE_ENDPOINT, "settings"])
        .until(
            [Installed::ask().on(leader)],
            format!("the cluster has the address {}", endpoint.address),
            30,
        )
        .title(format!(
            "point kube-proxy and new nodes to {}",
            endpoint.address
        ))
        .timeout_s(300)
        .after([reached])
}

/// The address, or the operator's name for it that the administrator's kubeconfig on this node has.
fn common_host(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) -> String {
    let text = state
        .machine(node)
        .servers
        .known()
        .map(OutputText::text)
        .unwrap_or_default();
    let mut lines = text.lines().filter(|it| it.starts_with(paths::ADMINS[0]));
    let server = lines.find_map(|it| Some(it.split_once("https://")?.1));
    let server = server.filter(|it| is_current(cluster, state.endpoint, it));
    server
        .map_or(state.endpoint.address, layout::host_of)
        .into()
}

/// Kubeconfig files on this node with an old address: path, and the line that they need.
fn wrong_files(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    node: &Node,
    shares: bool,
) -> Vec<(&'static str, String)> {
    let Known(servers) = &state.machine(node).servers else {
        return Vec::new();
    };
    let is_plane = layout::is_control_plane(node);
    let (text, common) = (servers.text(), common_host(cluster, state, node));
    let wrong = text.lines().filter_map(|found| {
        let (path, line) = found.split_once(':')?;
        let (indent, server) = line.split_once("server: https://")?;
        let path = paths::KUBECONFIGS.into_iter().find(|own| *own == path)?;
        // Control planes can use their own API, but administrators copy their files to other machines.
        let may_be_own =
            is_plane && !paths::ADMINS.contains(&path) && !(shares && path == paths::KUBELET);
        let is_right = is_current(cluster, state.endpoint, server)
            || may_be_own && layout::host_of(server) == node.address;
        let host = match may_be_own {
            true => &node.address,
            false => &common,
        };
        let line = format!("{indent}server: {}\n", layout::server(host));
        (!is_right).then_some((path, line))
    });
    wrong.collect()
}

/// Answers as soon as the API does.
fn url(address: &str) -> String {
    format!("{}/readyz", layout::server(address))
}

/// Evaluates `certify` and `reach`.
pub fn is_valid(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let answer = case.get::<Output>(0)?;
    match answer.status {
        0 => met(),
        _ => unmet(api::reason(answer)),
    }
}

/// Evaluates `announce`.
pub fn is_announced(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let endpoint = Endpoint::of(cluster)?;
    let installed = Installed::of(case)?;
    match is_current(cluster, endpoint, &installed.endpoint) {
        true => met(),
        false => unmet(format!(
            "the cluster has the address {}",
            installed.endpoint
        )),
    }
}
