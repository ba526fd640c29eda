//! `arcus-backup`: saves, expires and restores backups with restic. README.md describes its parts.

mod compat;
mod model;
mod requests;
mod restore;
mod run;
mod settings;
// The same rule as in the host, whose crate would bring SSH and wasmtime to the nodes.
#[path = "../../../../host/node/src/shorten.rs"]
mod shorten;
#[cfg(test)]
mod simulation;
mod system;
mod tasks;

use std::process::ExitCode;

pub use restore::image::{FEATURES, mkfs_options};
pub use shorten::shortened;

/// What the agent needs to serve a backup.
pub mod reading {
    pub use crate::model::SETTLED_S;
    pub use crate::model::snapshot::Obstacle;
    pub use crate::run::node::Refusal;
    pub use crate::system::archive::create_command;
    pub use crate::system::reader::{Answer, Request, Wanted};
    pub use crate::system::stamp::{Sign, stamp};
    pub use crate::system::storage::Walk;
}

/// The binary of the agent is this program if its file has this name.
pub const NAME: &str = "arcus-backup";

pub fn main() -> ExitCode {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    match tasks::run(&Vec::from_iter(std::env::args_os().skip(1))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
