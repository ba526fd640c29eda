//! Steps on each storage node, up to the pool.

pub mod agreement;
pub mod clones;
pub mod daemon;
pub mod disk;
pub mod failover;
pub mod guard;
pub mod old_copy;
pub mod peers;
pub mod unit;
