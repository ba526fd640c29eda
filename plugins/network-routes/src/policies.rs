//! What kube-router, which enforces network policies, must know of this network.

use crate::{Config, files, layout};
use arcus_network::kube_router::{Blocks, Settings};
use arcus_sdk::prelude::*;

impl Settings for Config {
    const FOLDER: &'static str = files::FOLDER;
    const NETWORK: &'static str = "routes";

    fn image(&self) -> Option<&str> {
        self.policies.then_some(&self.policies_image)
    }

    fn blocks(cluster: &Cluster<Self>) -> Option<Blocks> {
        // `offer` has refused a file with mistakes.
        let all = layout::read(cluster).map_or(Vec::new(), |it| it.endpoints);
        let blocks = all.iter().map(|it| (it.node.name.clone(), it.block));
        Some(blocks.collect())
    }
}
