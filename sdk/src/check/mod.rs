//! Reports on the cluster: checks and drills.

pub mod drill;
pub mod findings;
pub mod inodes;
