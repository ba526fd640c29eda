//! Adopts a cluster that others have built with kubeadm: refuses what Arcus cannot manage, before the first change.

use crate::config::version::Version;
use crate::config::{Config, layout};
use crate::facts::snapshot_age;
use crate::facts::state::{Standing, State};
use arcus_sdk::prelude::*;

/// Why the cluster cannot be adopted as the cluster file describes it. Empty if there is nothing to adopt.
pub fn problems(cluster: &Cluster<Config>, version: Version, state: &State<'_>) -> Vec<Problem> {
    let nodes = layout::all(cluster).into_iter();
    let nodes: Vec<&Node> = nodes.filter(|node| state.is_adopted(node)).collect();
    if let (Unknown(why), false) = (&state.listed, nodes.is_empty()) {
        let message = format!("the cluster cannot be adopted now: {}", why.message);
        let help = "start its API first";
        return vec![problem("kubernetes.silent", message).help(help).retryable()];
    }
    let mut found: Vec<Problem> = nodes
        .iter()
        .filter_map(|node| obstacle(cluster, state, node))
        .collect();
    let Some(installed) = state.installed.known().filter(|_| !nodes.is_empty()) else {
        return found;
    };
    if installed.has_external_etcd() {
        let message = "etcd of this cluster runs outside of its control planes";
        found.push(problem("kubernetes.external-etcd", message).help(
            "Arcus cannot manage this cluster; to install a platform on it, write `kubernetes: { use: existing }`",
        ));
    }
    if installed.version != version {
        let message = format!(
            "the cluster runs Kubernetes {}, and is not upgraded while Arcus adopts it",
            installed.version
        );
        found.push(
            problem("kubernetes.adopted-version", message)
                .at("/version")
                .help(format!(
                    "write `version: {}`, run `arcus apply`, and upgrade afterwards",
                    installed.version
                )),
        );
    }
    found
}

/// Warns before the first change of the cluster if it has no recent snapshot.
pub fn warn(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    let is_missing = |node: &&Node| {
        state
            .plane(node)
            .snapshot
            .is_known_and(snapshot_age::lacks_snapshot)
    };
    if state.is_adopted(state.leader) && layout::control_planes(cluster).iter().all(is_missing) {
        let message = "Arcus finds no recent snapshot of etcd: if its disks fail, all settings of Kubernetes are lost";
        plan.warn(
            problem("kubernetes.no-snapshot", message)
                .help("the plugin's page has the command for one"),
        );
    }
}

/// Why Arcus cannot manage this node.
fn obstacle(cluster: &Cluster<Config>, state: &State<'_>, node: &Node) -> Option<Problem> {
    let name = &node.name;
    let wrong =
        |code: &str, message: String, help: &str| Some(problem(code, message).on(node).help(help));
    let nodes = state.listed.known()?;
    let is_member = state.members().iter().any(|member| member.name == *name);
    if layout::is_control_plane(node) && !is_member {
        return wrong(
            "kubernetes.no-control-plane",
            format!(
                "{name} is a worker of the cluster, and does not become a control plane while Arcus adopts it"
            ),
            "write `roles: [worker]`, run `arcus apply`, and change the role afterwards",
        );
    }
    // Otherwise, it would count as a node that failed to join.
    if state.standing(node) != Standing::Joined {
        let known: Vec<String> = nodes
            .iter()
            .map(|listed| format!("{} ({})", listed.name, listed.addresses.join(", ")))
            .collect();
        return wrong(
            "kubernetes.other-name",
            format!(
                "the cluster does not know {name} with the address {}",
                node.address
            ),
            &format!(
                "write names and addresses as Kubernetes has them: {}",
                known.join("; ")
            ),
        );
    }
    let listed = state.entry(node)?;
    if !listed.runtime.starts_with("containerd:") {
        return wrong(
            "kubernetes.runtime",
            format!("the containers of {name} run with {}", listed.runtime),
            "Arcus needs containerd: change the container runtime of this node first",
        );
    }
    if !cluster.config.artifacts && state.machine(node).system.lacks_package() {
        return wrong(
            "kubernetes.no-package",
            format!("the kubelet of {name} was not installed as a package"),
            "write `artifacts: true`, and give Arcus the same files: `--artifact kubelet=PATH` and so on",
        );
    }
    None
}
