//! Network plugin for Calico. On Kubernetes, it installs Calico from its official manifest. Otherwise the platform's
//! installer does this, and the plugin prepares the nodes and checks the result.

mod by_platform;
mod network_manager;
mod on_kubernetes;
mod prerequisites;

use arcus_network::daemon_set;
use arcus_network::range::Share;
use arcus_sdk::prelude::*;

/// Settings of the plugin in the cluster file.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// IPv4 range of all pods, in CIDR notation.
    #[serde(default = "default_pods")]
    pub pods: String,
}

fn default_pods() -> String {
    "10.244.0.0/16".into()
}

/// Each node gets blocks of 64 addresses.
const SHARE: Share = Share {
    network: "calico",
    what: "block of calico",
    length: 26,
    longest: 26,
    lost: 0,
};

pub struct Calico;

/// Calico's service on every node, if a platform installs it.
const UNIT: &str = "calico.service";

impl Plugin for Calico {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        match &cluster.offers.kubernetes {
            Some(kubernetes) => on_kubernetes::plan(cluster, kubernetes, plan),
            None => prerequisites::plan(cluster, plan),
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("apply", daemon_set::is_applied)
            .on("running", |cluster, case| {
                on_kubernetes::CALICO.is_running(cluster, case)
            })
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        // BGP, and the tunnels of both kinds.
        let traffic = [
            (Protocol::Tcp, 179),
            (Protocol::Ipip, 0),
            (Protocol::Udp, 4789),
        ];
        let nodes = cluster.pod_nodes();
        Ok(traffic
            .map(|(protocol, port)| firewall::internal(&nodes, protocol, port..=port))
            .into())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        match &cluster.offers.kubernetes {
            Some(kubernetes) => {
                on_kubernetes::CALICO.verify(cluster, kubernetes, checks);
                network_manager::verify(cluster, checks);
                prerequisites::verify(cluster, checks);
                Ok(())
            }
            None => by_platform::verify(cluster, checks),
        }
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        SHARE.requirements(&cluster.config.pods)
    }
}

impl Network for Calico {
    fn offer(cluster: &Cluster<Config>) -> Result<NetworkOffer, Vec<Problem>> {
        let by_platform = !daemon_set::is_on_kubernetes(cluster);
        SHARE.offer(cluster, &cluster.config.pods, by_platform)
    }
}

arcus_sdk::export!(network + requirements + firewall: Calico);
