//! Values of secrets and artifacts, and their redaction in everything that is shown or stored.

pub mod artifacts;
pub mod lending;
pub mod redact;
pub mod store;
