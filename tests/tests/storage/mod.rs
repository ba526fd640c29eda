//! Shared storage, volumes and fences.

mod disks;
mod fencing;
pub mod growth;
mod migrate;
mod nas;
mod nfs;
pub mod promises;
mod repair;
