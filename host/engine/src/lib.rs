//! Plans, applies, verifies and drills a cluster, from its cluster file and its plugins.
//!
//! The engine never prints, prompts, exits or reads the environment. It reports progress as [`Event`]s and errors as a
//! [`Error`]. The caller passes the operator's login, artifacts and secrets in [`Setup`].
//!
//! ```text
//! Setup ── Engine::open ──▶ Engine ── plan ──▶ PlanPreview ── apply ──▶ Applied ── verify ──▶ Verified
//!            cluster file,     │       one round trip per node, permission check, skips steps in sync
//!            plugins, offers   └ status, preflight, drill, unlock
//! ```
//!
//! Each layer imports only those below it; `cargo xtask check` enforces this.
//!
//! | Layer | Job |
//! |---|---|
//! | `engine` | the public methods, which only delegate |
//! | `commands` | apply, preflight, verify, drill, status, report, kubeconfig, reboot |
//! | `run` | changes nodes under the lock: rounds, steps, jobs |
//! | `plan` | asks plugins, and compares their steps with the nodes |
//! | `cluster` | nodes, plugins, secrets, probes, the lock |
//! | `local` | the folder `.arcus`: journals, caches, fetched files |
//! | `model` | errors, events and results |
// Only the command line interface prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod cluster;
mod commands;
mod engine;
mod local;
mod model;
mod plan;
mod run;
#[cfg(test)]
mod testing;

pub use arcus_contract as contract;
pub use cluster::admission::{Admission, refused};
pub use cluster::downloads::{Credentials, Internet, MayDownload, Published};
pub use cluster::endpoints::{endpoint, ssh_targets};
pub use cluster::lock::Holder;
pub use cluster::nodes::interface_with;
pub use cluster::registry_access::RegistryAccess;
pub use cluster::secrets::store::Bindings;
pub use cluster::site::Setup;
pub use commands::apply::ApplyOptions;
pub use commands::drill::open::OpenDrill;
pub use commands::drill::{DrillOptions, PowerHook};
pub use commands::kubeconfig::limit::Violation;
pub use commands::kubeconfig::named::{Draft, NamedCredential, NamedCredentials};
pub use commands::repair::Ran;
pub use commands::status::{LastRun, NodeStatus, Status};
pub use commands::verify::VerifyOptions;
pub use engine::Engine;
pub use local::applied::last_applied;
pub use local::folder::{existing_state_folder, open_state};
pub use local::journal::{Entry, Journal};
pub use local::migrations::migrate;
pub use local::stored;
pub use model::applied::{Applied, NodeEnd};
pub use model::drill::{DrillReport, DrillResult, Timeline, WatchResult};
pub use model::error::{Error, ErrorDetail, Kind};
pub use model::event::{Event, Events, StepEnd};
pub use model::health::{Health, HealthLine, HealthResult};
pub use model::mode::{Direction, PlanMode};
pub use model::operator::Operator;
pub use model::preview::NewDefault;
pub use model::preview::{Diff, PlanPreview, PlannedLater, PlannedStep};
pub use model::time::now;
pub use model::verified::{CheckName, CheckReport, NodeFacts, Verified};
pub use plan::explain::preview_of;
