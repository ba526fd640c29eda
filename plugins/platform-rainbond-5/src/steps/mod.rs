//! The steps of `apply`, in phases.

pub mod failover;
pub mod first;
pub mod goals;
pub mod nodes;
