//! Loads plugins into a sandbox, enforces their permissions and limits, and calls them.
//!
//! ```text
//! Sandbox ── load(Source) ──> Plugin ── plan(asker, input) ──> Desired | problems | CallError
//!    │                                       │ observe.ask
//!  Cache, Limits, permit, log          ProbeBatch ── BatchHandle per call ──> Fetch, once per round of all plugins
//! ```
//!
//! A plugin is a component without access to the operating system. Each call runs in a new store. So a plugin keeps no
//! state between calls, and an error cannot affect the next call. This crate never prints and never reads the
//! environment.
// Only the command line interface prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod admission;
mod approval;
mod approvals;
mod ask;
mod cache;
mod export;
mod failure;
mod format;
#[cfg(test)]
mod fuzz;
mod guest;
mod imports;
mod limits;
mod lock;
mod log;
mod meter;
mod migrations;
mod native;
mod permissions;
mod plugin;
mod private;
mod probe_batch;
mod runtime;
mod sandbox;
mod signature;
mod statement;

pub use arcus_component::{
    CONTRACT_VERSION, ComponentError, Inspection, MAX_SIZE, componentize, digest, inspect,
};

pub use admission::{Refusal, admit};
pub use approval::{Approval, ApprovalError};
pub use approvals::Approvals;
pub use ask::{Asker, Permit};
pub use cache::{Cache, CacheError, Ignored};
pub use export::Export;
pub use failure::{CallError, Failure, Kind, code_of};
pub use limits::Limits;
pub use lock::{LOCK, Lock, LockError, Pin};
pub use log::{Level, LogLine, LogSink};
pub use permissions::{beyond, listed, permissions_digest};
pub use plugin::Plugin;
pub use private::{exposed, replace_file};
pub use probe_batch::{BatchHandle, Fetch, ProbeBatch, Wanted};
pub use runtime::Options;
pub use sandbox::{Embedded, LoadError, Read, Sandbox, Source, precompile};
pub use signature::{Policy, SignatureError, Signer};
pub use statement::{parse as parse_statement, place as statement_place, text as statement_text};
