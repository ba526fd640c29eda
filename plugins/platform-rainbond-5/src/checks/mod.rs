//! Checks and drills.

pub mod drills;
pub mod pending;
pub mod preflight;
pub mod verify;
