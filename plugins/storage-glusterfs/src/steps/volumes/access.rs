//! Lets the bricks accept only the allowed clients. The plugin `machines` keeps pods away.

use crate::config::Config;
use crate::config::options::{self, MARK};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// If the list lacks a peer, `replace-brick` adds it, and keeps the list from before in this option. The next `add-brick`
/// restores that list, and so disconnects all newer clients. Only a restart of glusterd removes the option.
const SAVED: &str = "old.auth.allow";
const EXPECT: &str = "the volume has its list of clients";

/// Returns the last step. Connections of allowed clients stay open.
pub fn plan(cluster: &Cluster<Config>, state: &State, last: Planned, plan: &mut Plan) -> Planned {
    let Some(allowed) = options::allowed(cluster) else {
        return last;
    };
    report_saved(state, &allowed, plan);
    let mut peers = BTreeSet::new();
    // Avoids `SAVED`.
    if state.change.iter().any(|it| !it.moved.is_empty()) {
        let known = state.servers.iter().flat_map(|it| it.known_peers());
        peers.extend(known.filter_map(|it| it.names.first()));
        peers.retain(|peer| !allowed.split(',').any(|it| it == *peer));
    }
    let peers = String::from_iter(peers.iter().map(|it| format!(", {it}")));
    let list = allowed + &peers.replace(' ', "");
    set(state, "allow", &list, &format!("{EXPECT}{peers}"), plan)
        .title("let only the nodes and `storage-clients` mount the volume")
        .after([&last])
}

/// Takes replaced machines off the list. It must follow the move of their bricks.
pub fn disallow(cluster: &Cluster<Config>, state: &State, plan: &mut Plan) -> Option<Planned> {
    let (old, _) = state.change.as_ref()?.moved.last()?;
    let step = set(state, "disallow", &options::allowed(cluster)?, EXPECT, plan);
    let title = format!(
        "remove replaced machines from the clients of {}",
        state.layout.volume
    );
    Some(step.of(&old.host).title(title))
}

fn set(state: &State, verb: &str, list: &str, expect: &str, plan: &mut Plan) -> Planned {
    let (name, mark) = (&state.layout.volume, format!("{MARK}{}", options::ALLOW));
    let words = ["set", name, options::ALLOW, list, &mark, "on"];
    volumes::change(state, verb, &words, expect, plan)
}

/// Refuses new sets after a `replace-brick` by hand has left an outdated list in [`SAVED`].
fn report_saved(state: &State, allowed: &str, plan: &mut Plan) {
    let grows = state.change.iter().any(|it| !it.added.is_empty());
    for server in state.servers.iter().filter(|_| grows) {
        let saved = server.volume().and_then(|it| it.option(SAVED));
        if let Some(saved) = saved.filter(|it| *it != allowed) {
            let message = format!(
                "when {} gets new bricks, glusterd on {} would restore an old list of clients: {saved}",
                state.layout.volume, server.node.name
            );
            let help = "run `arcus apply` without the new replica set, then `systemctl restart glusterd` on this node; then add the set";
            plan.problem(
                problem("gluster.old-clients", message)
                    .on(server.node)
                    .help(help),
            );
        }
    }
}

/// How the volume differs from the cluster file.
pub fn difference(cluster: &Cluster<Config>, volume: &Volume) -> Option<String> {
    differs_from(&options::allowed(cluster)?, volume)
}

fn differs_from(wanted: &str, volume: &Volume) -> Option<String> {
    let found = volume.option(options::ALLOW).unwrap_or("*");
    (found != wanted).then(|| format!("{} is {found}, should be {wanted}", options::ALLOW))
}

/// Evaluates `allow`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let peers = case.expect.trim_start_matches(EXPECT).replace(' ', "");
    let wanted = options::allowed(cluster).unwrap_or_default() + &peers;
    differs_from(&wanted, &volume::existing(cluster, case)?).map_or(met(), unmet)
}

/// Evaluates `disallow`.
pub fn is_disallowed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let bricks = volume::existing(cluster, case)?.bricks;
    match bricks.iter().any(|it| it.host == case.subject()) {
        true => unmet("the machine still has a brick"),
        false => is_set(cluster, case),
    }
}
