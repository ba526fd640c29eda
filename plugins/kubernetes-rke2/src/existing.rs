//! Compares the cluster file with a cluster that runs: whether its machines belong together, and whether it can get these
//! settings and this release.

use crate::config::Config;
use crate::release::Release;
use crate::settings;
use crate::state::State;
use arcus_kubernetes::api::Listed;
use arcus_kubernetes::{budgets, layout, mark};
use arcus_sdk::prelude::*;
use serde_json::Value;

/// Settings that a cluster keeps forever, or that must be the same on all servers, with RKE2's defaults.
const FIXED: [(&str, &str); 8] = [
    ("cluster-cidr", "10.42.0.0/16"),
    ("service-cidr", "10.43.0.0/16"),
    ("cni", "canal"),
    ("cluster-dns", ""),
    ("cluster-domain", "cluster.local"),
    ("disable-cloud-controller", "false"),
    ("disable-kube-proxy", "false"),
    ("egress-selector-mode", "agent"),
];
/// Arguments of the API server that say where its objects are, and how it reads them.
const FIXED_OF_API: [&str; 3] = ["encryption-provider-config", "etcd-prefix", "etcd-servers"];
const API_ARGUMENTS: &str = "kube-apiserver-arg";
/// Annotation of a node with the arguments of its service.
const ARGUMENTS: &str = "rke2.io/node-args";
const INGRESS: &str = "ingress-controller";

/// Reasons why nothing can be planned. Empty: none.
pub fn problems(cluster: &Cluster<Config>, release: Release, state: &State<'_>) -> Vec<Problem> {
    let nodes = layout::all(cluster);
    let mut found: Vec<Problem> = nodes
        .iter()
        .filter_map(|node| wrong_machine(cluster, state, node))
        .collect();
    // Only servers that belong to this cluster can tell its settings.
    if found.is_empty() && state.exists() {
        found.extend(changed(cluster, state));
        found.extend(wrong_release(cluster, release, state));
        // A node that is half-way must open again: its pods may be what a budget lacks.
        let is_closed = nodes.iter().any(|node| state.is_closed(node));
        if !is_closed && nodes.iter().any(|node| state.is_old(node, release)) {
            found.extend(budgets::blocking(cluster, state.leader));
        }
    }
    found
}

/// Refuses machines of other clusters, with another name or address, or with another role.
fn wrong_machine(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) -> Option<Problem> {
    let machine = state.machine(node);
    let name = &node.name;
    let is_active = |unit: &Option<ServiceFact>| unit.as_ref().is_some_and(|unit| unit.active);
    if machine.other_unit.is_known_and(is_active) {
        let message = format!("RKE2 runs on {name} in another role");
        return Some(problem("kubernetes.role", message).on(node).help(format!(
            "change its roles back, run `arcus node remove {name}`, and add it again"
        )));
    }
    if machine.kubelet.is_known_and(is_active) && !state.has_started(node) {
        let message = format!(
            "another Kubernetes runs on {name}, and RKE2 would start a second, empty cluster"
        );
        let help = "write `use: kubeadm` or `use: existing`, or use another machine";
        return Some(problem("kubernetes.foreign", message).on(node).help(help));
    }
    let is_foreign = mark::is_foreign(cluster, &machine.mark);
    if !is_foreign && !state.is_adopted(node) {
        // Under a new name, RKE2 would register a second node and leave the first.
        let is_renamed = state.has_started(node) && state.entry(node).is_none();
        let mut entries = state.listed.known()?.iter();
        let old = entries.find(|entry| is_renamed && entry.addresses.contains(&node.address))?;
        return Some(other_name(node, old));
    }
    let nodes = match &state.listed {
        _ if is_foreign || !state.exists() => &[][..],
        Known(nodes) => nodes.as_slice(),
        Unknown(problem) => return Some(problem.clone()),
    };
    let has_address = |entry: &&Listed| entry.addresses.contains(&node.address);
    match nodes.iter().find(has_address) {
        Some(entry) if entry.name == *name => None,
        Some(entry) => Some(other_name(node, entry)),
        None => {
            let message =
                format!("{name} already has a Kubernetes that does not belong to this cluster");
            Some(problem("kubernetes.foreign", message).on(node).help(
                "use another machine, or delete that Kubernetes with `rke2-uninstall.sh`; if it belongs to this cluster, write the address that `kubectl get nodes -o wide` shows",
            ))
        }
    }
}

fn other_name(node: &Node, entry: &Listed) -> Problem {
    let message = format!("Kubernetes knows {} as {}", node.name, entry.name);
    let help = format!("write `name: {}` in the cluster file", entry.name);
    problem("kubernetes.name", message).on(node).help(help)
}

/// The values of an argument with which RKE2 runs on this node, separated by commas.
fn argument(entry: &Listed, key: &str) -> Option<String> {
    let arguments = entry.annotations.get(ARGUMENTS)?;
    let arguments: Vec<String> = serde_json::from_str(arguments).ok()?;
    let option = format!("--{key}");
    let values = arguments
        .iter()
        .enumerate()
        .filter(|(_, own)| **own == option);
    let values = values.map(|(place, _)| match arguments.get(place + 1) {
        Some(value) if !value.starts_with("--") => value.as_str(),
        _ => "true",
    });
    let values: Vec<&str> = values.collect();
    (!values.is_empty()).then(|| values.join(","))
}

