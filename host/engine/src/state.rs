//! State between runs: the lock on the nodes, the journal, the last applied cluster file, files fetched from nodes, and the
//! status derived from them.

pub mod applied;
pub mod fetch;
pub mod fetched;
pub mod journal;
pub mod lock;
pub mod on_nodes;
pub mod status;
pub mod stored;
pub mod verification;
