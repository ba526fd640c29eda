//! Tests the plugin on the fake cluster. `host/agent` has the tests of the program itself.

mod changes;
mod common;
mod deleted;
mod lift;
mod lost;
mod plans;
mod programs;
mod volumes;
