//! The desired state. `plan` has its phases.

pub mod conf;
pub mod further;
pub mod holder;
pub mod leftovers;
pub mod plan;
pub mod remove_node;
mod segment;
pub mod unlisted;
