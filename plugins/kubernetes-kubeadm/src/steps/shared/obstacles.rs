//! Finds what would stop an apply half-way, or lose something, before the first change.

use crate::config::{Config, layout, paths};
use crate::facts::parts::{PARTS, Parts};
use crate::facts::state::{Standing, State};
use crate::facts::{applied, etcd};
use arcus_kubernetes::{api, budgets};
use arcus_sdk::prelude::*;

/// Refuses `work`, such as `an upgrade`, because this node does not answer. The problem is not that node's: it stops the whole plan.
pub fn needs_node(node: &Node, work: &str) -> Problem {
    let name = &node.name;
    problem(
        "kubernetes.needs-node",
        format!("{work} needs all nodes, but {name} does not answer"),
    )
    .help(format!(
        "take the change out of the cluster file until {name} is back"
    ))
}

/// Refuses the change of a setting that is fixed when the cluster is created.
pub fn fixed(what: &str, old: &str, new: &str) -> Problem {
    let message = format!("{what} is {old}, and cannot become {new}");
    problem("kubernetes.fixed", message).help(format!("change it back to {old}"))
}

/// A machine that needs its name or address written, but is another node. This needs no API.
pub fn other_name(state: &State<'_>, node: &Node) -> Option<Problem> {
    let (report, Node { name, address, .. }) = (state.report(node), node);
    state.old_address(node).or(report.named_after.evidence())?;
    let real = report.node_name().filter(|it| it != name)?;
    let message =
        format!("the machine at {address} is {real} in Kubernetes, and cannot become {name}");
    Some(problem("kubernetes.fixed", message).help(format!(
        "in the cluster file, write this address for {real}"
    )))
}

/// Nodes that the cluster file describes in another way than the cluster knows them, and data of an earlier etcd.
pub fn of_node(state: &State<'_>, node: &Node) -> Option<Problem> {
    let (name, address) = (&node.name, &node.address);
    if matches!(state.standing(node), Standing::Bare { .. }) {
        let message = format!("/var/lib/etcd/member on {name} has the data of an earlier etcd");
        let has_data = layout::is_control_plane(node)
            && state.report(node).etcd_files.has("member") == Ok(true);
        return has_data.then(|| {
            problem("kubernetes.old-data", message)
                .on(node)
                .help("move that folder away, then plan again")
        });
    }
    if let Some(said) = state.report(node).damaged_runtime.evidence() {
        let message = format!("the database of containerd on {name} is damaged: {said}");
        return Some(
            problem("kubernetes.damaged-runtime", message)
                .on(node)
                .help("run `arcus repair`"),
        );
    }
    let nodes = state
        .listed
        .known()
        .filter(|_| state.answers(node) && !state.is_adopted(node) && !state.is_elsewhere(node))?;
    let member = etcd::find(state.etcd.known()?, address);
    let again = format!(
        "to change it, run `arcus node remove` with the old line of {name}, and add the node again"
    );
    let fixed = |message: String, old: &str| {
        Some(problem("kubernetes.fixed", message).help(format!("write {old} again; {again}")))
    };
    let Some(listed) = state.entry(node) else {
        let id = state
            .machine(node)
            .system
            .os
            .known()
            .map(|os| &os.machine_id)
            .filter(|id| !id.is_empty());
        let old = nodes
            .iter()
            .find(|listed| listed.addresses.contains(address) || Some(&listed.machine_id) == id)?;
        return fixed(
            format!(
                "the machine at {address} is {} in Kubernetes, and cannot become {name}",
                old.name
            ),
            &old.name,
        );
    };
    match listed.addresses.first().filter(|old| !old.is_empty()) {
        _ if member.is_some() && !layout::is_control_plane(node) => fixed(
            format!("{name} has the role control-plane, and cannot become only a worker"),
            "that role",
        ),
        Some(old) if member.is_none() && !listed.addresses.contains(address) => fixed(
            format!("the address of {name} is {old}, and cannot become {address}"),
            old,
        ),
        _ => None,
    }
}

