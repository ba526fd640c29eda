//! Steps for each volume.

pub mod acceptance;
pub mod access;
pub mod bricks;
pub mod create;
pub mod growth;
pub mod healing;
pub mod mounting;
pub mod placement;
pub mod reserve;
pub mod tls;
pub mod tuning;

use crate::config::layout::gluster;
use crate::facts::state::State;
use crate::facts::volume;
use arcus_sdk::prelude::*;

/// Runs `gluster volume WORDS` until `gluster volume info` shows the result.
pub fn change(state: &State, verb: &str, words: &[&str], expect: &str, plan: &mut Plan) -> Planned {
    let (layout, driver) = (state.layout, state.driver().node);
    let argv = gluster(&[&["volume"], words].concat());
    plan.command(&layout.id(verb), driver, argv)
        .until([volume::ask(layout).on(driver)], expect, 30)
        .of(&layout.volume)
        .known(&state.existence.known())
        .timeout_s(120)
}
