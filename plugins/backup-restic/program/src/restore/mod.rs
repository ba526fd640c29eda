//! The tasks that bring data back. Files appear under their name only when they are complete.

pub mod claim;
pub mod download;
pub mod dump;
pub mod files;
pub mod image;
pub mod kubernetes;
pub mod namespace;
pub mod new_claim;
pub mod refusal;
pub mod volumes;
