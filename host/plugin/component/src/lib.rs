//! Reads plugin files without running their code, and builds them from core modules.
//!
//! This crate is separate from the sandbox, so that building a plugin does not need a WebAssembly compiler.

mod anatomy;
pub mod compile;
mod complexity;
mod contract;
mod encode;
mod error;
mod inspect;

pub use anatomy::Anatomy;
pub use arcus_plan::file_match::digest;
pub use complexity::check_complexity;
pub use contract::{CONTRACT_VERSION, EXPECTED_IMPORTS, required_functions};
pub use encode::componentize;
pub use error::ComponentError;
pub use inspect::{Inspection, MAX_SIZE, check_header, inspect};
