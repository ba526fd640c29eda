//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod access;
mod agreement;
mod changes;
mod common;
mod drills;
mod failover;
mod growth;
mod moves;
mod plans;
mod programs;
mod properties;
mod remove_node;
mod repair;
mod replacement;
mod reserve;
mod reset;
mod reverted;
mod scripts;
mod shards;
mod verify;
mod watchdog;
