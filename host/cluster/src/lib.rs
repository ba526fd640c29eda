//! Reads `cluster.yaml` into a model, or reports every mistake in it with line and column.
//!
//! ```text
//! text ──yaml──▶ value and places ──schema──▶ valid keys and types ──rules──▶ Cluster
//!                        └──────────────────┴── mistakes ───────────┴──▶ Diagnostics
//! ```
//!
//! [`File::read`] and [`File::parse`] fail only if the text cannot be read at all. [`File::cluster`] then reports all
//! mistakes together: of YAML, of keys and types, and of the planning rules. [`File::config`] checks the settings of a
//! plugin with the schema from its manifest, and reports mistakes in the same way.
//!
//! This crate does not print, prompt or read the environment. It never executes or expands text of the file.
// Only the command line prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod aliases;
mod characters;
mod defaults;
mod diagnostic;
mod document;
mod editor;
mod file;
mod folder;
mod helm_values;
mod marks;
mod migration;
mod model;
mod passwords;
mod pointer;
mod policies;
mod positioned_text;
mod requirements;
mod rules;
mod schema;
mod source;
mod template;
mod tidy;
mod valid_parts;
mod wording;
mod yaml;

pub use defaults::{Configured, DefaultSetting};
pub use diagnostic::{Diagnostic, Related, Severity};
pub use document::FORMAT;
pub use editor::{editor_schema, settings_place};
pub use file::File;
pub use folder::check_folder;
pub use model::{Cluster, Concern, Jump, Member, Migrating, Relaxation, Ssh, Use};
pub use passwords::{is_password, password_start};
pub use policies::POLICIES;
pub use requirements::relax_count;
pub use schema::schema;
pub use source::{Source, Span};
pub use template::{Choices, FIRST_NODES, template, template_for};
pub use tidy::name as clean_name;
