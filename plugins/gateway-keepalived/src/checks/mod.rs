//! Checks and drills.

pub mod drills;
pub mod verify;