/// What would stop an upgrade that has not begun, or be lost in it.
pub fn of_upgrade(cluster: &Cluster<Config>, state: &State<'_>) -> Vec<Problem> {
    let planes = layout::control_planes(cluster);
    let mut found = budgets::blocking(cluster, state.leader);
    found.extend(manual_edits(cluster, state, &planes, &PARTS));
    for node in planes {
        if let Some(path) = state.report(node).second_manifest() {
            let message = format!(
                "{path} on {} is a second manifest, which the kubelet would run instead of the new one",
                node.name
            );
            found.push(
                problem("kubernetes.second-manifest", message)
                    .help("move it out of that folder, then plan again"),
            );
        }
    }
    found
}

/// Arguments in the manifests of these programs that kubeadm would remove when it writes them again. One that a program
/// has refused as unknown does not count.
pub fn manual_edits(
    cluster: &Cluster<Config>,
    state: &State<'_>,
    nodes: &[&Node],
    programs: &[&str],
) -> Vec<Problem> {
    let Known(installed) = &state.installed else {
        return Vec::new();
    };
    let version = format!("v{}", installed.version);
    let answers = cluster.ask_each(
        nodes.iter().copied(),
        probe::query("manual-edits", [version.as_str()]),
    );
    let of = |node: &&Node| {
        let (had, parts) = (
            applied::had(state, node).or_problem().ok()?,
            Parts::seen(&state.plane(node).parts),
        );
        let text = match api::text(answers.of(node)) {
            Ok(text) => text,
            // kubeadm compares nothing if one manifest is missing.
            Err(_)
                if parts
                    .programs()
                    .any(|(_, it)| it.evidence() == Some("missing")) =>
            {
                return None;
            }
            Err(why) => {
                let message = format!(
                    "cannot find out whether the manifests of {} were edited by hand: {why}",
                    node.name
                );
                let help = format!(
                    "run `kubeadm upgrade diff {version}` on the node, and correct what it reports"
                );
                return Some(problem("kubernetes.manual-edit", message).help(help));
            }
        };
        let may_go = |argument: &String| {
            let name = argument.split('=').next().unwrap_or_default();
            let unknown = format!("unknown flag: --{name}");
            cluster.config.api_arguments().contains_key(name)
                || argument.ends_with(paths::READING_KEY)
                || !had["api-server"][name].is_null()
                || (cluster.config.programs().iter())
                    .any(|(it, own)| own.contains_key(name) || !had[it.key][name].is_null())
                || parts.programs().any(|(name, state)| {
                    programs.contains(&name)
                        && state.evidence().is_some_and(|log| log.ends_with(&unknown))
                })
        };
        let mut lost = removed_arguments(&text, programs);
        lost.retain(|argument| !may_go(argument));
        let message = format!(
            "the manifests of {} were edited by hand, and kubeadm would remove --{}",
            node.name,
            lost.join(" --")
        );
        let help = "write them below `api-server`, `controller-manager`, `scheduler` or `etcd`; add the volumes that they need with `kubectl -n kube-system edit configmap kubeadm-config`";
        (!lost.is_empty()).then(|| problem("kubernetes.manual-edit", message).help(help))
    };
    nodes.iter().filter_map(of).collect()
}

/// Reads the output of `kubeadm upgrade diff`, in which `--- PATH` begins each manifest.
fn removed_arguments(difference: &str, programs: &[&str]) -> Vec<String> {
    let mut removed = Vec::new();
    for manifest in format!("\n{difference}").split("\n--- ") {
        let path = manifest.lines().next().unwrap_or_default();
        let with = |sign: char| {
            let lines = manifest.lines();
            lines.filter_map(move |line| line.strip_prefix(sign)?.trim_start().strip_prefix("- --"))
        };
        if programs
            .iter()
            .any(|name| path.contains(&format!("/{name}.yaml")))
        {
            removed.extend(
                with('-')
                    .filter(|old| !with('+').any(|new| new == *old))
                    .map(str::to_owned),
            );
        }
    }
    removed
}
