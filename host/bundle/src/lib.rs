//! The file of `arcus bundle create`, and the download of packages for it. Nothing here is read into memory as a whole.
//!
//! The file has a tar archive of packages, one of images, the operator's artifacts, and at its end the [`Index`].
// Only the command line prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

pub mod apt;
pub mod dnf;
mod file;
pub mod manager;
mod needs;

pub use file::{Bundle, Index, Part, Writer};
pub use needs::{ARTIFACT, Needs, Package};
