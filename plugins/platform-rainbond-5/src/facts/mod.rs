//! What the plugin reads from the nodes.

pub mod bootstrap;
pub mod etcd;
pub mod etcd_cluster;
pub mod grctl;
pub mod installed;
pub mod leftovers;
pub mod majority;
pub mod regions;

use arcus_sdk::{FactType, prelude::*};

/// The facts of those probes of a goal that fit, each with its node.
pub fn answers<'a, T: FactType + 'a>(
    case: &Case<'a>,
    fits: impl Fn(&Probe) -> bool,
) -> Vec<(&'a str, GoalResult<&'a T>)> {
    let answer = |place| {
        let (request, _) = case.raw(place)?;
        fits(&request.probe).then(|| (request.node.as_str(), case.get(place)))
    };
    (0..case.len()).filter_map(answer).collect()
}
