//! Progress events of a run. Renderers must escape the text of nodes and plugins: it is untrusted.

use std::sync::Arc;

use arcus_contract::types::Problem;
use arcus_plugin::Level;

/// Receives events, in order, from any thread. Must not block.
pub type Events = Arc<dyn Fn(Event) + Send + Sync>;

#[derive(Debug, Clone)]
pub enum Event {
    /// A phase begins: `refresh`, `plan`, `apply`, `verify`, ...
    Phase { name: &'static str },
    /// A node answered for the first time in this run.
    Reached {
        node: String,
        /// Time to connect.
        took_ms: u64,
    },
    /// A node cannot be reached. The run continues without it where possible.
    NotReached { node: String, problem: Problem },
    /// A plugin wrote to the log.
    Log {
        plugin: String,
        level: Level,
        message: String,
    },
    /// A round of apply begins.
    Round {
        /// Starts at 1.
        number: usize,
        /// Number of steps to apply.
        steps: usize,
    },
    /// A step begins on its node.
    StepBegan {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        title: String,
        /// Whether it continues on its node if this process ends.
        survives: bool,
    },
    /// A line that a running step printed.
    StepLine {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        line: String,
    },
    /// A step was applied and waits for its goal.
    StepWaits {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        /// Why the goal is not met yet.
        what: String,
    },
    /// A step ended.
    StepEnded {
        plugin: String,
        /// Id of the step.
        step: String,
        node: String,
        title: String,
        end: StepEnd,
        took_ms: u64,
    },
    /// What the phase is waiting for. Sent repeatedly.
    Waiting(String),
    /// Information for the operator; not an error.
    Note(String),
    /// A note about the connection to one node. It begins with `NODE: `.
    NodeNote(String),
    /// Progress of a drill: its fault was injected or restored, a goal is met, ...
    Drill {
        /// Id of the drill.
        drill: String,
        what: String,
    },
}

/// How a step ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepEnd {
    /// The step was applied and its goal is met.
    Done,
    /// The step was already in sync when its turn came.
    BecameSo,
    /// The file changed after it was compared. Nothing was written; the next round plans it again.
    Stale,
    /// A package of this round has brought its own version of a file. The next round plans the step for that file, and
    /// those after it in its batch, again. This is normal.
    Postponed,
    /// The job continues on the node without this run.
    Detached,
    /// The step was not applied; contains the reason.
    Held(String),
    /// An improvement has failed, and the run goes on; contains the reason.
    GaveUp(String),
    Failed(Problem),
    /// The connection broke. The next run probes the node to find out whether the step was applied.
    Unknown(String),
}
