//! Gives backups the files of volumes as they are at one moment. README.md describes the ways.
//!
//! `reader` and `clones` run beside the backup. `session`, `hold` and `copy` run in the agents that they ask.

mod archive;
mod clones;
mod copy;
pub mod export;
pub mod hold;
mod joined;
mod link;
pub mod reader;
mod session;

use std::net::TcpStream;
use std::path::Path;

use anyhow::Result;

use crate::config::Config;
use link::Link;

/// Ends what an earlier agent has left.
pub fn clean_up() {
    let _ = hold::end_all().inspect_err(|error| eprintln!("backup: {error:#}"));
    copy::remove_all();
}

/// Answers one connection. Its ticket names a disk to export, or else asks for a session.
pub fn serve(config: &Config, shared: &Path, stream: TcpStream) -> Result<()> {
    match Link::accept(shared, stream)? {
        None => Ok(()),
        Some((link, volume)) if volume.is_empty() => session::serve(config, shared, link),
        Some((link, volume)) => export::serve(&volume, link),
    }
}
