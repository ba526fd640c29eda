//! `arcus-backup`: saves, expires and restores backups with restic. README.md describes its parts.

mod compat;
mod model;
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
