//! Removing a node: unmounts the volumes. Storage nodes are refused, with a procedure to remove them by hand.

use crate::config::Config;
use crate::config::layout::{self, Brick, Layout, storage};
use crate::facts::state::State;
use crate::steps::volumes::tls;
use arcus_sdk::prelude::*;

/// Seconds in which processes must close their files.
const RELEASE_S: u32 = 180;

/// Adds the steps. Fails for a storage node, with instructions in the problem's help.
pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let layouts = layout::read(cluster)?;
    if storage(cluster)
        .iter()
        .any(|server| server.name == node.name)
        && !is_detached(&State::observe(cluster, &layouts)?[0], node)
    {
        return Err(refusal(&layouts, node).into());
    }
    let shared = cluster.requirements.shared.as_ref();
    if let Some(shared) = shared.filter(|it| it.nodes.contains(&node.name)) {
        for layout in &layouts {
            let path = layout.target(shared);
            let open = [probe::open_files(path).on(node)];
            let expect = format!("no process has files open below {path}");
            let released = plan.wait(&layout.id("released"), node, open, &expect, RELEASE_S);
            plan.unmount(&layout.id("unmount"), node, path)
                .after([&released]);
        }
    }
    tls::forget(&cluster.config, node, plan);
    Ok(())
}

fn refusal(layouts: &[Layout], node: &Node) -> Problem {
    let bricks = |layout: &Layout| Vec::from_iter(layout.on(node).map(Brick::word));
    let volumes = Vec::from_iter(layouts.iter().map(|it| (it.volume.as_str(), bricks(it))));
    let stored = volumes
        .iter()
        .map(|(volume, bricks)| format!("{} of the volume {volume}", bricks.join(", ")));
    let message = format!(
        "{} stores {}; removing it can lose files, so Arcus does not do it",
        node.name,
        Vec::from_iter(stored).join(" and ")
    );
    problem("gluster.storage-stays", message)
        .on(node)
        .help(by_hand(&volumes, &node.address))
}

/// Whether the operator has followed the instructions. gluster detaches no peer that has bricks.
fn is_detached(state: &State, node: &Node) -> bool {
    let driver = state.driver();
    let mut peers = driver.known_peers().iter();
    driver.node.name != node.name
        && peers.len() > 0
        && !peers.any(|peer| state.identity.is(peer, node))
}

/// Instructions to replace a storage node, with its bricks of each volume.
pub fn by_hand(volumes: &[(&str, Vec<String>)], address: &str) -> String {
    let (mut lists, mut moves) = (Vec::new(), Vec::new());
    for (volume, bricks) in volumes {
        lists.push(format!("`gluster volume heal {volume} info`"));
        moves.extend(bricks.iter().map(|brick| {
            format!("`gluster volume replace-brick {volume} {brick} NEW:PATH commit force`")
        }));
    }
    format!(
        "1. wait until {} shows 0 entries for all bricks; 2. add a new machine with an empty brick to the pool, and run on another storage node: {}; 3. wait again for 0 entries; 4. `gluster peer detach {address}`; 5. replace the node in the cluster file",
        lists.join(" and then "),
        moves.join(", ")
    )
}
