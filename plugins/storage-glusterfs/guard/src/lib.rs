//! Keeps clients away from a brick that has gone back in time, as after the snapshot of a virtual machine. GlusterFS cannot
//! notice that, because no brick has recorded a missed write. `../README.md` describes the rules.
//! It also clones disks for backups, because only it knows which bricks can be trusted.

#[cfg(unix)]
mod clone;
mod counter;
mod ports;
mod watch;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::process::{Command, ExitCode};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};

pub use counter::Counter;

pub const NAME: &str = "arcus-brick-guard";
/// Each connection gets the [`Report`]. GlusterFS has reserved this port, and no longer uses it.
pub const PORT: u16 = 24008;
/// Has the last [`Report`].
pub const REPORT: &str = "/run/arcus-brick-guard/report.json";
/// The ports that glusterd gives to bricks, unless `glusterd.vol` has others.
pub const BRICK_PORTS: (u16, u16) = (49152, 60999);

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// No client reaches a brick of this node.
    pub closed: bool,
    /// By their paths.
    pub bricks: BTreeMap<String, Seen>,
}

/// A brick, and the nodes with its copies.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Seen {
    /// `None`: the directory is no brick, as on a new disk.
    pub counter: Option<Counter>,
    /// They remember a later state of this brick.
    pub newer: Vec<Ipv4Addr>,
    /// This brick remembers a later state of theirs.
    pub older: Vec<Ipv4Addr>,
    pub silent: Vec<Ipv4Addr>,
}

pub fn main() -> ExitCode {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let result = match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["close"] => close(),
        ["watch", ref sets @ ..] => watch::run(sets),
        #[cfg(unix)]
        ["clone", volume, ref words @ ..] => clone::run(volume, words),
        ["set-aside", path] => set_aside(path).map(drop),
        ["discard", path] => set_aside(path).and_then(|old| Ok(std::fs::remove_dir_all(old)?)),
        _ => Err(anyhow::anyhow!(
            "usage: {NAME} close | watch (BRICK ADDRESS:BRICK ADDRESS:BRICK)... | clone VOLUME WORDS | set-aside BRICK | discard BRICK"
        )),
    };
    result.map_or_else(
        |error| {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        },
        |()| ExitCode::SUCCESS,
    )
}

/// Runs before glusterd. Bricks that already serve stay open, so an update of this program stops no client.
fn close() -> Result<()> {
    let found = Command::new("pgrep").args(["-x", "glusterfsd"]).output();
    match found.context("cannot run pgrep")?.status.success() {
        true => Ok(()),
        false => ports::set(true, &[]),
    }
}

/// Ends the process of a brick, and renames its directory. Returns the new name.
fn set_aside(path: &str) -> Result<String> {
    if !counter::is_brick(path) {
        bail!("{path} is no brick");
    }
    let process = format!("glusterfsd .* --brick-name {path} ");
    let ended = Command::new("pkill")
        .args(["-KILL", "-f", &process])
        .status();
    ended.context("cannot run pkill")?;
    let old = format!(
        "{path}.old-{}",
        SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs()
    );
    std::fs::rename(path, &old).with_context(|| format!("cannot move {path} to {old}"))?;
    Ok(old)
}
