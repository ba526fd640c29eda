//! What the gateways have now.

pub mod configuration;
pub mod daemon;
pub mod gateways;
pub mod vrid;
