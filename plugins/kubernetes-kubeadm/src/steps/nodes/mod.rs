//! The life of a node: it joins, is upgraded, reboots, and leaves.

pub mod cordon;
pub mod init;
pub mod invitation;
pub mod join;
pub mod kubelet;
pub mod labels_and_volumes;
pub mod marks;
pub mod reboot;
pub mod rejoin;
pub mod remove_node;
pub mod reset;
pub mod taints;
pub mod upgrade;
pub mod upgrade_scope;