/// A setting as [`argument`] returns it.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(list) => list.iter().map(plain).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

/// Settings of the cluster file that differ from those of the running servers.
fn changed(cluster: &Cluster<Config>, state: &State<'_>) -> Vec<Problem> {
    let entry = state.entry(state.leader);
    let Some(entry) = entry.filter(|entry| entry.annotations.contains_key(ARGUMENTS)) else {
        return Vec::new();
    };
    let wanted = settings::of(cluster, state.endpoint, state.leader);
    let mut found = Vec::new();
    for (key, default) in FIXED {
        let old = argument(entry, key).unwrap_or_else(|| default.into());
        let new = wanted.get(key).map_or_else(|| default.into(), plain);
        if old == new {
            continue;
        }
        let (pointer, line) = match key {
            "cluster-cidr" => ("/pods", format!("pods: {old}")),
            "service-cidr" => ("/services", format!("services: {old}")),
            "cni" => ("/cni", format!("cni: {old}")),
            _ => ("/settings", format!("settings: {{ {key}: {old} }}")),
        };
        let message =
            format!("the cluster runs with `{key}: {old}`, which cannot change to `{new}`");
        let help = format!("write `{line}`");
        found.push(problem("kubernetes.fixed", message).at(pointer).help(help));
    }
    found.extend(other_data(cluster, state, entry));
    let is_chosen = cluster.config.settings.contains_key(INGRESS);
    if state.is_adopted(state.leader) && !is_chosen {
        let disabled = argument(entry, "disable").unwrap_or_default();
        let ingress = argument(entry, INGRESS);
        if ingress.as_deref() != Some("none") && !disabled.contains("ingress") {
            let message = "Arcus would remove the cluster's ingress controller, because platforms need ports 80 and 443";
            found.push(problem("kubernetes.ingress", message).at("/settings").help(
                "to keep it, write `settings: { ingress-controller: ingress-nginx }`, or `traefik`; to remove it, write `none`",
            ));
        }
    }
    found
}

/// Refuses arguments with which the API server would no longer find or read its objects.
fn other_data(cluster: &Cluster<Config>, state: &State<'_>, entry: &Listed) -> Option<Problem> {
    let given = |key: &str| cluster.config.settings.get(key).map(plain);
    let (replaced, added) = (given(API_ARGUMENTS), given(&format!("{API_ARGUMENTS}+")));
    let running = argument(entry, API_ARGUMENTS).unwrap_or_default();
    // Those in the operator's own file stay, unless the cluster file replaces the list.
    let written = state.machine(state.leader).settings.known()?;
    let written = written.as_ref().map(FileText::text).unwrap_or_default();
    let value = |list: &str, name: &str| {
        let mut all = list.rsplit(',').map(|it| it.trim_start_matches("--"));
        all.find(|it| it.split('=').next() == Some(name))
            .map(str::to_owned)
    };
    FIXED_OF_API.iter().find_map(|name| {
        let old = value(&running, name);
        let is_kept = replaced.is_none() && !written.contains(name);
        let mut wanted = added.iter().chain(&replaced);
        let new = wanted.find_map(|it| value(it, name));
        let new = new.or_else(|| old.clone().filter(|_| is_kept));
        let help = match &old {
            _ if old == new => return None,
            Some(old) => format!("write `{old}` in `{API_ARGUMENTS}`"),
            None => format!("remove `{name}` from `{API_ARGUMENTS}`"),
        };
        let message =
            format!("`{name}` of the API server cannot change: the cluster would lose its objects");
        Some(
            problem("kubernetes.fixed", message)
                .at("/settings")
                .help(help),
        )
    })
}

/// Refuses releases that the cluster cannot get now.
fn wrong_release(
    cluster: &Cluster<Config>,
    release: Release,
    state: &State<'_>,
) -> Option<Problem> {
    let nodes = layout::all(cluster);
    let own = |node: &&Node| Release::parse(&state.entry(node)?.version);
    let newest = nodes.iter().filter_map(own).max()?;
    let oldest = nodes.iter().filter_map(own).min()?;
    let refused = |code: &str, message: String, help: String| {
        Some(problem(code, message).at("/version").help(help))
    };
    if release < newest {
        return refused(
            "kubernetes.downgrade",
            format!("the cluster runs RKE2 {newest}, and cannot go back to {release}"),
            format!("write `version: {newest}`"),
        );
    }
    if release.minor > oldest.minor + 1 {
        let next = oldest.minor + 1;
        return refused(
            "kubernetes.skipped",
            format!("the cluster runs RKE2 {oldest}, and cannot skip 1.{next}"),
            format!("upgrade to 1.{next} first"),
        );
    }
    let is_ready =
        |node: &&Node| state.has_started(node) && own(node).is_some() && !state.is_adopted(node);
    let node = nodes.iter().find(|node| !is_ready(node))?;
    if release == oldest {
        return None;
    }
    let message = format!(
        "{} does not belong to the cluster yet, so RKE2 cannot be upgraded",
        node.name
    );
    refused(
        "kubernetes.upgrade-waits",
        message,
        format!("write `version: {oldest}`, and run `arcus apply` first"),
    )
    .map(|problem| problem.on(node))
}
