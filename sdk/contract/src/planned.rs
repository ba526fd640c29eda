//! The record of the nodes in maintenance. Arcus writes it to all nodes, and the agent reads it for its metrics.

use std::collections::BTreeMap;

pub const PATH: &str = "/var/lib/arcus-maintenance.json";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Record {
    /// Counts the changes. A node that was away has an older record, so the highest number is valid.
    pub revision: u64,
    /// By the name of the node.
    pub nodes: BTreeMap<String, Maintenance>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Maintenance {
    pub since: String,
    /// `USER@HOST`
    pub by: String,
}
