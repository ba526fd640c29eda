//! Adds nodes to the cluster: control planes one at a time, and workers in parallel.

use crate::config::version::Version;
use crate::config::{Config, layout, paths};
use crate::facts::state::{Standing, State};
use crate::facts::{answers, api_objects, etcd};
use crate::steps::components::change_endpoint::Change;
use crate::steps::keys::{encryption, serving};
use crate::steps::machine::images;
use crate::steps::nodes::marks::{self, Marks};
use crate::steps::nodes::{invitation, rejoin};
use crate::steps::shared::{Prepared, kubeadm_config, membership};
use arcus_kubernetes::local_volumes::LocalVolumes;
use arcus_kubernetes::{job, objects};
use arcus_sdk::prelude::*;
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// Time limit of `kubeadm join` in seconds. It downloads container images.
const JOIN_S: u32 = 1200;
/// Time in seconds until a new member of etcd is healthy.
const MEMBER_S: u32 = 300;

/// The standing of a node. The founder needs no `kubeadm join`.
pub fn standing(state: &State<'_>, node: &Node) -> Standing {
    match state.founder() {
        Some(founder) if founder.name == node.name => Standing::Joined,
        _ => state.standing(node),
    }
}

pub fn adds_control_plane(cluster: &Cluster<Config>, state: &State<'_>) -> bool {
    let mut planes = layout::control_planes(cluster).into_iter();
    planes.any(|node| standing(state, node) != Standing::Joined)
}

/// Adds the steps after `created` and the change of the address. Returns the last step of each node that joins.
pub fn plan<'a>(
    cluster: &'a Cluster<Config>,
    version: Version,
    state: &State<'_>,
    prepared: &Prepared,
    created: Option<&Planned>,
    address: &Change,
    plan: &mut Plan,
) -> BTreeMap<&'a str, Planned> {
    let (planes, workers): (Vec<_>, Vec<_>) = layout::all(cluster)
        .into_iter()
        .map(|node| (node, standing(state, node)))
        .filter(|(_, standing)| *standing != Standing::Joined)
        .partition(|(node, _)| layout::is_control_plane(node));
    let mut gate: Vec<Planned> = created.into_iter().chain(&address.done).cloned().collect();
    let has_planes = !planes.is_empty();
    if has_planes || !workers.is_empty() {
        gate = invitation::invite(cluster, version, state, has_planes, &gate, plan);
    }
    let local = LazyCell::new(|| LocalVolumes::read(cluster, state.admin()));
    let join = |node: &Node, standing: &Standing, gate: &[Planned], plan: &mut Plan| {
        let mut before = prepared[&node.name].clone();
        before.extend(gate.iter().cloned());
        if *standing == (Standing::Bare { replaced: true }) {
            local.warn_of_loss(node, plan);
        }
        let before = rejoin::leave(cluster, state, node, standing, &before, plan);
        let joined = join(cluster, version, state, node, &before, plan);
        serving::after(cluster, state, node, joined, prepared, plan)
    };
    let (invited, mut joined) = (gate.clone(), BTreeMap::new());
    for (node, standing) in &planes {
        let own = &prepared[&node.name];
        images::download(cluster, state, node, version, version, own, plan);
        let last = join(node, standing, &gate, plan);
        let member = membership::wait(state.leader, node, MEMBER_S, plan).after([&last]);
        if *standing != Standing::Unknown {
            // The next control plane joins after this one.
            gate.push(member.clone());
        }
        gate.extend(rejoin::returned(state, node, standing, &member, plan));
        joined.insert(node.name.as_str(), member);
    }
    for (node, standing) in &workers {
        // A new worker needs only the API. One that leaves first waits until the control planes are back.
        let is_new = *standing == Standing::Bare { replaced: false };
        let gate = if is_new { &invited } else { &gate };
        joined.insert(&node.name, join(node, standing, gate, plan));
    }
    for node in layout::all(cluster) {
        marks::restore(state, node, joined.get(node.name.as_str()), plan);
    }
    let settled = objects::settled(state.returning(cluster));
    invitation::revoke(state, &joined, created, &settled, plan);
    joined
}

fn join(
    cluster: &Cluster<Config>,
    version: Version,
    state: &State<'_>,
    node: &Node,
    before: &[Planned],
    plan: &mut Plan,
) -> Planned {
    let authority = file(paths::DISCOVERY_CA).from_node(state.leader, paths::CA);
    let authority = plan
        .file("authority", node, authority)
        .title("copy the certificate of the cluster's authority")
        .after(before);
    let discovery = file(paths::DISCOVERY).content(kubeadm_config::discovery(state.endpoint));
    let discovery = plan
        .file("discovery", node, discovery)
        .title("write the address of the API")
        .after(before);
    let settings = file(paths::CONFIG)
        .content(kubeadm_config::join(
            cluster,
            version,
            node,
            state.report(node),
            &Marks::of(state, node).unwrap_or_default().taints,
        ))
        .mode(0o600);
    let settings = plan
        .file("configure", node, settings)
        .title("write the settings for `kubeadm join`")
        .after(before);
    let needs_key = layout::is_control_plane(node) && state.encrypts();
    let key = needs_key.then(|| encryption::copy(state, node, before, plan));
    let mut argv = vec!["kubeadm", "join", "--config", paths::CONFIG];
    if kubeadm_config::ignores_all(&cluster.config) {
        argv.extend(["--ignore-preflight-errors", "all"]);
    }
    let what = match layout::is_control_plane(node) {
        true => "control plane",
        false => "worker",
    };
    let mut requests = vec![
        probe::file(paths::KUBELET).on(node),
        answers::job("join", node).on(node),
        api_objects::node(node).on(state.leader),
    ];
    if layout::is_control_plane(node) {
        requests.push(probe::query("etcd-members", []).on(state.leader));
    }
    let job = plan
        .job("join", node, argv)
        .until(requests, format!("the API lists {}", node.name), 60)
        .title(format!("add {} as {what}", node.name))
        .timeout_s(JOIN_S)
        .after([&authority, &discovery, &settings])
        .after(&key);
    match state.exists() {
        // Without an answer of the API, nothing can join.
        true => job.known(&state.listed),
        false => job,
    }
}

/// Evaluates `join`.
pub fn has_joined(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let node = case.node()?;
    let job = case.job()?.as_ref();
    if let Some(running) = job.filter(|job| job.running) {
        return unmet(job::progress("kubeadm", running));
    }
    if let Some(failed) = job.filter(|job| job.status != Some(0)) {
        return unmet(job::failure("kubeadm join", failed));
    }
    if case.file(paths::KUBELET)?.is_none() {
        return unmet(format!("{} has not joined yet", node.name));
    }
    api_objects::node_in(case)?;
    // It can have joined before, and etcd has lost it since.
    if layout::is_control_plane(node)
        && etcd::find(&etcd::members_of(case)?, &node.address).is_none()
    {
        return unmet(format!("etcd has no member on {}", node.name));
    }
    met()
}
