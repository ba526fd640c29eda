//! The types of the contract `arcus:plugin`, generated from `wit/` by `cargo xtask contract`: edit the WIT instead.
//!
//! Guests, the SDK and the host use the same ones. Feature `host` lets wasmtime lift and lower them.

pub mod actions;
pub mod checks;
pub mod facts;
pub mod files;
pub mod inputs;
pub mod tasks;
pub mod types;

pub mod boot;
mod disks;
pub mod outside;
pub mod planned;
pub mod pods;
mod problem;
mod roles;
mod secret;
pub mod text;

pub use disks::DISK_DIRECTORY;
pub use secret::{FIRST_LINE, secret_name};

/// Everything in one place.
pub mod prelude {
    pub use crate::actions::*;
    pub use crate::checks::*;
    pub use crate::facts::*;
    pub use crate::files::*;
    pub use crate::inputs::*;
    pub use crate::tasks::*;
    pub use crate::types::*;
}
