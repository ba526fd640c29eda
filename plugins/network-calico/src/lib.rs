//! Network plugin for Calico. On Kubernetes, it installs Calico from its official manifest. Otherwise the platform's
//! installer does this, and the plugin prepares the nodes and checks the result.

mod by_platform;
mod network_manager;
mod on_kubernetes;
mod prerequisites;

use arcus_network::daemon_set;
use arcus_network::range::Share;
use arcus_sdk::prelude::*;
use on_kubernetes::CALICO;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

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
            .on("restart", |cluster, case| CALICO.is_running(cluster, case))
            .on("running", |cluster, case| CALICO.is_running(cluster, case))
            .on("reset", daemon_set::DaemonSet::is_reset)
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let pods = on_kubernetes::pods(cluster);
        CALICO.reset(cluster, &pods, include_str!("reset.sh"), plan);
        Ok(())
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(CALICO.downloads(cluster))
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
            Some(kubernetes) => on_kubernetes::verify(cluster, kubernetes, checks),
            None => by_platform::verify(cluster, checks)?,
        }
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        CALICO.health(cluster, "k8s-app=calico-node", UNIT, checks);
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        SHARE.requirements(&cluster.config.pods)
    }
}

impl Network for Calico {
    fn offer(cluster: &Cluster<Config>) -> Result<NetworkOffer, Vec<Problem>> {
        let by_platform = !daemon_set::is_on_kubernetes(cluster);
        let version = cluster.config.version.as_deref();
        daemon_set::refuse_version("calico", version.filter(|_| by_platform))?;
        SHARE.offer(cluster, &cluster.config.pods, by_platform)
    }
}

arcus_sdk::export!(network + requirements + firewall + maintenance + downloads + health: Calico);
