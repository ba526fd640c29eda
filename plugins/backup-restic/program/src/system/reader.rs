//! Talks to `arcus-agent read`, which reaches the other nodes. Each request and each answer is a line of JSON.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::process::{Limit, Process};
use crate::run::node::Refusal;

/// It has shorter limits of its own, but the storage can hang.
const PATIENCE_S: i64 = 2 * 3600;

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// The stamp of the disk with this name.
    Stamp(String),
    /// Mounts clones of these disks.
    Clone(Wanted),
    /// Copies these disks on their node. `export` then sends the copies.
    CopyDisks(Wanted),
    /// Copies the one folder to this node.
    CopyFolder(Wanted),
    /// Removes the clones or copies. Fails if they have not lasted.
    Release,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Wanted {
    /// The names of disks, or the path of a folder in the shared directory.
    pub volumes: Vec<String>,
    /// Those of the pods.
    pub nodes: BTreeSet<String>,
    /// For a freeze or a pause.
    pub limit_ms: u64,
    /// The space that a copy needs.
    pub kib: u64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Answer {
    pub stamp: Option<u64>,
    /// It has the volumes at the same paths as the shared directory.
    pub folder: Option<PathBuf>,
}

/// It starts with the first request, and again after it has failed.
pub struct Reader {
    program: String,
    running: RefCell<Option<BufReader<Process>>>,
}

impl Reader {
    pub fn new(program: &str) -> Self {
        Self {
            program: program.into(),
            running: RefCell::new(None),
        }
    }

    pub fn ask(&self, request: &Request) -> Result<Answer> {
        let start = || {
            Process::start(
                Command::new(&self.program).arg("read"),
                Limit::Idle(PATIENCE_S),
            )
        };
        let mut process = (self.running.take()).map_or_else(|| start().map(BufReader::new), Ok)?;
        let (sent, mut line) = (serde_json::to_string(request)? + "\n", String::new());
        let talked = (process.get_mut().write_all(sent.as_bytes()))
            .and_then(|()| process.read_line(&mut line));
        if !matches!(talked, Ok(1..)) {
            anyhow::bail!(process.into_inner().wait()?.reason());
        }
        let answer: Result<Answer, Refusal> =
            serde_json::from_str(&line).context("the agent's answer is not understood")?;
        self.running.replace(Some(process));
        Ok(answer?)
    }
}
