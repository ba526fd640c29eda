//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod common;
mod disks;
#[cfg(target_os = "linux")]
mod disks_script;
mod plans;
mod properties;
mod release_2;
