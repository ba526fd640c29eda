//! Shared code of the Kubernetes plugins.

pub mod addon;
pub mod admin;
pub mod api;
pub mod budgets;
pub mod capacity;
pub mod checks;
pub mod drain;
#[cfg(not(target_family = "wasm"))]
pub mod fake;
pub mod helm;
pub mod inotify;
pub mod job;
pub mod layout;
pub mod local_volumes;
pub mod machines;
pub mod mark;
pub mod objects;
pub mod obstacles;
pub mod paths;
pub mod pending;
mod placement;
pub mod pods;
pub mod preflight;
pub mod pressure;
pub mod registry;
pub mod requirements;
pub mod test_app;
pub mod test_pod;
pub mod vitals;
pub mod yaml;
