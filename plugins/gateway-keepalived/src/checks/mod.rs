//! Checks and drills.

pub mod drills;
pub mod quick;
pub mod verify;
