//! The result of an apply.

use std::collections::BTreeMap;

use serde::Serialize;

/// Why a step outside `--limit` is not applied.
pub const OUTSIDE_LIMIT: &str = "it is outside --limit";

/// Result of an apply.
#[derive(Debug, Clone, Serialize)]
pub struct Applied {
    /// Id of the run; its journal is `.arcus/runs/<run>.jsonl`. Empty if there was nothing to do.
    pub run: String,
    /// Number of applied steps.
    pub performed: usize,
    /// Number of rounds.
    pub rounds: usize,
    pub nodes: BTreeMap<String, NodeEnd>,
    /// Number of steps skipped because of `--limit`.
    pub outside_limit: usize,
    /// Jobs that continue on the nodes.
    pub detached: Vec<String>,
}

/// Final state of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeEnd {
    /// All its steps are in sync.
    Done,
    /// A step failed.
    Failed,
    /// A step was not applied; contains the reason.
    Blocked(String),
    /// The remaining steps are outside `--limit`.
    OutsideLimit,
    /// The node did not answer.
    NotReached,
    /// The node is in maintenance, or the command did not need it.
    Away,
}

impl std::fmt::Display for NodeEnd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Done => f.write_str("done"),
            Self::Failed => f.write_str("failed"),
            Self::Blocked(why) => write!(f, "blocked: {why}"),
            Self::OutsideLimit => write!(f, "blocked: {OUTSIDE_LIMIT}"),
            Self::NotReached => f.write_str("not reached"),
            Self::Away => f.write_str("away"),
        }
    }
}

impl Serialize for NodeEnd {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
