//! What the nodes report: probes, and parsers of their answers.

pub mod change;
pub mod description;
pub mod identity;
pub mod marks;
pub mod mounts;
pub mod moves;
pub mod pool;
pub mod repairs;
pub mod reverts;
pub mod room;
pub mod server;
pub mod state;
pub mod status;
pub mod versions;
pub mod volume;
pub mod xml;
