//! Gateway plugin for keepalived: a virtual address for the gateways, and optionally a second one for the managers.

mod checks;
mod config;
mod facts;
mod steps;

use arcus_sdk::prelude::*;
use checks::{drills, quick, verify};
pub use config::Config;
use config::vip_kind::VipKind;
use config::vrrp::VrrpInstance;
use steps::{holder, plan, remove_node};

pub struct Keepalived;

impl Plugin for Keepalived {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        plan::plan(cluster, &VrrpInstance::all(cluster)?, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("oom", arcus_sdk::oom::is_protected)
            .on("run", holder::is_held)
            .on("leave", holder::is_held)
            .on("answering", holder::is_on_best_gateway)
            .on("holder", holder::is_on_best_gateway)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let opening = |instance: &VrrpInstance| {
            firewall::internal(&Vec::from_iter(instance.nodes()), Protocol::Vrrp, 0..=0)
        };
        Ok(VrrpInstance::all(cluster)?.iter().map(opening).collect())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        quick::check(cluster, &VrrpInstance::all(cluster)?, checks);
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        for instance in VrrpInstance::all(cluster)? {
            verify::verify(cluster, &instance, checks);
        }
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        remove_node::plan(cluster, &VrrpInstance::all(cluster)?, node, plan)
    }

    fn drills(cluster: &Cluster<Config>) -> Result<Vec<Drill>, Vec<Problem>> {
        drills::list(cluster, &VrrpInstance::of(cluster)?)
    }
}

impl Gateway for Keepalived {
    fn offer(cluster: &Cluster<Config>) -> Result<GatewayOffer, Vec<Problem>> {
        let instances = VrrpInstance::all(cluster)?;
        let address = |kind| {
            instances
                .iter()
                .find(|instance| instance.kind == kind)
                .map(VrrpInstance::address)
        };
        Ok(GatewayOffer {
            address: address(VipKind::Users).unwrap_or_default(),
            nodes: instances
                .iter()
                .filter(|instance| instance.kind == VipKind::Users)
                .flat_map(VrrpInstance::nodes)
                .map(|node| node.name.clone())
                .collect(),
            control_plane: address(VipKind::ControlPlane),
        })
    }
}

arcus_sdk::export!(gateway + membership + drills + firewall + health: Keepalived);
