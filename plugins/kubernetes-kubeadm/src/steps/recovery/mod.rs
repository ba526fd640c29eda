//! Snapshots of etcd, `arcus restore` and `arcus repair`.

pub mod backup;
pub mod kubelet_certificates;
pub mod rebuild;
pub mod rebuild_scope;
pub mod repair;
pub mod restore;
pub mod runtime;
