//! The traits of a plugin, and how they become the exports of a component.

pub mod guest;
mod macros;
pub mod plugin;
