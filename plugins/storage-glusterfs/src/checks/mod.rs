//! Checks and drills.

pub mod drills;
pub mod preflight;
pub mod space;
pub mod verify;
