//! Plans of other commands than `arcus apply`.

pub mod new_disk;
pub mod reboot;
pub mod remove_node;
pub mod repair;
pub mod reset;
