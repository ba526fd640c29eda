//! Waits until the fence of a node is lifted. Before that, its mounts fail.

use crate::config::Config;
use crate::config::layout::Layout;
use crate::facts::state::{Client, State};
use crate::facts::{mounts, status};
use arcus_sdk::prelude::*;

/// Seconds in which the other nodes lift a fence.
const ACCEPTED_S: u32 = 180;

pub fn wait<'a>(
    layout: &Layout,
    node: &Node,
    copies: impl Iterator<Item = (&'a Node, u16)>,
    plan: &mut Plan,
) -> Planned {
    let mut requests = vec![probe::os().on(node)];
    requests.extend(copies.map(|(other, port)| probe::reach(&other.address, port).on(node)));
    let expect = format!("the other bricks of {} accept {}", layout.volume, node.name);
    plan.wait(&layout.id("accepted"), node, requests, &expect, ACCEPTED_S)
}

/// A fenced node that returns first ends its mounts. `None`: this client does not look like one.
pub fn of_client(
    cluster: &Cluster<Config>,
    state: &State,
    client: &Client,
    plan: &mut Plan,
) -> Option<Planned> {
    let (layout, _) = (state.layout, cluster.offers.agent.as_ref()?);
    let (None, Some(_)) = mounts::found(
        layout.target(shared::attached(cluster)?),
        client.mounts.known()?,
    ) else {
        return None;
    };
    let answer = cluster.ask_one(
        state.driver().node,
        probe::query("bricks", [layout.volume.as_str()]),
    );
    let ports = status::ports(answer.known()?);
    let bricks = ports
        .iter()
        .filter_map(|(brick, port)| Some((cluster.node(state.identity.keeper(brick)?)?, (*port)?)));
    Some(wait(layout, client.node, bricks, plan))
}

/// Evaluates `accepted`.
pub fn is_accepted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for place in 0..case.len() {
        if let Some((
            Request {
                probe: Probe::Reach((address, port)),
                ..
            },
            _,
        )) = case.raw(place)
            && *case.get::<Reachability>(place)? != Reachability::Open
        {
            return unmet(format!("a fence or a firewall closes {address}:{port}"));
        }
    }
    met()
}
