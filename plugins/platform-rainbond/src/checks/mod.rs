//! Checks and drills.

pub mod capacity;
pub mod drills;
pub mod verify;
