//! Plans of other commands than `arcus apply`.

pub mod reboot;
pub mod refill;
pub mod remove_node;
pub mod repair;
pub mod reset;
