//! Runs changes and probes on nodes.
//!
//! ```text
//! engine ── Batch { changes, looks } ──▶ Link ──▶ one script for `sh -s` ──▶ node
//!        ◀── Report { outcomes, answers } ──     ◀── frames with lengths ──
//! ```
//!
//! * A [`Transport`] connects to an [`Endpoint`] and returns a [`Link`]. Transports: [`Ssh`] (russh), [`Local`] (this
//!   machine) and [`Simulated`] (a closure answers every batch, for tests).
//! * A [`Link`] runs a [`Batch`] in **one** round trip: first its [`Task`]s in order, then its [`NodeRequest`]s. It stops at
//!   the first task that fails; later tasks are reported as not reached. The [`Report`] has the order of the batch. If
//!   the connection breaks, the error is [`Lost`]. It says which tasks are known to have ended.
//! * A [`NodeRequest`] reads, a [`Change`] changes. Both are complete: content is merged, secrets are filled in, paths are
//!   absolute. This crate does not know plans, manifests or plugins.
//!
//! ```text
//! trait Transport { async fn connect(&self, &Endpoint) -> Result<Arc<dyn Link>, ConnectError>; }
//! trait Link      { fn node(&self) -> &str;
//!                   async fn run(&self, &Batch, &mut dyn Sink) -> Result<Report, Lost>;
//!                   async fn look(&self, Vec<NodeRequest>) -> Result<Vec<Answer>, Lost>;
//!                   fn is_lost(&self) -> bool;
//!                   async fn close(&self); }
//! trait Sink      { fn event(&mut self, Event); }          // closures are sinks; Quiet drops events
//!
//! Ssh::new(Layout, Login, KnownHosts) -> Ssh               Ssh::host_keys(&Endpoint, ..) -> Vec<HostKey>  (`arcus trust`)
//! Local::new(Layout) -> Local                              Simulated::new(|node, &Batch| -> Result<Report, Lost>)
//! KnownHosts::{load, parse, check, add, replace, save}
//! ```
//!
//! This crate does not print, prompt or read the environment. It gets secrets from the [`Prompt`] of a [`Login`].
// Only the command line prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod change;
mod compat;
mod endpoint;
mod frames;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod hostile;
mod idle_shell;
mod known_hosts;
mod layout;
mod library;
mod link;
mod local;
mod login;
#[cfg(test)]
#[path = "../../../tests/odd_lines.rs"]
mod odd_lines;
mod probes;
mod quote;
mod request;
mod script;
mod secret;
mod shell;
mod shorten;
mod simulated;
mod ssh;
mod tasks;
mod watch;

pub use change::{
    Change, Ended, Expect, Failure, LockFact, LockOwner, MayReplace, Outcome, ServiceAction, Source,
};
pub use endpoint::{AgentChoice, Endpoint, SshOptions};
pub use known_hosts::{HostKey, KnownHosts, KnownHostsError, SkippedLine, Verdict};
pub use layout::{Layout, NEWER_STATE, UNREADABLE_STATE};
pub use link::{
    Batch, ConnectError, Event, Fence, HostKeyTrouble, Link, Lost, Quiet, Report, Sink, Task,
    Transport,
};
pub use local::Local;
pub use login::{Identity, Login, NoPrompt, Prompt, Wanted};
pub use probes::query::{MAX_OUTPUT, is_late_query};
pub use request::{Answer, Content, Named, NodeRequest, NodeResponse};
pub use secret::Hidden;
pub use shorten::shortened;
pub use simulated::Simulated;
pub use ssh::{ConfigFile, Ssh, SshConfig, SshSettings, SshSettingsError, SshTarget};
pub use watch::{DrillNote, Heartbeat, RECORD, TimerFact, Watch, WatchBeat, Watched, record};
