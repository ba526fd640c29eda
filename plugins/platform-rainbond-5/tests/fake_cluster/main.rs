//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod addresses;
mod changes;
mod common;
mod drills;
mod init;
mod installer;
mod joining;
mod manifest;
mod network;
mod properties;
mod scaling;
mod sources;
