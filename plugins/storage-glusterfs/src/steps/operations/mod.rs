//! Plans of other commands than `arcus apply`.

pub mod new_addresses;
pub mod one_copy;
pub mod reboot;
pub mod refill;
pub mod remove_node;
pub mod repair;
pub mod reset;
pub mod reverted;
