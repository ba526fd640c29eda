//! What the plugin reads from the nodes.

pub mod components;
