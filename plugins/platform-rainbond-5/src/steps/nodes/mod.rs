//! Adds, repairs and removes all nodes but the first.

pub mod installer;
pub mod join;
pub mod ready;
pub mod reinstalled;
pub mod remove_node;
pub mod repair;
pub mod unlisted;
