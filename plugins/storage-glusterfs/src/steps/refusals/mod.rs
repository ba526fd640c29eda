//! What a plan refuses or warns of, before its first step.

pub mod conflicts;
pub mod places;
pub mod role;
pub mod sharding;
