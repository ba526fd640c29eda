//! Checks and drills.

pub mod clients;
pub mod copies;
pub mod drills;
pub mod fences;
mod guards;
pub mod health;
pub mod links;
pub mod preflight;
pub mod space;
pub mod verify;
