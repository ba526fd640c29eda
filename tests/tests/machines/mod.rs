//! Machines as users bring them: other systems, firewalls, and sites without the internet.

mod bundles;
mod el7;
mod firewalls;
mod offline;
pub mod outside;
pub mod prepared;
pub mod updates;
mod vm;
