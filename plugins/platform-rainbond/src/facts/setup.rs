//! How Rainbond is installed: its release, its settings, its operator and its storage class.

use crate::config::layout::{self, NAMESPACE};
use crate::config::{Config, database};
use crate::facts::components::OPERATOR;
use arcus_kubernetes::helm::{self, Revision};
use arcus_sdk::objects::{Get, List};
use arcus_sdk::prelude::*;

object! {
    pub struct Settings in "rainbond.io/v1alpha1/rainbondclusters" {
        pub images: String = "spec.rainbondImageRepository",
        pub gateways: Vec<String> = "spec.nodesForGateway[*].name",
        pub builders: Vec<String> = "spec.nodesForChaos[*].name",
        pub registry: String = "spec.imageHub.domain",
        database_host: String = "spec.regionDatabase.host",
        database_port: u16 = "spec.regionDatabase.port",
        for_users: Vec<String> = "spec.gatewayIngressIPs",
        for_nodes: Vec<String> = "spec.nodesForGateway[*].internalIP",
    }

    pub struct Operator in "apps/v1/deployments" {
        /// The id of the settings that Arcus has installed. Empty: others have installed Rainbond.
        pub installed: String = "spec.template.spec.containers[0].env[name=ARCUS_SETTINGS].value",
        /// The id of the settings that Arcus has given to a Rainbond of others.
        pub changed: String = "spec.template.metadata.annotations.arcus",
        pub class: String = "spec.template.spec.containers[0].env[name=STORAGE_CLASS_NAME].value",
    }

    pub struct Class in "storage.k8s.io/v1/storageclasses" {
        pub name: String = "metadata.name",
        pub provisioner: String = "provisioner",
        /// The id of the objects that Arcus applied last.
        pub id: String = "metadata.annotations.arcus",
    }

    pub struct Claim in "v1/persistentvolumeclaims" {
        /// Only the claim of Rainbond's own database has it, after a move to another server.
        pub outdated: Option<String> = "metadata.annotations[arcus/outdated]",
        pub class: String = "spec.storageClassName",
        pub phase: String = "status.phase",
    }
}

impl Settings {
    /// As [`database::server`].
    pub fn database(&self) -> String {
        match self.database_host.as_str() {
            "" => database::OWN.into(),
            host => format!("{host}:{}", self.database_port),
        }
    }

    /// The addresses of the gateways: first those for users, then those for nodes.
    pub fn addresses(&self) -> Vec<&str> {
        let all = self.for_users.iter().chain(&self.for_nodes);
        all.map(String::as_str)
            .filter(|it| !it.is_empty())
            .collect()
    }

    pub fn has_gateways_of(&self, cluster: &Cluster<Config>) -> bool {
        self.gateways.join(" ") == layout::names(&layout::gateways(cluster))
    }
}

pub fn settings() -> Get<Settings> {
    probe::get("rainbondcluster")
        .namespace(NAMESPACE)
        .optional()
}

pub fn operator() -> Get<Operator> {
    probe::get(OPERATOR).namespace(NAMESPACE)
}

/// The last run of Helm on this node.
pub fn helm_run(leader: &Node) -> Ask<Option<JobFact>> {
    probe::job(format!("install:{}", leader.name))
}

pub fn revisions() -> List<Revision> {
    helm::revisions()
        .labels("name=rainbond")
        .namespace(NAMESPACE)
}

/// The status of the last revision, such as `deployed`.
pub fn status(revisions: &[Revision]) -> Option<&str> {
    Some(&revisions.iter().max_by_key(|it| it.number())?.status)
}

/// Whether Helm is running, or was killed.
pub fn is_unfinished(status: &str) -> bool {
    status.starts_with("pending") || status == "uninstalling"
}
