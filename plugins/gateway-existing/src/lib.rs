//! Gateway plugin for a load balancer of the operator. Arcus checks it, and never changes it.

mod route;
mod verify;

use arcus_sdk::prelude::*;
use route::Api;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// The plugin.
pub struct Existing;

impl Plugin for Existing {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let api = Api::of(cluster);
        let routed = api
            .iter()
            .flat_map(|api| api.plan(cluster, plan))
            .collect::<Vec<_>>();
        // The first control plane creates the cluster, when no other one can answer it yet.
        let first = api.as_ref().and_then(|api| api.nodes.first().copied());
        if let Some(node) = first.or(cluster.nodes.iter().min_by_key(|it| &it.name)) {
            plan.join("answering", node, routed.first())
                .title("use the load balancer")
                .provides(milestone::VIP_ANSWERING)
                .provides(milestone::CONTROL_PLANE_ANSWERING);
        }
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks);
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::requests(cluster, checks);
        Ok(())
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        route::remove(cluster, node, plan);
        Ok(())
    }
}

impl Gateway for Existing {
    fn offer(cluster: &Cluster<Config>) -> Result<GatewayOffer, Vec<Problem>> {
        let config = &cluster.config;
        let own = config
            .control_plane
            .as_ref()
            .map(|it| ("/control-plane", it));
        for (pointer, address) in own.into_iter().chain([("/address", &config.address)]) {
            // Its own connections to the API would be redirected, too.
            let is_there = |node: &&Node| node.address == *address || node.name == *address;
            if let Some(node) = cluster.nodes.iter().find(is_there) {
                let message = format!("{address} is the node {}, not a load balancer", node.name);
                let help = "write the address of the load balancer; without one, use `keepalived`";
                return Err(problem("balancer.is-node", message)
                    .at(pointer)
                    .help(help)
                    .into());
            }
        }
        Ok(GatewayOffer {
            address: config.address.clone(),
            nodes: Vec::new(),
            control_plane: config.control_plane.clone(),
        })
    }
}

arcus_sdk::export!(gateway + membership + health: Existing);
