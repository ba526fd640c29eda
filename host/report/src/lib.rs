//! Writes the report of a cluster as one HTML file: what it consists of, what was done, and what it survived.
//!
//! ```text
//! journal, last verification ──engine──▶ Report (also `-o json`) ──view──▶ report.html ──▶ one file
//! ```
//!
//! The template writes all markup, also that of the drawings; Rust only computes their coordinates. Its engine escapes
//! all text. The page contains no script, and its Content-Security-Policy forbids any.

mod data;
mod html;
mod lanes;
mod language;
mod plot;
mod redact;
mod text;
mod topology;
mod view;

pub use data::{
    Acceptance, Approved, Asset, Check, Cluster, Drill, Monitor, Node, Permission, Plugin, Relaxed,
    Report, Run, SharedDirectory, Step, Title, Verification, VirtualAddress,
};
pub use html::{Page, duration};
pub use language::Language;
pub use redact::redact;
