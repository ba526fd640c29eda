//! The interface between the engine and the transports that reach nodes.
use std::{sync::Arc, time::Duration};

use arcus_contract::types::Problem;
use async_trait::async_trait;

use crate::{Answer, Change, Endpoint, NodeRequest, Outcome};

/// Connects to nodes.
#[async_trait]
pub trait Transport: Send + Sync {
    /// Connects, checks the host key and logs in. Retries if that can help.
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Link>, ConnectError>;

    /// Forgets failures that count for several nodes, such as that of a jump host.
    async fn retry(&self) {}
}

/// A connection to one node.
#[async_trait]
pub trait Link: Send + Sync {
    /// Name of the node.
    fn node(&self) -> &str;

    /// Runs the tasks in order, then the looks. Up to 8 batches of one link run at the same time; more batches wait.
    async fn run(&self, batch: &Batch, sink: &mut dyn Sink) -> Result<Report, Lost>;

    /// Runs a batch without tasks.
    async fn look(&self, looks: Vec<NodeRequest>) -> Result<Vec<Answer>, Lost> {
        let batch = Batch {
            looks,
            ..Batch::default()
        };
        Ok(self.run(&batch, &mut Quiet).await?.answers)
    }

    /// Whether the connection is known to be lost. To continue, connect again.
    fn is_lost(&self) -> bool;

    /// Closes the connection. Dropping the link also closes it.
    async fn close(&self);
}

/// The content of one round trip.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// Checked on the node before each task. Required for every batch with tasks in a run that holds the lock.
    pub fence: Option<Fence>,
    /// Run in order, up to the first task that fails.
    pub tasks: Vec<Task>,
    /// Answered after the tasks, if all tasks succeeded.
    pub looks: Vec<NodeRequest>,
    /// Time limit for all looks together. Zero means 30 s, or longer if their commands need it. Later answers are
    /// `node.timeout`.
    pub look_within: Duration,
}

/// The right of a run to change this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fence {
    /// The run's fencing token. A node that has stored a higher token changes nothing and answers `Fenced`.
    pub epoch: u64,
    /// Id of the run. The node records completed steps under this id.
    pub run: String,
}

/// A change with its id and timeout.
#[derive(Debug, Clone)]
pub struct Task {
    /// Step id, for the node's record of completed steps.
    pub id: String,
    pub change: Change,
    pub timeout: Duration,
}

/// The result of a batch, in the order of the batch.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Report {
    /// One per task.
    pub outcomes: Vec<Outcome>,
    /// One per look.
    pub answers: Vec<Answer>,
}

/// Progress of a batch.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A task starts.
    Begin {
        /// Index among the tasks.
        task: usize,
    },
    /// The last line that a task has printed, at most 200 bytes. Untrusted text: escape it for the terminal.
    Line {
        /// Index among the tasks.
        task: usize,
        /// Without the newline.
        line: String,
    },
    /// A task ended.
    End {
        /// Index among the tasks.
        task: usize,
        /// Its result.
        outcome: Outcome,
    },
}

/// Receives the events of a batch. Must not block.
pub trait Sink: Send {
    /// Called in the order of the events.
    fn event(&mut self, event: Event);
}

impl<F: FnMut(Event) + Send> Sink for F {
    fn event(&mut self, event: Event) {
        self(event)
    }
}

/// Ignores all events.
pub struct Quiet;

impl Sink for Quiet {
    fn event(&mut self, _: Event) {}
}

/// The connection broke, or the node sent an invalid answer, before the batch ended.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{node}: {reason}")]
pub struct Lost {
    /// The node.
    pub node: String,
    /// Stable: `node.lost`, `node.timeout`, `node.nonsense`, `node.no-sudo`, `node.sudo-refused`, `node.no-shell`,
    /// `node.no-state`, `node.newer-state`, `node.unreadable-state`.
    pub code: &'static str,
    /// What happened.
    pub reason: String,
    /// Outcomes of the first tasks, as far as the node has reported them.
    pub outcomes: Vec<Outcome>,
    /// The task that started but did not report its end. Its outcome is *unknown*: probe the node to find out.
    pub open: Option<usize>,
    /// No task was started, so it is safe to send the batch again.
    pub untouched: bool,
}

