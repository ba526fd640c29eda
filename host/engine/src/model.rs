//! Errors, events and results, as data.

pub mod applied;
pub mod drill;
pub mod error;
pub mod event;
pub mod health;
pub mod mode;
pub mod operator;
pub mod preview;
pub mod time;
pub mod verified;
