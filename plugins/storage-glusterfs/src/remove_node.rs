//! Removing a node: unmounts the volume. Storage nodes are refused, with a procedure to remove them by hand.

use crate::config::Config;
use crate::layout::{self, Layout, storage};
use crate::state::State;
use arcus_sdk::prelude::*;

/// Adds the steps. Fails for a storage node, with instructions in the problem's help.
pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let layout = layout::read(cluster)?;
    if storage(cluster)
        .iter()
        .any(|server| server.name == node.name)
        && !is_detached(cluster, &layout, node)
    {
        let bricks: Vec<String> = layout
            .bricks
            .iter()
            .filter(|brick| brick.node == node.name)
            .map(|brick| format!("{}:{}", node.address, brick.path))
            .collect();
        let message = format!(
            "{} stores {} of the volume {}; removing it can lose files, so Arcus does not do it",
            node.name,
            if bricks.is_empty() {
                "file names".to_owned()
            } else {
                bricks.join(", ")
            },
            cluster.config.volume
        );
        return Err(problem("gluster.storage-stays", message)
            .on(node)
            .help(by_hand(&cluster.config, &bricks, &node.address))
            .into());
    }
    shared::remove_node(cluster, node, plan);
    crate::tls::forget(&cluster.config, node, plan);
    Ok(())
}

/// Whether the operator has followed the instructions. gluster detaches no peer that has bricks.
fn is_detached(cluster: &Cluster<Config>, layout: &Layout, node: &Node) -> bool {
    let state = State::observe(cluster, layout);
    let driver = state.driver();
    let mut peers = driver.known_peers().iter();
    driver.node.name != node.name
        && peers.len() > 0
        && !peers.any(|peer| state.identity.is(peer, node))
}

/// Instructions to replace a storage node, with the cluster's values.
pub fn by_hand(config: &Config, bricks: &[String], address: &str) -> String {
    let volume = &config.volume;
    let moves: Vec<String> = bricks
        .iter()
        .map(|brick| {
            format!("`gluster volume replace-brick {volume} {brick} NEW:PATH commit force`")
        })
        .collect();
    format!(
        "1. wait until `gluster volume heal {volume} info` shows 0 entries for all bricks; 2. add a new machine with an empty brick to the pool, and run on another storage node: {}; 3. wait again for 0 entries; 4. `gluster peer detach {address}`; 5. replace the node in the cluster file",
        moves.join(", ")
    )
}
