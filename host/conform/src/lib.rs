//! `arcus plugin test`: runs a plugin in the sandbox of the host against the fake cluster of the SDK, and checks its
//! behaviour.
//!
//! ```text
//! component ── Sandbox ──▶ Sandboxed ── Foreign ──▶ Lab (plan, compare, apply, evaluate goals) ──▶ Trials
//!                             ▲  probes              │
//!                             └──── World ◀──────────┘
//! ```
//!
//! This crate never prints and never reads the environment.

mod bad_answers;
mod component;
mod functions;
mod secrets;
mod trials;
mod world;

pub use bad_answers::absent;
pub use trials::{Outcome, Trial, Trials};
pub use world::{Description, DescriptionError};