/// Why the connection failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectError {
    /// No answer, or no answer in time.
    #[error("{node}: cannot reach {target}: {reason}")]
    Unreachable {
        node: String,
        target: String,
        reason: String,
    },
    /// The machine answered that no program listens on this port. `limited`: it accepted a connection a moment ago.
    #[error("{node}: {target} refuses connections on that port{}", if *limited { ", but accepted one a moment ago" } else { "" })]
    Refused {
        node: String,
        target: String,
        limited: bool,
    },
    /// A program listens, but the SSH handshake failed.
    #[error("{node}: {target} accepted the connection, but the SSH handshake failed: {reason}")]
    Handshake {
        node: String,
        target: String,
        reason: String,
    },
    /// The host key is not the pinned one.
    #[error("{node}: {trouble}")]
    HostKey {
        node: String,
        target: String,
        trouble: HostKeyTrouble,
    },
    /// The node accepted no key and no password. `ended`: the server's reason for closing the connection before all were
    /// tried.
    #[error("{node}: {target} refused every login method: {}{}", tried.join("; "), ended.as_ref().map(|words| format!("; then it closed the connection: {words}")).unwrap_or_default())]
    Auth {
        node: String,
        target: String,
        tried: Vec<String>,
        accepted: Vec<String>,
        ended: Option<String>,
    },
    /// The connection ended during the login, or the server did not answer in time.
    #[error("{node}: {target} accepted the connection, but the login failed: {reason}")]
    Login {
        node: String,
        target: String,
        reason: String,
    },
    /// An error on this machine, such as an unreadable identity file.
    #[error("{node}: {reason}")]
    Setup { node: String, reason: String },
    /// Logged in as another user than root, but sudo does not work.
    #[error("{node}: {reason}")]
    Sudo {
        node: String,
        user: String,
        code: &'static str,
        reason: String,
    },
    /// The connection to the jump host failed. The node itself was not tried.
    #[error("{node}: not tried, because its jump host cannot be reached: {cause}")]
    Bastion {
        node: String,
        cause: Box<ConnectError>,
    },
}

/// What is wrong with a host key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HostKeyTrouble {
    /// No key is pinned for this host.
    #[error("the host key of {host} is not pinned yet (it presents {fingerprint}, {algorithm})")]
    Unknown {
        host: String,
        algorithm: String,
        fingerprint: String,
    },
    /// Another key is pinned, or a key with another algorithm.
    #[error("the host key of {host} has changed: pinned {} (line {line} of known_hosts), presented {fingerprint} ({algorithm})", pinned.join(", "))]
    Changed {
        host: String,
        line: usize,
        pinned: Vec<String>,
        algorithm: String,
        fingerprint: String,
    },
    /// The key is marked `@revoked`.
    #[error("the host key of {host}, {fingerprint}, is revoked by line {line} of known_hosts")]
    Revoked {
        host: String,
        line: usize,
        fingerprint: String,
    },
}

