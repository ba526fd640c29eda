//! Runs the real controller and the real fences against a model of a cluster, under seeded faults. See README.md here.

/// Sends the agent's log to the events of the run, with the simulated time.
macro_rules! eprintln {
    ($($argument:tt)*) => {
        crate::simulation::log(format!($($argument)*))
    };
}

mod cases;
mod connection;
mod control_plane;
mod crowd;
mod events;
mod kubelet;
mod links;
mod machine;
mod objects;
mod outside;
mod processes;
mod rules;
mod run;
mod scenario;
mod storage;
mod tests;
mod workloads;
mod world;

pub use connection::client;
pub use events::{log, now};
pub use machine::machine;
pub use objects::Resource;
pub use processes::config;
pub use run::in_empty_cluster;
pub use scenario::Kind;
pub use storage::DISKS;
pub use world::world;

/// Replaces tokio's function: another thread would make the order of events random.
pub async fn spawn_blocking<T>(work: impl FnOnce() -> T) -> anyhow::Result<T> {
    Ok(work())
}
