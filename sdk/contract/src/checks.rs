//! Goals, checks and drills. No functions.
//!
//! Generated from `wit/checks.wit` by `cargo xtask contract`.

/// A goal to evaluate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct GoalInput {
    /// Id of its step.
    #[cfg_attr(feature = "host", component(name = "step"))]
    pub step: String,
    /// `expect` of the goal.
    #[cfg_attr(feature = "host", component(name = "expect"))]
    pub expect: String,
    /// For each request of the goal, the position of its answer in `observations`. Many goals share an answer: a thousand of
    /// them may need the same table with a thousand rows.
    #[cfg_attr(feature = "host", component(name = "observations"))]
    pub observations: Vec<u32>,
}

/// A request and its answer.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Observation {
    /// `request`.
    #[cfg_attr(feature = "host", component(name = "request"))]
    pub request: crate::facts::Request,
    /// `answer`.
    #[cfg_attr(feature = "host", component(name = "answer"))]
    pub answer: crate::facts::Answer,
}

/// Work that remains until a goal is met.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Remaining {
    /// In any unit, such as files or bytes.
    #[cfg_attr(feature = "host", component(name = "amount"))]
    pub amount: u64,
    /// Shown while the host waits.
    #[cfg_attr(feature = "host", component(name = "missing"))]
    pub missing: String,
}

/// State of a goal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Verdict {
    /// Done.
    #[cfg_attr(feature = "host", component(name = "met"))]
    Met,
    /// Not yet. The text says what is missing, and is shown while the host waits.
    #[cfg_attr(feature = "host", component(name = "unmet"))]
    Unmet(String),
    /// Waiting does not help.
    #[cfg_attr(feature = "host", component(name = "failed"))]
    Failed(crate::types::Problem),
    /// Like `unmet`, for long work. `within-s` of the goal starts again whenever the amount falls to a value to which it has
    /// not fallen before in this wait. Drills keep their fixed time.
    #[cfg_attr(feature = "host", component(name = "remaining"))]
    Remaining(crate::checks::Remaining),
}

impl Verdict {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::Unmet(_) => "unmet",
            Self::Failed(_) => "failed",
            Self::Remaining(_) => "remaining",
        }
    }
}

/// Result of a check. `pending`: not yet, and no failure for this many more seconds, so the host checks again.
/// `unknown` never counts as passed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Outcome {
    /// `passed`.
    #[cfg_attr(feature = "host", component(name = "passed"))]
    Passed,
    /// `warned`.
    #[cfg_attr(feature = "host", component(name = "warned"))]
    Warned,
    /// `failed`.
    #[cfg_attr(feature = "host", component(name = "failed"))]
    Failed,
    /// `pending`.
    #[cfg_attr(feature = "host", component(name = "pending"))]
    Pending(u32),
    /// `unknown`.
    #[cfg_attr(feature = "host", component(name = "unknown"))]
    Unknown,
}

impl Outcome {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Warned => "warned",
            Self::Failed => "failed",
            Self::Pending(_) => "pending",
            Self::Unknown => "unknown",
        }
    }
}

/// Result of one check.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Check {
    /// Stable name, for example `mounted`. The manifest must have a title for it.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// The node that was checked. None: the whole cluster.
    #[cfg_attr(feature = "host", component(name = "node"))]
    pub node: Option<crate::types::NodeName>,
    /// The result.
    #[cfg_attr(feature = "host", component(name = "outcome"))]
    pub outcome: crate::checks::Outcome,
    /// What was found.
    #[cfg_attr(feature = "host", component(name = "detail"))]
    pub detail: String,
    /// The next step for this cause, with real names and paths. None: the `remedy` of the manifest.
    #[cfg_attr(feature = "host", component(name = "remedy"))]
    pub remedy: Option<String>,
}

