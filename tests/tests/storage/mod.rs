//! Shared storage, volumes and fences.

mod disks;
mod fencing;
mod migrate;
mod nas;
mod nfs;
pub mod promises;
mod repair;
