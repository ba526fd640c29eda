//! Questions about the state of a node, and their answers.
use arcus_contract::facts::{Fact, Probe};
use arcus_contract::types::Problem;

use crate::watch::{DrillNote, TimerFact, Watched};
use crate::{Hidden, LockFact};

/// One question to a node. Never changes the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeRequest {
    /// A probe of the contract. The engine must replace `Query` by `Command`, and `FileIs` by `Probe(File)` or
    /// `Content`. Without that, the answer is the problem `look.unresolved`.
    Probe(Probe),
    /// A read-only command from a manifest; the answer is [`NodeResponse::Fact`]`(Fact::Query)`.
    Command {
        /// Program and arguments.
        argv: Vec<String>,
        /// Text for its stdin, without NUL.
        stdin: String,
        /// Seconds after which the command is killed.
        timeout_s: u32,
        /// Most bytes to keep of stdout, and of stderr.
        limit: u32,
    },
    /// The whole content of a file, to merge or copy it: [`NodeResponse::Content`].
    Content {
        /// Absolute path. Symbolic links are followed.
        path: String,
        /// Most bytes. The answer for a larger file is the problem `node.truncated`.
        limit: u64,
    },
    /// Names in a folder that begin with `prefix`: [`NodeResponse::Names`]. Finds temporary files that a crash left behind.
    Names {
        /// Absolute path of the folder.
        directory: String,
        prefix: String,
    },
    /// The cluster's lock as stored on this node: [`NodeResponse::Lock`].
    Lock,
    /// The stored secret with this name: [`NodeResponse::Secret`].
    Secret(String),
    /// Ids of the steps that this node completed in this run, oldest first: [`NodeResponse::Record`].
    Record(String),
    /// Measurements of the observer with this id: [`NodeResponse::Watched`].
    Watched(String),
    /// Timers that have not yet restored the node: [`NodeResponse::Timers`].
    Timers,
    /// The running drill, as recorded on this node: [`NodeResponse::Drill`].
    Drill,
}

/// Answer of a node to one question.
#[derive(Debug, Clone, PartialEq)]
pub enum NodeResponse {
    /// Answer to `Probe` and `Command`.
    Fact(Fact),
    /// Answer to `Content`. `None` if the file does not exist.
    Content(Option<Content>),
    /// Answer to `Names`. Empty if the folder does not exist.
    Names(Vec<Named>),
    /// Answer to `Lock`.
    Lock(LockFact),
    /// Answer to `Secret`. `None` if this node does not have it.
    Secret(Option<Hidden>),
    /// Answer to `Record`.
    Record(Vec<String>),
    /// Answer to `Watched`. `None` if the observer does not exist.
    Watched(Option<Watched>),
    /// Answer to `Timers`.
    Timers(Vec<TimerFact>),
    /// Answer to `Drill`. `None` if no drill is recorded.
    Drill(Option<DrillNote>),
}

/// A file with its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Content {
    pub bytes: Hidden,
    /// SHA-256 of `bytes`, lower-case hex.
    pub sha256: String,
    /// Permission bits.
    pub mode: u32,
    /// Owner's name.
    pub owner: String,
    /// Group's name.
    pub group: String,
}

/// A file in a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named {
    /// Name without the folder.
    pub name: String,
    /// Seconds since its last modification, by the node's clock.
    pub age_s: u64,
}

/// Answer to one question. A problem means that the state is *unknown*, never that something is absent. Codes:
/// `node.denied`, `node.timeout`, `node.truncated`, `node.unreadable`, `query.missing`, `node.not-reached` (a task of
/// the batch failed), `look.unresolved`, `look.bad`.
pub type Answer = Result<NodeResponse, Problem>;

impl NodeResponse {
    /// The fact, if the answer is one.
    pub fn fact(self) -> Option<Fact> {
        match self {
            Self::Fact(fact) => Some(fact),
            _ => None,
        }
    }
}

impl NodeRequest {
    /// A command that prints those of these packages that no repository of the node has. It can update the package
    /// lists. `proxy`: its URL, and the hosts that need none.
    pub fn unavailable(packages: &[&str], proxy: Option<(&str, &str)>) -> Self {
        let (url, direct) = proxy.unwrap_or_default();
        let argv = [
            "sh",
            "-c",
            &crate::library::UNAVAILABLE,
            "unavailable",
            url,
            direct,
        ];
        Self::Command {
            argv: argv
                .iter()
                .chain(packages)
                .map(ToString::to_string)
                .collect(),
            stdin: String::new(),
            timeout_s: 300,
            limit: 4096,
        }
    }
}
