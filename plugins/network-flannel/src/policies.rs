//! flannel has no network policies of its own, so kube-router enforces them.

use crate::Config;
use arcus_network::kube_router::{self, Blocks, Settings};
use arcus_sdk::prelude::*;

impl Settings for Config {
    const FOLDER: &'static str = "/var/lib/arcus-flannel";
    const NETWORK: &'static str = "flannel";

    fn image(&self) -> Option<&str> {
        self.policies.then_some(&self.policies_image)
    }

    fn blocks(_: &Cluster<Self>) -> Option<Blocks> {
        None
    }
}

/// Runs kube-router, or removes it from the nodes that have had it.
pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Problem> {
    if let Some(image) = cluster.config.image() {
        return kube_router::plan(cluster, image, plan);
    }
    let mut nodes = cluster.pod_nodes();
    let removers = cluster.ask_each(cluster.pod_nodes(), kube_router::ask_remover::<Config>());
    nodes.retain(|node| removers.of(node).is_known_and(Option::is_some));
    kube_router::remove(cluster, &nodes, plan)
}
