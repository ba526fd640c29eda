//! What each plan reads from all nodes, in one round trip.

use crate::config::{Config, layout, paths};
use crate::facts::api_objects::{self, Addon, MetricsApi};
use crate::facts::etcd::{self, Member};
use crate::facts::installed::Installed;
use crate::facts::system::SystemFacts;
use arcus_kubernetes::api::{ConfigMap, Listed};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

survey! {
    pub struct Answers(cluster: &Cluster<Config>, first: &Node) {
        pub machines: PerNode<NodeFacts> = survey::each_of(layout::all(cluster), |it| NodeFacts::ask(&cluster.config, it)),
        pub planes: PerNode<ControlPlane> = survey::each_of(layout::control_planes(cluster), |it| ControlPlane::ask(cluster, it)),
        /// The job that creates the cluster.
        pub init: Observed<Option<JobFact>> = survey::one(first, job("init", first)),
    }
}

probes! {
    pub struct NodeFacts(config: &Config, node: &Node) {
        pub system: SystemFacts = SystemFacts::ask(),
        /// Id of the cluster that it belongs to. `None`: Arcus has installed nothing.
        pub mark: Observed<Option<FileFact>> = probe::content(paths::MARK, 100),
        /// The kubelet's kubeconfig.
        pub kubelet: Observed<Option<FileFact>> = probe::file(paths::KUBELET),
        /// Exists if Arcus has changed the address of the API in the kubelet's kubeconfig.
        pub old_kubelet: Observed<Option<FileFact>> = probe::file(paths::OLD_KUBELET),
        /// The services of RKE2, which runs its own kubelet.
        pub rke2: Vec<Observed<Option<ServiceFact>>> = ["rke2-server.service", "rke2-agent.service"].map(probe::service).to_vec(),
        pub join: Observed<Option<JobFact>> = job("join", node),
        /// Why Arcus keeps new pods away.
        pub closed: Observed<Option<FileFact>> = probe::content(paths::CLOSED, 100),
        /// Certificate of the authority that it trusts.
        pub authority: Observed<Option<FileFact>> = probe::file(paths::CA),
        /// Lines with a server in its kubeconfig files, after the path.
        pub servers: Observed<Output> = probe::query("servers", []),
        pub interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        pub report: Observed<Output> = probe::query("node-report", []),
        /// The note of its settings.
        pub settings: Observed<Option<FileFact>> = probe::content(paths::SETTINGS, 65_536),
        pub serving: Option<Observed<Output>> = config.has_serving_certificates().then(|| connect_to_kubelet(node)),
    }

    /// Each control plane also reads the API, because only these answers show which of them can be the leader.
    pub struct ControlPlane(cluster: &Cluster<Config>, node: &Node) {
        pub kubeconfig: Observed<Option<FileFact>> = probe::file(paths::ADMIN),
        /// The key that encrypts Secrets.
        pub key: Observed<Option<FileFact>> = probe::file(paths::KEY),
        pub certificates: Observed<Output> = probe::query("certificates", []),
        pub snapshot: Observed<Output> = probe::query("snapshot-age", []),
        /// State of the API server, the controller manager, the scheduler and etcd.
        pub parts: Observed<Output> = probe::query("parts", []),
        pub etcd: Observed<Output> = probe::query("etcd-members", []),
        pub version: Observed<Output> = probe::query("version", [layout::own_api(node).as_str()]),
        pub election: Option<Election> = cluster.fast_failover.then(|| Election::ask(node)),
        pub metrics_file: Observed<Option<FileFact>> = probe::file(paths::METRICS),
        pub metrics_api: Option<Observed<Option<MetricsApi>>> = cluster.config.metrics.then(MetricsApi::ask),
        pub listed: Observed<Vec<Listed>> = probe::list::<Listed>(),
        pub installed: Observed<Option<ConfigMap>> = Installed::ask(),
        pub addons: BTreeMap<&'static str, Addon> = BTreeMap::from(api_objects::ADDONS.map(|it| (it, Addon::ask(it)))),
    }

    pub struct Election(node: &Node) {
        /// Those in the manifests of the controller manager and the scheduler.
        pub arguments: Observed<Output> = probe::query("election", []),
        pub change: Observed<Option<JobFact>> = job("election", node),
    }
}

impl ControlPlane {
    /// `None`: its etcd does not answer.
    pub fn etcd_members(&self) -> Option<Vec<Member>> {
        etcd::members(self.etcd.known()?).ok()
    }
}

/// The job of the step with this verb on this node.
pub fn job(verb: &str, node: &Node) -> Ask<Option<JobFact>> {
    probe::job(format!("{verb}:{}", node.name))
}

/// Succeeds if the kubelet has a serving certificate of the cluster.
pub fn connect_to_kubelet(node: &Node) -> Ask<Output> {
    let url = format!("https://{}:10250/healthz", node.address);
    probe::query("endpoint", [url.as_str()])
}
