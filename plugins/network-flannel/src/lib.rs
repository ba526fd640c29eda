//! Network plugin for flannel. On Kubernetes, it installs flannel from its official manifest. Otherwise the platform's
//! installer does this, always with direct routes (`host-gw`), and the plugin prepares the nodes and checks the result.

mod by_platform;
mod on_kubernetes;
mod policies;
mod prerequisites;
mod segment;
mod store;
mod subnets;

use arcus_network::daemon_set;
use arcus_network::kube_router::{self, Settings as _};
use arcus_network::range::Share;
use arcus_sdk::prelude::*;
use on_kubernetes::FLANNEL;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// The installer gives each node 256 addresses. flannel needs room for four subnets, and never uses the first.
const SHARE: Share = Share {
    network: "flannel",
    what: "subnet of flannel",
    length: 24,
    longest: 22,
    lost: 1,
};

pub struct Flannel;

/// flannel's service on every node, if a platform installs it.
const UNIT: &str = "flannel.service";

impl Plugin for Flannel {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        match &cluster.offers.kubernetes {
            Some(kubernetes) => {
                on_kubernetes::plan(cluster, kubernetes, plan);
                policies::plan(cluster, plan)?;
            }
            None => prerequisites::plan(cluster, Backend::HostGw, plan),
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        kube_router::goals(Goals::new())
            .on("apply", daemon_set::is_applied)
            .on("restart", |cluster, case| FLANNEL.is_running(cluster, case))
            .on("running", |cluster, case| FLANNEL.is_running(cluster, case))
            .on("reset", daemon_set::DaemonSet::is_reset)
    }

    fn reset(cluster: &Cluster<Config>, _: bool, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let pods = on_kubernetes::pods(cluster);
        FLANNEL.reset(cluster, &pods, include_str!("reset.sh"), plan);
        Ok(())
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        kube_router::check_offers(cluster)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        let mut all = FLANNEL.downloads(cluster);
        all.images.extend(cluster.config.image().map(String::from));
        Ok(all)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        // The tunnels of the backend VXLAN.
        Ok(vec![firewall::internal(
            &cluster.pod_nodes(),
            Protocol::Udp,
            8472..=8472,
        )])
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        match &cluster.offers.kubernetes {
            Some(kubernetes) => on_kubernetes::verify(cluster, kubernetes, checks),
            None => by_platform::verify(cluster, checks)?,
        }
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        FLANNEL.health(cluster, "", UNIT, checks);
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        SHARE.requirements(&cluster.config.pods)
    }
}

impl Network for Flannel {
    fn offer(cluster: &Cluster<Config>) -> Result<NetworkOffer, Vec<Problem>> {
        let by_platform = !daemon_set::is_on_kubernetes(cluster);
        let version = cluster.config.version.as_deref();
        daemon_set::refuse_version("flannel", version.filter(|_| by_platform))?;
        if by_platform && cluster.config.backend == Some(Backend::Vxlan) {
            let message = "the platform's installer sets up flannel with `host-gw` only";
            return Err(vec![
                problem("flannel.backend", message)
                    .at("/backend")
                    .help("delete `backend`; for several network segments, use calico"),
            ]);
        }
        SHARE.offer(cluster, &cluster.config.pods, by_platform)
    }
}

arcus_sdk::export!(network + requirements + firewall + maintenance + downloads + health: Flannel);
