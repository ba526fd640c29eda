//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod adopt;
mod common;
mod drills;
mod endpoint;
mod failover;
mod files;
mod plans;
mod preflight;
mod properties;
mod restore;
mod upgrade;
mod verify;
