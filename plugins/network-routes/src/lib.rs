//! Connects pods on different nodes through VXLAN tunnels. Each node has a /24 of the pods' range and a tunnel to every
//! other node. Files with all routes are made from the cluster file. A systemd unit gives them to the kernel at boot.

mod changes;
mod drills;
mod files;
mod firewall;
mod kernel;
mod layout;
mod mtu;
mod networkd;
mod plan;
mod pods;
mod policies;
mod reach;
mod remove_node;
mod verify;

use arcus_network::kube_router::{self, Settings as _};
use arcus_network::range::Share;
use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { port: u16 }

/// Each node gets 256 addresses.
const SHARE: Share = Share {
    network: "routes",
    what: "node's block",
    length: 24,
    longest: 23,
    lost: 0,
};

/// The plugin. It has no state and reads everything with probes.
pub struct Routes;

impl Plugin for Routes {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        Ok(plan::plan(cluster, &layout::read(cluster)?, plan)?)
    }

    fn repair(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::repair(cluster, &layout::read(cluster)?, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        kube_router::goals(Goals::new())
            .on("mesh", kernel::is_meshed)
            .on("old-bridge", plan::has_no_old_bridge)
            .on("mtu", mtu::is_set)
            .on("rules", firewall::has_rules)
            .on("connected", drills::reached)
            .on("reconnected", drills::reached)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let port = cluster.config.port;
        Ok(vec![arcus_sdk::firewall::internal(
            &cluster.pod_nodes(),
            Protocol::Udp,
            port..=port,
        )])
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, &layout::read(cluster)?, checks);
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::health(cluster, checks);
        Ok(())
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        kube_router::check_offers(cluster)
    }

    fn downloads(cluster: &Cluster<Config>) -> Result<DownloadSet, Vec<Problem>> {
        Ok(DownloadSet {
            images: Vec::from_iter(cluster.config.image().map(String::from)),
            ..DownloadSet::default()
        })
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        let mut all = SHARE.requirements(&cluster.config.pods)?;
        if !cluster.config.masquerade {
            // With this purpose, the plugin `machines` leaves the pods open to other machines.
            all.ranges[0].purpose = "routed pods".into();
        }
        Ok(all)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        if cluster.pod_nodes().contains(&node) {
            remove_node::plan(&cluster.config, node, plan);
        }
        Ok(())
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        Ok(drills::trials(cluster, &layout::read(cluster)?))
    }
}

impl Network for Routes {
    fn offer(cluster: &Cluster<Config>) -> Result<NetworkOffer, Vec<Problem>> {
        let layout = layout::read(cluster)?;
        Ok(NetworkOffer {
            kind: "routes".into(),
            pods: layout.range.to_string(),
            by_platform: false,
        })
    }
}

arcus_sdk::export!(network + requirements + membership + drills + downloads + firewall + health: Routes);