/// A test of shared storage. The host writes a new file on one node, reads it on the others, and removes it. The results are
/// checks with this `id`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Witness {
    /// `id`.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// `writer`.
    #[cfg_attr(feature = "host", component(name = "writer"))]
    pub writer: crate::types::NodeName,
    /// `readers`.
    #[cfg_attr(feature = "host", component(name = "readers"))]
    pub readers: Vec<crate::types::NodeName>,
    /// `directory`.
    #[cfg_attr(feature = "host", component(name = "directory"))]
    pub directory: String,
}

/// Kind of an asset.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum AssetKind {
    /// Software, with its version.
    #[cfg_attr(feature = "host", component(name = "software"))]
    Software(String),
    /// A directory with shared data. The text says which, for example `brick` or `arbiter`.
    #[cfg_attr(feature = "host", component(name = "data"))]
    Data(String),
    /// A member that votes in a quorum, for example of etcd.
    #[cfg_attr(feature = "host", component(name = "member"))]
    Member,
    /// A certificate, with its expiry in seconds since 1970.
    #[cfg_attr(feature = "host", component(name = "certificate"))]
    Certificate(u64),
    /// A snapshot, with its time in seconds since 1970.
    #[cfg_attr(feature = "host", component(name = "snapshot"))]
    Snapshot(u64),
}

impl AssetKind {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Software(_) => "software",
            Self::Data(_) => "data",
            Self::Member => "member",
            Self::Certificate(_) => "certificate",
            Self::Snapshot(_) => "snapshot",
        }
    }
}

/// Something that `verify` found, for `arcus report`. Not what the cluster file says.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Asset {
    /// Name for people, for example `etcd` or `/data/brick`.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// The node. None: the whole cluster.
    #[cfg_attr(feature = "host", component(name = "node"))]
    pub node: Option<crate::types::NodeName>,
    /// What it is.
    #[cfg_attr(feature = "host", component(name = "kind"))]
    pub kind: crate::checks::AssetKind,
}

/// Result of `verify`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Verified {
    /// `checks`.
    #[cfg_attr(feature = "host", component(name = "checks"))]
    pub checks: Vec<crate::checks::Check>,
    /// `witnesses`.
    #[cfg_attr(feature = "host", component(name = "witnesses"))]
    pub witnesses: Vec<crate::checks::Witness>,
    /// `assets`.
    #[cfg_attr(feature = "host", component(name = "assets"))]
    pub assets: Vec<crate::checks::Asset>,
}

/// A fault. The host always restores the previous state.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Fault {
    /// Stops this unit on this node, and starts it again. The manifest must list the unit.
    #[cfg_attr(feature = "host", component(name = "stop"))]
    Stop((crate::types::NodeName, String)),
    /// Kills all processes of this unit on this node, and blocks it until the end. The machine keeps running. The manifest, or
    /// the requirements as the gateway's unit, must name the unit.
    #[cfg_attr(feature = "host", component(name = "kill"))]
    Kill((crate::types::NodeName, String)),
    /// Cuts the node off from all others for 5 to 120 seconds. Choose more than the goals need. A timer on the node restores the
    /// network, because the host cannot reach the node.
    #[cfg_attr(feature = "host", component(name = "isolate"))]
    Isolate((crate::types::NodeName, u32)),
    /// Cuts the node's power. Needs the operator's command for that (BMC, hypervisor).
    #[cfg_attr(feature = "host", component(name = "power"))]
    Power(crate::types::NodeName),
}

impl Fault {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Stop(_) => "stop",
            Self::Kill(_) => "kill",
            Self::Isolate(_) => "isolate",
            Self::Power(_) => "power",
        }
    }
}

