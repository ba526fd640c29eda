//! What runs on which node. From the cluster file alone.

use crate::config::Config;
use arcus_kubernetes::layout::{CONTROL_PLANE, WORKER, by_name};
use arcus_sdk::prelude::*;

pub use arcus_kubernetes::layout::runs_pods;

pub const NAMESPACE: &str = "rbd-system";
pub const GATEWAY: &str = "gateway";
pub const BUILD: &str = "build";

/// The nodes of Kubernetes, by name.
pub fn all(cluster: &Cluster<Config>) -> Vec<&Node> {
    by_name(cluster.any_role(&[CONTROL_PLANE, WORKER]))
}

/// Where Rainbond's gateway runs, by name.
pub fn gateways(cluster: &Cluster<Config>) -> Vec<&Node> {
    by_name(cluster.role(GATEWAY))
}

/// Where applications and most components run, by name.
pub fn workers(cluster: &Cluster<Config>) -> Vec<&Node> {
    by_name(cluster.role(WORKER))
}

/// Where applications are built, by name.
pub fn builders(cluster: &Cluster<Config>) -> Vec<&Node> {
    by_name(cluster.role(BUILD))
}

/// The names of these nodes, with blanks between them.
pub fn names(nodes: &[&Node]) -> String {
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    names.join(" ")
}

/// Where users and nodes reach the gateways: the virtual address, or that of the first gateway.
pub fn address(cluster: &Cluster<Config>) -> &str {
    let first = || gateways(cluster).first().map(|node| node.address.as_str());
    let virtual_address = cluster.offers.gateway.as_ref();
    let address = virtual_address.map(|gateway| gateway.address.as_str());
    let address = address.or_else(first).unwrap_or_default();
    address.split('/').next().unwrap_or(address)
}

/// The Kubernetes that Rainbond runs on.
#[derive(Clone, Copy)]
pub struct Kubernetes<'a> {
    /// The node that runs Helm and `kubectl`.
    pub leader: &'a Node,
    /// All nodes that can run `kubectl`.
    pub names: &'a [String],
    pub kubeconfig: &'a str,
}

impl<'a> Kubernetes<'a> {
    pub fn of(cluster: &'a Cluster<Config>) -> Result<Self, Problem> {
        let offer = cluster.offers.kubernetes.as_ref();
        let found = offer.and_then(|offer| {
            let leader = by_name(cluster.named(&offer.nodes)).first().copied()?;
            Some(Kubernetes {
                leader,
                names: &offer.nodes,
                kubeconfig: &offer.kubeconfig,
            })
        });
        found.ok_or_else(|| {
            problem("rainbond.no-kubernetes", "Rainbond 6 needs a Kubernetes, and the cluster file has none")
                .help("add a section `kubernetes`, such as `kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3 } }`; for Rainbond 5, write `use: rainbond-5`")
        })
    }

    /// The command that creates or changes the objects in this file. Some files have only parts of objects.
    pub fn apply(self, path: &'a str) -> [&'a str; 10] {
        [
            "kubectl",
            "--kubeconfig",
            self.kubeconfig,
            "apply",
            "--server-side",
            "--force-conflicts",
            "--field-manager=arcus",
            "--validate=false",
            "--filename",
            path,
        ]
    }

    /// A command of `kubectl` in Rainbond's namespace.
    pub fn command(self, arguments: &[&'a str]) -> Vec<&'a str> {
        let start = [
            "kubectl",
            "--kubeconfig",
            self.kubeconfig,
            "--namespace",
            NAMESPACE,
        ];
        [&start, arguments].concat()
    }

    /// A query of the manifest that runs `kubectl` .
    pub fn query(self, id: &str) -> Ask<Output> {
        probe::query(id, [self.kubeconfig])
    }
}
