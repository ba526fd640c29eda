//! Commands of Arcus, whatever the plugins: errors, interruptions, attacks, and the installation.

mod attacks;
pub mod drills;
mod errors;
pub mod health;
mod install;
pub mod interruptions;
mod power;
pub mod read_only;
