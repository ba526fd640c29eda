//! The rules for plans that the host and the SDK's fake cluster share: permissions, step status, order of steps,
//! rounds.
//!
//! This crate never connects to a node. Both sides use the same code, so a test on the fake cluster also holds for the
//! host.
// Only the command line interface prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

pub mod boot_file;
pub mod defaults;
pub mod envelope;
pub mod file_match;
#[cfg(test)]
mod fuzz;
pub mod loss;
pub mod manifest;
pub mod marks;
pub mod objects;
#[cfg(test)]
#[path = "../../../tests/odd_lines.rs"]
mod odd_lines;
pub mod patience;
pub mod pattern;
pub mod placeholders;
pub mod replace;
pub mod rounds;
#[cfg(test)]
mod samples;
pub mod schema;
pub mod sequence;
pub mod source;
pub mod status;
pub mod text;
pub mod vet;
