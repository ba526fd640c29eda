//! The steps.

pub mod addons;
pub mod components;
pub mod goals;
pub mod keys;
pub mod machine;
pub mod nodes;
pub mod recovery;
pub mod shared;
