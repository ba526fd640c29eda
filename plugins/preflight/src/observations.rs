//! What preflight reads from every node, in one round trip.

use crate::{Config, kernel};
use arcus_sdk::prelude::*;

/// The port of the kubelet. The software that requires it runs the pods.
pub const KUBELET: u16 = 10250;

probes! {
    pub struct Facts(cluster: &Cluster<Config>, node: &Node) {
        pub os: Observed<Os> = probe::os(),
        pub hardware: Observed<Hardware> = probe::hardware(),
        pub mounts: Observed<Vec<Mounted>> = probe::mounts(),
        pub interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        pub routes: Observed<Vec<Route>> = probe::routes(),
        pub sockets: Observed<Vec<Socket>> = probe::sockets(),
        pub clock: Observed<Clock> = probe::clock(),
        pub systemd: Observed<Option<DirectoryFact>> = probe::directory("/run/systemd/system"),
        pub user: Observed<Output> = probe::query("user", []),
        pub hosts: Observed<FileChange> = probe::file_change("/etc/hosts"),
        /// `Some(true)`: the node has a firewall, which Arcus will open.
        pub is_opened: Option<bool> = cluster.preparation.firewall.then(|| {
            firewall::ask().convert(|it| firewall::running(&it).is_known_and(Option::is_some))
        }),
        pub kernel: Option<kernel::Facts> =
            requirements(cluster, node).any(|it| it.ports.contains(&KUBELET)).then(kernel::Facts::ask),
        services: Vec<Observed<Option<ServiceFact>>> = Vec::from_iter(units(cluster, node).map(probe::service)),
        resolved: Option<Observed<Output>> = disks(cluster, node).next().map(|_| probe::query("resolve", paths(cluster, node))),
    }
}

/// Requirements for the roles of a node.
fn requirements<'a>(
    cluster: &'a Cluster<Config>,
    node: &'a Node,
) -> impl Iterator<Item = &'a arcus_sdk::contract::inputs::Machine> {
    cluster
        .requirements
        .machines
        .iter()
        .filter(|machine| node.has_role(&machine.role))
}

/// The units that show which software of these requirements is installed.
fn units<'a>(cluster: &'a Cluster<Config>, node: &'a Node) -> impl Iterator<Item = &'a str> {
    requirements(cluster, node).filter_map(|machine| machine.installed_unit.as_deref())
}

/// Disk space that a node needs.
fn disks<'a>(cluster: &'a Cluster<Config>, node: &'a Node) -> impl Iterator<Item = &'a Disk> {
    requirements(cluster, node)
        .flat_map(|machine| &machine.disks)
        .filter(|disk| disk.nodes.is_empty() || disk.nodes.contains(&node.name))
}

/// The paths of all these disks, after `/`.
fn paths<'a>(cluster: &'a Cluster<Config>, node: &'a Node) -> impl Iterator<Item = &'a str> {
    std::iter::once("/").chain(disks(cluster, node).map(|disk| disk.path.as_str()))
}

/// A node that answered, with its requirements.
pub struct Observations<'a> {
    pub node: &'a Node,
    pub requirements: Vec<&'a arcus_sdk::contract::inputs::Machine>,
    /// Those whose sizes the node must have: with Kubernetes, only its own. The others are recommendations.
    pub minimum: Vec<&'a arcus_sdk::contract::inputs::Machine>,
    /// Each disk, with its path after all symbolic links.
    pub disks: Vec<(&'a Disk, String)>,
    pub facts: &'a Facts,
    /// The units of the requirements that exist on the node.
    installed: Vec<&'a str>,
}

impl<'a> Observations<'a> {
    pub fn new(cluster: &'a Cluster<Config>, node: &'a Node, facts: &'a Facts) -> Self {
        let resolved = facts.resolved.as_ref().and_then(Observed::known);
        let text = resolved.map(OutputText::text).unwrap_or_default();
        let disks: Vec<&Disk> = disks(cluster, node).collect();
        let resolved: Vec<&str> = text.lines().skip(1).collect();
        let place = |(index, disk): (usize, &'a Disk)| {
            let is_complete = resolved.len() == disks.len();
            let path = if is_complete {
                resolved[index]
            } else {
                disk.path.as_str()
            };
            (disk, path.to_owned())
        };
        Observations {
            node,
            requirements: requirements(cluster, node).collect(),
            minimum: requirements(cluster, node)
                .filter(|machine| {
                    cluster.offers.kubernetes.is_none() || machine.ports.contains(&KUBELET)
                })
                .collect(),
            disks: disks.iter().copied().enumerate().map(place).collect(),
            facts,
            installed: units(cluster, node)
                .zip(&facts.services)
                .filter(|(_, service)| service.is_known_and(Option::is_some))
                .map(|(unit, _)| unit)
                .collect(),
        }
    }

    /// Whether the software with this requirement is installed. If it names no unit, any installed software counts.
    pub fn has(&self, requirement: &arcus_sdk::contract::inputs::Machine) -> bool {
        match requirement.installed_unit.as_deref() {
            // Software in pods names the kubelet, but RKE2 runs that in a unit of its own.
            Some("kubelet.service") if self.has_kubelet() => true,
            Some(unit) => self.installed.contains(&unit),
            None => !self.installed.is_empty(),
        }
    }

    fn has_kubelet(&self) -> bool {
        let kubelets = self
            .requirements
            .iter()
            .filter(|machine| machine.ports.contains(&KUBELET));
        kubelets
            .filter_map(|machine| machine.installed_unit.as_deref())
            .any(|unit| self.installed.contains(&unit))
    }

    /// Why the node did not answer, if it did not.
    pub fn no_answer(&self) -> Option<&Problem> {
        match &self.facts.os {
            Unknown(problem) if problem.code == "node.unreachable" => Some(problem),
            _ => None,
        }
    }
}
