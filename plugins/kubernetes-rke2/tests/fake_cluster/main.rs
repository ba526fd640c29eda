//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod changes;
mod common;
mod files;
mod plans;
mod properties;
mod verify;