impl ConnectError {
    /// Stable: `node.unreachable`, `node.refused`, `node.handshake`, `node.host-key-unknown`, `node.host-key-changed`,
    /// `node.host-key-revoked`, `node.auth-refused`, `node.login-failed`, `node.setup`, `node.no-sudo`,
    /// `node.sudo-refused`, `node.no-shell`, `node.bastion`.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } => "node.unreachable",
            Self::Refused { .. } => "node.refused",
            Self::Handshake { .. } => "node.handshake",
            Self::HostKey {
                trouble: HostKeyTrouble::Unknown { .. },
                ..
            } => "node.host-key-unknown",
            Self::HostKey {
                trouble: HostKeyTrouble::Changed { .. },
                ..
            } => "node.host-key-changed",
            Self::HostKey {
                trouble: HostKeyTrouble::Revoked { .. },
                ..
            } => "node.host-key-revoked",
            Self::Auth { .. } => "node.auth-refused",
            Self::Login { .. } => "node.login-failed",
            Self::Setup { .. } => "node.setup",
            Self::Sudo { code, .. } => code,
            Self::Bastion { .. } => "node.bastion",
        }
    }

    /// Name of the node.
    pub fn node(&self) -> &str {
        match self {
            Self::Unreachable { node, .. }
            | Self::Refused { node, .. }
            | Self::Handshake { node, .. }
            | Self::HostKey { node, .. }
            | Self::Auth { node, .. }
            | Self::Login { node, .. }
            | Self::Setup { node, .. }
            | Self::Sudo { node, .. }
            | Self::Bastion { node, .. } => node,
        }
    }

    /// What the operator can do about it.
    pub fn help(&self) -> String {
        match self {
            Self::Unreachable { target, .. } => format!("check that the machine is up, that its address is correct, and that no firewall blocks {target}"),
            Self::Refused { limited: true, .. } => "wait a minute and run the same command again: this can be a rate limit, such as `ufw limit ssh`; otherwise check sshd on the node".into(),
            Self::Refused { .. } => "check that sshd runs and listens on this port; the port comes from `ssh: { port: … }` in the cluster file, or from your SSH configuration".into(),
            Self::Handshake { .. } => "check that sshd listens on this port: run `ssh -v` with the same address".into(),
            Self::HostKey { trouble: HostKeyTrouble::Unknown { .. }, node, .. } => {
                format!("run `ssh-keygen -lf /etc/ssh/ssh_host_*.pub` on the machine's console and compare the fingerprints, then run `arcus trust {node}`")
            }
            Self::HostKey { trouble: HostKeyTrouble::Changed { .. }, node, .. } => {
                format!("if the machine was reinstalled, run `arcus trust --replace {node}`; otherwise another machine may be answering: do not continue before you know why")
            }
            Self::HostKey { trouble: HostKeyTrouble::Revoked { .. }, .. } => "do not trust this key; create a new host key on the machine".into(),
            Self::Auth { ended: Some(_), .. } => "too many keys were tried; name the right one with `-i FILE`".into(),
            Self::Auth { accepted, .. } if accepted.is_empty() => "add the public key of an identity to that user's authorized_keys, or use another identity".into(),
            Self::Auth { accepted, .. } => {
                format!("the node accepts: {}; add the public key of an identity to that user's authorized_keys, or use another identity", accepted.join(", "))
            }
            Self::Login { .. } => "read the log of sshd on the node: `journalctl -u ssh -u sshd`".into(),
            Self::Setup { .. } => "correct this on the local machine".into(),
            Self::Sudo { code: "node.sudo-refused", .. } => "enter the correct sudo password".into(),
            Self::Sudo { code: crate::shell::OTHER_USER, .. } => crate::shell::OTHER_USER_HELP.into(),
            Self::Sudo { code: "node.no-shell", .. } => "log in by hand with the same user: `ssh NODE true` must succeed and print nothing".into(),
            Self::Sudo { user, .. } => format!("allow {user} to run all commands with sudo (`{user} ALL=(ALL) NOPASSWD: ALL`), enter its sudo password, or log in as root"),
            Self::Bastion { cause, .. } => cause.help(),
        }
    }

    /// Whether the same call can succeed later without any change by the operator.
    pub fn retryable(&self) -> bool {
        match self {
            Self::Unreachable { .. }
            | Self::Refused { .. }
            | Self::Handshake { .. }
            | Self::Login { .. } => true,
            Self::Bastion { cause, .. } => cause.retryable(),
            _ => false,
        }
    }

    /// The error for plugins: the answer to each of their probes of this node.
    pub fn to_problem(&self) -> Problem {
        Problem {
            retryable: self.retryable(),
            ..Problem::new(self.code(), self.to_string())
                .help(self.help())
                .on(self.node())
        }
    }
}

impl Lost {
    /// What the operator can do about it.
    pub fn help(&self) -> &'static str {
        match self.code {
            "node.nonsense" => {
                "a program on the node prints in place of its shell: check what `ssh NODE true` prints, and who changed the machine; Arcus ignored the answer"
            }
            "node.timeout" => {
                "the node is busy, or a program or mount hangs: check its load and its mounts, then run the command again"
            }
            crate::shell::OTHER_USER => crate::shell::OTHER_USER_HELP,
            "node.no-shell" => "log in as the same user and check what `ssh NODE sh` prints",
            "node.no-state" => {
                "free disk space for /var/lib/arcus on the node, and check that root can write there"
            }
            crate::NEWER_STATE => {
                "a newer Arcus has changed this node: install that version, or a later one"
            }
            crate::UNREADABLE_STATE => {
                "copy this file from another node of the cluster; if no node has it, delete it"
            }
            "node.no-sudo" | "node.sudo-refused" => {
                "allow this user to run all commands with sudo, enter the correct password, or log in as root"
            }
            _ => "run the command again: completed steps are skipped",
        }
    }

    /// The error for plugins: the answer to each of their probes of this node.
    pub fn to_problem(&self) -> Problem {
        Problem {
            // A login shell that ends does so every time, and stored state stays as it is.
            retryable: ![
                "node.no-shell",
                crate::shell::OTHER_USER,
                crate::NEWER_STATE,
                crate::UNREADABLE_STATE,
            ]
            .contains(&self.code),
            ..Problem::new(self.code, self.to_string())
                .help(self.help())
                .on(&self.node)
        }
    }
}
