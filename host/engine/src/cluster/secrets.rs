//! Secrets and artifacts: their values, who may use them, and their removal from output.

pub mod artifacts;
pub mod lending;
pub mod patterns;
pub mod redact;
pub mod store;