/// A check that runs again and again during a drill.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum AvailabilityCheck {
    /// ICMP echo to this address. The kernel of a crashed machine may still answer, so `connect` proves more.
    #[cfg_attr(feature = "host", component(name = "ping"))]
    Ping(String),
    /// TCP connection to this address and port.
    #[cfg_attr(feature = "host", component(name = "connect"))]
    Connect((String, u16)),
    /// Writes records to a new file in this directory and syncs each. All acknowledged records must be there afterwards. Then the
    /// file is removed. The manifest must permit to write there.
    #[cfg_attr(feature = "host", component(name = "write"))]
    Write(String),
    /// This query of the manifest exits with status 0 within five seconds.
    #[cfg_attr(feature = "host", component(name = "query"))]
    Query(crate::facts::Query),
    /// HTTP POST to this IP address, port and path. The body is the number of the request and a line break. The application must
    /// store the number before it answers with status 200. At the end, GET must return all acknowledged numbers, one on each
    /// line. So any application can prove that it loses nothing, wherever it stores its data.
    #[cfg_attr(feature = "host", component(name = "post"))]
    Post((String, u16, String)),
    /// HTTP GET of this IP address, port and path answers with status 200.
    #[cfg_attr(feature = "host", component(name = "get"))]
    Get((String, u16, String)),
}

impl AvailabilityCheck {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Ping(_) => "ping",
            Self::Connect(_) => "connect",
            Self::Write(_) => "write",
            Self::Query(_) => "query",
            Self::Post(_) => "post",
            Self::Get(_) => "get",
        }
    }
}

/// Measures availability. The outage lasts from the first failed check to the last, or is the longest time between two successful
/// ones. For a `query`, only the latter counts.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Monitor {
    /// Unique in the drill.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// A node, or `local` for the local machine (only `ping`, `connect`, `get` and `post`). The operator may choose another: any node
    /// for these four, one of `others` for the rest.
    #[cfg_attr(feature = "host", component(name = "observer"))]
    pub observer: crate::types::NodeName,
    /// Nodes that can replace the observer. For `write`, each of them reads the written records afterwards, so list at least one.
    #[cfg_attr(feature = "host", component(name = "others"))]
    pub others: Vec<crate::types::NodeName>,
    /// What to check.
    #[cfg_attr(feature = "host", component(name = "check"))]
    pub check: crate::checks::AvailabilityCheck,
    /// Milliseconds between the start of two checks.
    #[cfg_attr(feature = "host", component(name = "every-ms"))]
    pub every_ms: u32,
    /// A longer outage fails the drill.
    #[cfg_attr(feature = "host", component(name = "at-most-ms"))]
    pub at_most_ms: u32,
}

/// A fault on purpose, with what must keep working.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Drill {
    /// Stable name that begins with what it tests, for example `vip-stop`.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// The fault and the expected result, in plain words.
    #[cfg_attr(feature = "host", component(name = "title"))]
    pub title: String,
    /// The fault to inject.
    #[cfg_attr(feature = "host", component(name = "fault"))]
    pub fault: crate::checks::Fault,
    /// Steps that the drill needs, for example a test application that must keep answering. The host applies them in this
    /// order before the monitors start, also commands whose goal is met. At the end it undoes all of them in reverse order,
    /// also after a failure or an interruption. So each step except `wait` needs `undo`, which must succeed even if there is
    /// nothing to undo. Jobs, `copy-tree`, `fetch`, deferred steps and steps with risks are not possible.
    #[cfg_attr(feature = "host", component(name = "before-fault"))]
    pub before_fault: Vec<crate::actions::Step>,
    /// Run from before the fault until after the goals in `during-fault`. The report leads with the first one.
    #[cfg_attr(feature = "host", component(name = "monitors"))]
    pub monitors: Vec<crate::checks::Monitor>,
    /// `wait` steps whose goals must be met during the fault, and again after it. During the fault the host omits requests to
    /// the node that it stopped.
    #[cfg_attr(feature = "host", component(name = "during-fault"))]
    pub during_fault: Vec<crate::actions::Step>,
    /// `wait` steps whose goals must be met only after the fault, when the monitors have ended. For example: replicas are complete.
    #[cfg_attr(feature = "host", component(name = "after-restore"))]
    pub after_restore: Vec<crate::actions::Step>,
}
