//! What the nodes report: probes, and parsers of their answers.

pub mod change;
pub mod identity;
pub mod marks;
pub mod mounts;
pub mod pool;
pub mod server;
pub mod state;
pub mod status;
pub mod volume;

use arcus_sdk::{FactType, prelude::*};

/// The facts of those requests of a goal that fit.
pub fn answers<'a, T: FactType + 'a>(
    case: &Case<'a>,
    fits: impl Fn(&Request) -> bool,
) -> Vec<GoalResult<&'a T>> {
    let answer = |place| fits(case.raw(place)?.0).then(|| case.get(place));
    (0..case.len()).filter_map(answer).collect()
}
