//! Snapshots of etcd, `arcus restore` and `arcus repair`.

pub mod backup;
pub mod repair;
pub mod restore;
