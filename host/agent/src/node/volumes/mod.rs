//! Volumes of pods, as folders or disks in the storage.

pub mod csi;
pub mod disks;
pub mod failures;
mod folders;
pub mod moments;
mod read_only;
pub mod recovery;
pub mod usage;
