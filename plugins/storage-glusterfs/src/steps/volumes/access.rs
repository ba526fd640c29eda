//! Lets the bricks accept only the allowed clients. The plugin `machines` keeps pods away.

use crate::config::Config;
use crate::config::options::{self, MARK};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes;
use arcus_sdk::prelude::*;

/// Returns the last step. Connections of allowed clients stay open.
pub fn plan(cluster: &Cluster<Config>, state: &State, last: Planned, plan: &mut Plan) -> Planned {
    let Some(allowed) = options::allowed(cluster) else {
        return last;
    };
    let (name, mark) = (&state.layout.volume, format!("{MARK}{}", options::ALLOW));
    let words = ["set", name, options::ALLOW, &allowed, &mark, "on"];
    let expect = "the volume has its list of clients";
    volumes::change(state, "allow", &words, expect, plan)
        .title("let only the nodes and `storage-clients` mount the volume")
        .after([&last])
}

/// How the volume differs from the cluster file.
pub fn difference(cluster: &Cluster<Config>, volume: &Volume) -> Option<String> {
    let (wanted, found) = (
        options::allowed(cluster)?,
        volume.option(options::ALLOW).unwrap_or("*"),
    );
    (found != wanted).then(|| format!("{} is {found}, should be {wanted}", options::ALLOW))
}

/// Evaluates `allow`.
pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    difference(cluster, &volume::existing(cluster, case)?).map_or(met(), unmet)
}
