//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod changes;
mod common;
mod names;
mod plans;
mod properties;
mod remove_node;
mod verify;
