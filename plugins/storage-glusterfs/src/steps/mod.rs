//! The desired state. [`plan`] lists its phases.

pub mod goals;
pub mod operations;
pub mod plan;
pub mod refusals;
pub mod servers;
pub mod volumes;
