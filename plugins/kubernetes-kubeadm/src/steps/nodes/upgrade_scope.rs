//! Finds the nodes that need an upgrade, and refuses versions and settings that a running cluster cannot get.

use crate::config::version::Version;
use crate::config::{self, Config, layout};
use crate::facts::installed::Installed;
use crate::facts::state::{Standing, State};
use crate::steps::shared::obstacles;
use arcus_sdk::prelude::*;

/// What is to be upgraded.
#[derive(Debug, Default)]
pub struct Upgrade<'a> {
    /// In this order.
    pub nodes: Vec<&'a Node>,
    /// The control plane that upgrades the settings of the cluster. `None`: they have the new version.
    pub first: Option<&'a Node>,
}

impl<'a> Upgrade<'a> {
    /// Compares the versions. `Err`: settings that an existing cluster cannot get.
    pub fn of(
        cluster: &'a Cluster<Config>,
        version: Version,
        state: &State<'_>,
    ) -> Result<Self, Vec<Problem>> {
        let Known(installed) = &state.installed else {
            return Ok(Self::default());
        };
        let driver = state
            .machine(state.leader)
            .system
            .kubelet_setting("cgroupDriver");
        let mut problems = changed(cluster, installed, &driver.unwrap_or_default());
        let (old, new) = (installed.version, version);
        let wrong = |code: &str, message: String, help: String| {
            problem(code, message).at("/version").help(help)
        };
        if new < old {
            problems.push(wrong(
                "kubernetes.downgrade",
                format!("the cluster runs Kubernetes {old}, and cannot go back to {new}"),
                format!("write `version: {old}`"),
            ));
        } else if new.minor > old.minor + 1 {
            problems.push(wrong(
                "kubernetes.skipped",
                format!(
                    "the cluster runs Kubernetes {old}, and cannot skip 1.{}",
                    old.minor + 1
                ),
                format!("upgrade to 1.{} first", old.minor + 1),
            ));
        } else if new > old {
            problems.extend(not_ready(cluster, state, old));
            // Later, a node has the new kubeadm, which writes other manifests.
            if !layout::all(cluster)
                .iter()
                .any(|node| state.is_closed(node))
            {
                problems.extend(obstacles::of_upgrade(cluster, state));
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let planes = layout::control_planes(cluster);
        let first = planes.first().copied().filter(|_| new > old);
        let is_old = |node: &&Node| {
            first.is_some_and(|first| first.name == node.name)
                || state.is_closed(node)
                || state.standing(node) == Standing::Joined && needs_programs(version, state, node)
        };
        let nodes: Vec<&Node> = layout::all(cluster).into_iter().filter(is_old).collect();
        Ok(Upgrade { nodes, first })
    }

    /// Whether all nodes have the wanted version.
    pub fn is_done(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Whether the settings of the cluster get the new version. A snapshot of etcd is saved before.
    pub fn changes_settings(&self) -> bool {
        self.first.is_some()
    }

    /// Whether the steps here install the programs of this node.
    pub fn has(&self, node: &Node) -> bool {
        self.nodes.iter().any(|own| own.name == node.name)
    }
}

/// Whether the node runs an old API or kubelet.
pub fn needs_programs(version: Version, state: &State<'_>, node: &Node) -> bool {
    let kubelet = state.entry(node).and_then(|it| Version::parse(&it.version));
    // A restored etcd has the versions of the old machines, until the new ones report.
    (kubelet.into_iter().chain(state.version(node))).any(|it| it < version) && !state.is_restoring()
}

/// Settings that are fixed when the cluster is created. `driver`: what limits the resources of containers now.
fn changed(cluster: &Cluster<Config>, installed: &Installed, driver: &str) -> Vec<Problem> {
    let config = &cluster.config;
    let (pods, repository) = (layout::pods(cluster), installed.repository());
    [
        (
            "image-repository",
            "the repository of images",
            repository.as_str(),
            config.image_repository(),
        ),
        (
            "services",
            "the range of the services",
            installed.services.as_str(),
            config.services.as_str(),
        ),
        (
            "pods",
            "the range of the pods",
            installed.pods.as_str(),
            pods,
        ),
        (
            "domain",
            "the domain of the services",
            installed.domain.as_str(),
            config.domain.as_str(),
        ),
        (
            "cgroup-driver",
            "the manager of resource limits",
            driver,
            config.cgroup_driver.word(),
        ),
    ]
    .into_iter()
    // kubeadm knows the range of the pods only if somebody has told it.
    .filter(|(_, _, old, new)| old != new && !old.is_empty())
    .map(|(key, what, old, new)| {
        let found = obstacles::fixed(what, old, new);
        // The network plugin can set the range of the pods.
        match key == "pods" && cluster.offers.network.is_some() {
            true => found,
            false if key == "image-repository" && [old, new].contains(&config::CHINA) => found.at("/region").help(format!(
                "`region: china` selects another one; to keep the cluster's, write `image-repository: {old}`")),
            false => found.at(format!("/{key}")),
        }
    })
    .collect()
}

/// Refuses an upgrade before all nodes have joined: new nodes would need the old programs.
fn not_ready(cluster: &Cluster<Config>, state: &State<'_>, old: Version) -> Option<Problem> {
    let mut nodes = layout::all(cluster).into_iter();
    if let Some(node) = nodes.clone().find(|it| !state.answers(it)) {
        return Some(obstacles::needs_node(node, "an upgrade").at("/version"));
    }
    let node = nodes.find(|node| state.standing(node) != Standing::Joined)?;
    let message = format!(
        "{} has not joined the cluster, so it cannot be upgraded",
        node.name
    );
    Some(
        problem("kubernetes.upgrade-waits", message)
            .on(node)
            .at("/version")
            .help(format!(
                "write `version: {old}`, and run `arcus apply` first"
            )),
    )
}
