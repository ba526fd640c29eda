//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod applications;
mod changes;
mod common;
mod edits;
mod health;
mod machines;
mod plans;
mod programs;
mod properties;
mod remove_node;
mod verify;
