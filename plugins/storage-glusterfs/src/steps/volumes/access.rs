//! Lets the bricks accept only the allowed clients. The plugin `machines` keeps pods away.

use crate::config::Config;
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes::tuning::MARK;
use arcus_sdk::net::Ipv4Net;
use arcus_sdk::prelude::*;

pub const OPTION: &str = "auth.allow";
/// The longest argument of a command.
const LONGEST: usize = 4096;

/// The value of the option. `None`: the storage is open.
pub fn allowed(cluster: &Cluster<Config>) -> Option<String> {
    let clients = cluster.preparation.storage_clients.as_ref()?;
    Some(Vec::from_iter(clients.iter().flat_map(|it| split(it))).join(","))
}

/// GlusterFS 10 compares the wrong bits unless a prefix has 8, 16 or 24. So another range becomes several.
fn split(client: &str) -> Vec<String> {
    let Ok(range) = client.parse::<Ipv4Net>() else {
        return vec![client.into()];
    };
    let parts = range
        .trunc()
        .subnets(range.prefix_len().max(1).next_multiple_of(8));
    let text = |part: Ipv4Net| part.to_string().trim_end_matches("/32").to_owned();
    parts.into_iter().flatten().map(text).collect()
}

/// Mistakes in the cluster file.
pub fn mistake(cluster: &Cluster<Config>) -> Option<Problem> {
    let length = allowed(cluster)?.len();
    if cluster.config.options.contains_key(OPTION) {
        let message = format!("with `close-storage`, the option {OPTION} is set by the plugin");
        let help = "remove it, and add the address to `storage-clients` in `machines`";
        return Some(
            problem("gluster.option-own", message)
                .at(format!("/options/{OPTION}"))
                .help(help),
        );
    }
    let message = format!("the list of clients has {length} characters, and {LONGEST} are allowed");
    let help = "in `storage-clients`, write networks with the prefix 8, 16 or 24; GlusterFS needs the others as many entries";
    (length > LONGEST).then(|| problem("gluster.many-clients", message).help(help))
}

/// Returns the last step. Connections of allowed clients stay open.
pub fn plan(cluster: &Cluster<Config>, state: &State, last: Planned, plan: &mut Plan) -> Planned {
    let Some(allowed) = allowed(cluster) else {
        return last;
    };
    let (node, name, mark) = (
        state.driver().node,
        &state.layout.volume,
        format!("{MARK}{OPTION}"),
    );
    let argv = [
        "gluster",
        "--mode=script",
        "volume",
        "set",
        name,
        OPTION,
        &allowed,
        &mark,
        "on",
    ];
    plan.command(&state.layout.id("allow"), node, argv)
        .until(
            [volume::ask(state.layout).on(node)],
            "the volume has its list of clients",
            15,
        )
        .of(name)
        .title("let only the nodes and `storage-clients` mount the volume")
        .after([&last])
        .known(&state.existence.known())
        .timeout_s(120)
}

/// How the volume differs from the cluster file.
pub fn difference(cluster: &Cluster<Config>, volume: &Volume) -> Option<String> {
    let (wanted, found) = (allowed(cluster)?, volume.option(OPTION).unwrap_or("*"));
    (found != wanted).then(|| format!("{OPTION} is {found}, should be {wanted}"))
}

/// Evaluates `allow`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    difference(cluster, &volume::existing(cluster, case)?).map_or(met(), unmet)
}
