//! The life of a node: it joins, is upgraded, reboots, and leaves.

pub mod init;
pub mod join;
pub mod labels_and_volumes;
pub mod remove_node;
pub mod reset;
pub mod taints;
pub mod upgrade;
